// The issuer of the sign-in to the Admin UI. Its code is that of the plugin openid-connect, and is loaded at
// the first sign-in.
import { isDeepStrictEqual } from 'node:util'
import type { IssuerAnswer, SignInOptions } from '../../admin/kong3/routes/sign-in.ts'
import { GrantRefused, IssuerAway } from '../../plugins/kit/openid/errors.ts'
import type { IssuerClient } from '../../plugins/kit/openid/issuer-client.ts'
import type { IssuerSettings } from '../../plugins/kit/openid/issuer-settings.ts'
import type { Issuers, IssuersHost } from '../../plugins/kit/openid/issuers.ts'
import type { SignInConf } from '../../settings/sign-in-conf.ts'

type Network = Pick<IssuersHost, 'authorities' | 'outgoingProxy'>

export interface SignInIssuerDeps extends Pick<IssuersHost, 'clock' | 'logger'> {
  /** A reload can change the result. */
  readonly network: () => Network
}

/** A person waits for each response. The plugin has the same default. */
const timeoutMs = 10_000

/** Outlasts reloads, and so do the issuer's documents unless the way to the issuer has changed. */
export class SignInIssuer {
  readonly #deps: SignInIssuerDeps
  #open: { readonly network: Network; readonly issuers: Issuers } | undefined

  constructor(deps: SignInIssuerDeps) {
    this.#deps = deps
  }

  optionsOf(conf: SignInConf): SignInOptions {
    const { redirectUri, adminClaim, groupsClaim, roles } = conf
    return {
      rules: { adminClaim, groupsClaim, roles },
      begin: (attempt) => this.#ask(conf, (client) => client.signInUrl(attempt, redirectUri)),
      redeem: (attempt, search) =>
        this.#ask(conf, async (client) => (await client.redeem(attempt, redirectUri, search)).claims),
    }
  }

  stop(): void {
    this.#open?.issuers.stop()
    this.#open = undefined
  }

  async #ask<Value>(
    conf: SignInConf,
    call: (client: IssuerClient) => Promise<Value>,
  ): Promise<IssuerAnswer<Value>> {
    const { IssuerClient } = await import('../../plugins/kit/openid/issuer-client.ts')
    try {
      return { kind: 'given', value: await call(new IssuerClient(await this.#issuers(), settingsOf(conf))) }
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
    this.#open ??= { network, issuers: new Issuers({ clock, logger, ...network }) }
    return this.#open.issuers
  }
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
