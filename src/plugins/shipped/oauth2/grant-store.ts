// Stores codes and tokens, and exchanges one for another.

import type { Row } from '../../../base/json.ts'
import { hasExpired } from '../../../model/stored.ts'
import type { Table } from '../../../model/tables/define.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import type { PluginHost, Where } from '../../api/host.ts'
import type { AccessTools } from '../../api/plugin.ts'
import type { GrantReceiver } from './grant-binding.ts'
import type { OAuthModel } from './model.ts'
import type { OAuthConfig } from './oauth2-fields.ts'
import { isOAuthError, type OAuthError } from './responses.ts'

/** Client, user and scope of a code or token. */
export interface Grant {
  readonly client: Row
  readonly userId: string | null
  readonly scope: string | null
}

/** A request to an endpoint, with the configuration that applies. */
export interface GrantRequest extends GrantReceiver {
  readonly config: OAuthConfig
  readonly once: AccessTools['once']
}

/**
 * Checks the row of a code or token before it is used up. May return the columns in which the new token
 * differs from it.
 */
type Validate = (grant: Row) => OAuthError | Row | undefined

/** The new token, the error of `Validate`, or null if there is no such grant. */
type Exchanged = Promise<Row | OAuthError | null>

/**
 * Writes once per request: if the configuration changes and `access` runs again, it gets the first result.
 */
export class GrantStore {
  readonly #host: PluginHost
  readonly #model: OAuthModel

  constructor(host: PluginHost, model: OAuthModel) {
    this.#host = host
    this.#model = model
  }

  /** @param bindings  the redirect URI and the PKCE challenge, which the exchange of the code must match */
  createCode(context: GrantRequest, grant: Grant, bindings: Row): Promise<Row> {
    const { random, writer } = this.#host
    const issuer = 'plugin' in this.#model.codes.fields && { plugin: String(context.plugin.id) }
    const values = { ...this.#rowOf(context, grant), ...issuer, ...bindings, code: random.hex(16) }
    return this.#once(context, () => writer.insert(this.#model.codes, values))
  }

  /** @param renewable  adds a refresh token, unless the token never expires */
  createToken(context: GrantRequest, grant: Grant, renewable: boolean): Promise<Row> {
    const { writer } = this.#host
    const values = { ...this.#rowOf(context, grant), ...this.#newTokenFields(context.config, renewable) }
    return this.#once(context, () => writer.insert(this.#model.tokens, values))
  }

  /**
   * Returns null for a code that is unknown, expired, or issued for another client, service, API or redirect
   * URI.
   */
  tokenForCode(context: GrantRequest, client: Row, code: Where, validate: Validate): Exchanged {
    const { codes, columns, bindsDefaultUri } = this.#model
    const where = { ...code, [columns.client]: String(client.id) }
    const values = this.#newTokenFields(context.config, true)
    const exchange = (where: Where) => this.#exchange(context, codes, where, values, validate)
    return this.#once(context, async () => {
      const token = await exchange(where)
      if (token || bindsDefaultUri || code.redirect_uri === undefined) return token
      return exchange({ ...where, redirect_uri: null })
    })
  }

  /**
   * Returns the new access and refresh token, or null for a refresh token that is unknown or belongs to
   * another client, service or API.
   */
  async refresh(context: GrantRequest, client: Row, refreshToken: string, validate: Validate): Exchanged {
    if (isMeantAsReference(refreshToken)) return null
    const { tokens, columns } = this.#model
    const where = { refresh_token: refreshToken, [columns.client]: String(client.id) }
    const pair = this.#newTokenFields(context.config, true)
    const isReused = context.config.reuse_refresh_token === true && pair.refresh_token !== null
    const values = isReused ? { ...pair, refresh_token: refreshToken } : pair
    return this.#once(context, () => this.#exchange(context, tokens, where, values, validate))
  }

  /** Replaces a code or a token by a new token. A grant that is rejected stays valid. */
  async #exchange(
    context: GrantRequest,
    from: Table,
    where: Where,
    fields: Row,
    validate: Validate,
  ): Exchanged {
    const { writer } = this.#host
    const grant = await writer.read(from, where)
    if (!grant || !this.#model.mayExchange(context, grant)) return null
    const result = validate(grant) ?? {}
    if (isOAuthError(result)) return result
    const values = { ...fields, ...result }
    const isReused = values.refresh_token === where.refresh_token
    return isReused
      ? this.#renewInPlace(grant, where, values)
      : writer.exchange(from, where, this.#model.tokens, values)
  }

  /** The row stays, so that a simultaneous refresh and a revocation by its id still find it. */
  async #renewInPlace(token: Row, where: Where, pair: Row): Promise<Row | null> {
    const { clock, writer } = this.#host
    if (hasExpired(token, clock.now())) return null
    const values = { ...pair, created_at: Math.floor(clock.now() / 1000) }
    return (await writer.update(this.#model.tokens, where, values, { waits: true }))
      ? { ...token, ...values }
      : null
  }

  /**
   * A grant is bound to its service or API, so a second run of `access` for another service or API must not
   * get the first grant.
   */
  #once<T>(context: GrantRequest, write: () => T): T {
    return context.once(`grant ${this.#model.placeOf(context.request)}`, write)
  }

  #newTokenFields(config: OAuthConfig, renewable: boolean): Row {
    const { random, clock } = this.#host
    const seconds = Number(config.token_expiration ?? 0)
    const expires = seconds > 0
    const refreshSeconds = this.#model.refreshSeconds(config) || Number.POSITIVE_INFINITY
    // Every node keeps the row on its disk, and only a refresh token needs it after the access token.
    const keptSeconds = renewable ? Math.max(seconds, refreshSeconds) : seconds
    return {
      token_type: 'bearer',
      expires_in: seconds,
      access_token: random.hex(16),
      refresh_token: expires && renewable ? random.hex(16) : null,
      expires_at:
        expires && Number.isFinite(keptSeconds) ? clock.now() + Math.ceil(keptSeconds * 1000) : null,
    }
  }

  #rowOf(context: GrantRequest, { client, userId, scope }: Grant): Row {
    const { columns } = this.#model
    return {
      [columns.client]: client.id as string,
      [columns.place]: this.#audienceOf(context),
      authenticated_userid: userId,
      scope,
    }
  }

  /** The id of the service or API that accepts the token, or null for all that have this plugin. */
  #audienceOf({ request, config }: GrantRequest): string | null {
    return config.global_credentials === true ? null : this.#model.placeOf(request)
  }
}
