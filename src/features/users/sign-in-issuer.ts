// The client for the OpenID Connect issuer through which users sign in to the Admin UI. It uses the code of
// the openid-connect plugin, which is loaded at the first sign-in.
import { isDeepStrictEqual } from 'node:util'
import type { JsonObject } from '../../base/json.ts'
import { unlimitedMemory } from '../../base/threads/memory-budget.ts'
import { GrantRefused, IssuerAway } from '../../plugins/kit/openid/errors.ts'
import type { Grant, IssuerClient } from '../../plugins/kit/openid/issuer-client.ts'
import type { IssuerSettings } from '../../plugins/kit/openid/issuer-settings.ts'
import type { Issuers, IssuersHost } from '../../plugins/kit/openid/issuers.ts'
import type { SignInConf } from '../../settings/sign-in-conf.ts'
import type { IssuerResult, SignInOptions } from './sign-in-routes.ts'

type Network = Pick<IssuersHost, 'authorities' | 'outgoingProxy'>

export interface SignInIssuerDeps extends Pick<IssuersHost, 'clock' | 'logger'> {
  /** A reload can change the result. */
  readonly network: () => Network
}

/** The Admin API has a single trusted issuer, so it needs no memory budget or DNS cache. */
const mainThread = { lookup: undefined, memory: unlimitedMemory, cacheShare: 1 }

/** A person waits for each response. The plugin has the same default. */
const timeoutMs = 10_000

/**
 * Survives reloads. So do the issuer's cached documents, unless the network settings for reaching it have
 * changed.
 */
export class SignInIssuer {
  readonly #deps: SignInIssuerDeps
  #open: { readonly network: Network; readonly issuers: Issuers } | undefined

  constructor(deps: SignInIssuerDeps) {
    this.#deps = deps
  }

  optionsOf(conf: SignInConf): SignInOptions {
    const { redirectUri, adminClaim, groupsClaim, roles, onlyMappedRoles } = conf
    return {
      rules: { adminClaim, groupsClaim, roles, onlyMappedRoles },
      begin: (attempt) => this.#callIssuer(conf, (client) => client.signInUrl(attempt, redirectUri)),
      redeem: (attempt, search) =>
        this.#callIssuer(conf, async (client, issuers) =>
          claimsOf(await client.redeem(attempt, redirectUri, search), issuers),
        ),
    }
  }

  stop(): void {
    this.#open?.issuers.stop()
    this.#open = undefined
  }

  async #callIssuer<Value>(
    conf: SignInConf,
    call: (client: IssuerClient, issuers: Issuers) => Promise<Value>,
  ): Promise<IssuerResult<Value>> {
    const { IssuerClient } = await import('../../plugins/kit/openid/issuer-client.ts')
    try {
      const issuers = await this.#issuers()
      return { kind: 'given', value: await call(new IssuerClient(issuers, settingsOf(conf)), issuers) }
    } catch (error) {
      if (error instanceof IssuerAway) return { kind: 'away' }
      if (error instanceof GrantRefused) return { kind: 'refused', reason: error.message }
      throw error
    }
  }

  async #issuers(): Promise<Issuers> {
    const { Issuers } = await import('../../plugins/kit/openid/issuers.ts')
    const { clock, logger } = this.#deps
    const network = this.#deps.network()
    if (!isDeepStrictEqual(network, this.#open?.network)) this.stop()
    this.#open ??= { network, issuers: new Issuers({ ...mainThread, clock, logger, ...network }) }
    return this.#open.issuers
  }
}

/**
 * The claims come from three sources. `email_verified` from one of them must not vouch for the `email` from
 * another, so it is dropped in that case.
 */
function claimsOf({ claims, idToken, userInfo, accessToken }: Grant, issuers: Issuers): JsonObject {
  const { email_verified: _, ...others } = claims
  const sources = [issuers.read(idToken)?.claims, userInfo, issuers.read(accessToken)?.claims]
  const hasSameEmailClaims = (source?: JsonObject) =>
    source?.email === claims.email && source?.email_verified === claims.email_verified
  return sources.some(hasSameEmailClaims) ? claims : others
}

function settingsOf({ issuer, clientId, clientSecret, scopes }: SignInConf): IssuerSettings {
  return {
    issuer,
    client_id: [clientId],
    client_secret: clientSecret === undefined ? null : [clientSecret],
    scopes,
    // Some issuers keep the address and the groups out of the ID token.
    search_user_info: true,
    isUserInfoOptional: true,
    leeway: 0,
    timeout: timeoutMs,
    ssl_verify: true,
  }
}
