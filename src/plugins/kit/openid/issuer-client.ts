// The gateway as a client of an issuer. The library openid-client speaks the protocol, and is loaded at its
// first use.

import type * as Library from 'openid-client'
import type { JsonObject } from '../../../base/json.ts'
import { Refusal } from '../../api/plugin.ts'
import { tryParseClaims } from '../auth/claims.ts'
import type { HttpCall } from '../http/http-client.ts'
import { GrantRefused, IssuerAway } from './errors.ts'
import { clientIdOf, endpointsOf, type IssuerSettings } from './issuer-settings.ts'
import type { Issuers } from './issuers.ts'

/** The secrets that tie the issuer's response to the browser that began the sign-in. */
export interface SignInAttempt {
  readonly state: string
  readonly nonce: string
  readonly verifier: string
}

/** An authenticated caller. It stays the same object while its token or session is cached. */
export interface Caller {
  readonly claims: JsonObject
  readonly accessToken: string
  /** Only sessions have this field and the next two. */
  readonly idToken?: string
  readonly userInfo?: JsonObject | undefined
  /** True if the issuer has no endpoint for user info, so that no claims are missing without it. */
  readonly hasAllClaims?: boolean
}

export interface Grant extends Caller {
  readonly idToken: string
  readonly refreshToken: string | undefined
  /** The lifetime of the access token, or of an ID token that the service gets, if that is shorter. */
  readonly lifeSeconds: number
}

type Tokens = Library.TokenEndpointResponse
type Call<Result> = (library: typeof Library, client: Library.Configuration) => Result | Promise<Result>

/** Without any leeway, every sign-in would fail if the issuer's clock were a second ahead. */
const leewayMinSeconds = 30

/**
 * A code or a refresh token is valid once. An issuer that gets it twice may end the session, so the call must
 * not be repeated.
 */
const sentOnce = { isRepeatable: false, keepsAlive: false }

/** All methods throw {IssuerAway} or {GrantRefused}, and with a signal also {Refusal}. */
export class IssuerClient {
  readonly #issuers: Issuers
  readonly #settings: IssuerSettings
  readonly #signal: AbortSignal | undefined

  /**
   * @param signal  aborts the calls. Default: they run to completion, since their result must not be lost.
   */
  constructor(issuers: Issuers, settings: IssuerSettings, signal?: AbortSignal) {
    this.#signal = signal
    this.#issuers = issuers
    this.#settings = settings
  }

  signInUrl({ state, nonce, verifier }: SignInAttempt, redirectUri: string): Promise<string> {
    const {
      audience,
      authorization_query_args_names: names,
      authorization_query_args_values: values,
    } = this.#settings
    return this.#call(async (library, client) => {
      const parameters = {
        ...Object.fromEntries((names ?? []).map((name, i) => [name, values?.[i] ?? ''])),
        ...(audience?.length ? { audience: audience.join(' ') } : {}),
        scope: this.#scope(),
        redirect_uri: redirectUri,
        state,
        nonce,
        code_challenge: await library.calculatePKCECodeChallenge(verifier),
        code_challenge_method: 'S256',
      }
      return library.buildAuthorizationUrl(client, parameters).href
    })
  }

  /** @param search  the query of the browser's callback request */
  async redeem(
    { state, nonce, verifier }: SignInAttempt,
    redirectUri: string,
    search: string,
  ): Promise<Grant> {
    const checks = { expectedState: state, expectedNonce: nonce, pkceCodeVerifier: verifier }
    const { issuer } = await this.#issuers.metadata(this.#settings)
    const names = [issuer, ...(this.#settings.issuers_allowed ?? [])]
    const grant: Call<Tokens> = (library, client) => {
      const callback = new URL(search, redirectUri)
      const { searchParams } = callback
      if (searchParams.has('iss') && searchParams.getAll('iss').every((name) => names.includes(name)))
        searchParams.set('iss', client.serverMetadata().issuer)
      return library.authorizationCodeGrant(client, callback, checks)
    }
    // The library would send the URI without its own query, and the issuer compares the whole text.
    return this.#grantOf(await this.#requestTokens(grant, { redirect_uri: redirectUri }))
  }

  async refresh(old: Grant): Promise<Grant> {
    const token = old.refreshToken as string
    const tokens = await this.#requestTokens((library, client) => library.refreshTokenGrant(client, token))
    return this.#grantOf(tokens, old)
  }

  introspect(token: string): Promise<JsonObject> {
    const hint = { token_type_hint: 'access_token' }
    return this.#call((library, client) =>
      library.tokenIntrospection(client, token, hint),
    ) as Promise<JsonObject>
  }

  revoke(token: string): Promise<void> {
    return this.#call((library, client) => library.tokenRevocation(client, token))
  }

  /**
   * The library accepts only one name of the issuer. If the ID token has another allowed name, it validates
   * the same response again under that one.
   * @param fields  replace the same fields in the library's form
   */
  async #requestTokens(grant: Call<Tokens>, fields: Record<string, string> = {}): Promise<Tokens> {
    let response: Response | undefined
    let text: string | undefined
    const fetchingOnce: Call<Tokens> = (library, client) => {
      client[library.customFetch] = async (url, options) => {
        for (const [name, value] of Object.entries(fields)) (options.body as URLSearchParams).set(name, value)
        response ??= await this.#fetch(url, options, sentOnce)
        text ??= await response.text()
        if (!(await isTokenResponse(response.status, text)))
          throw this.#issuers.outageError(url, `status ${response.status} without tokens or an OAuth error`)
        // With a challenge, the library would not read the body, which describes the error.
        response.headers.delete('www-authenticate')
        return new Response(text || null, response)
      }
      return grant(library, client)
    }
    try {
      return await this.#call(fetchingOnce)
    } catch (error) {
      const body = (await new Response(text).json().catch(() => undefined)) as Partial<Tokens> | undefined
      const named = this.#issuers.read(String(body?.id_token))?.claims.iss
      const allowed = this.#settings.issuers_allowed?.find((name) => name === named)
      if (allowed === undefined) throw error
      return this.#call(fetchingOnce, allowed)
    }
  }

  async #grantOf(tokens: Tokens, old?: Grant): Promise<Grant> {
    const idToken = tokens.id_token ?? (old?.idToken as string)
    if (!this.#issuers.read(idToken))
      throw new GrantRefused(
        'the ID token is not signed with a public-key algorithm: configure the issuer to use RS256',
      )
    // The key of an earlier ID token may have been withdrawn since it was verified.
    const identity = tokens.id_token ? await this.#verified(idToken) : this.#issuers.read(idToken)?.claims
    if (!identity) throw new GrantRefused("the ID token does not have the issuer's name or signature")
    if (old && !this.#issuers.isSameUser(idToken, old.idToken))
      throw new GrantRefused('the ID token belongs to a different user')
    const access = await this.#verified(tokens.access_token)
    const hasAllClaims = !(await this.#issuers.metadata(this.#settings)).userinfo_endpoint
    const userInfo = hasAllClaims
      ? undefined
      : await this.#userInfo(tokens.access_token, String(identity.sub), old)
    const refreshToken = tokens.refresh_token ?? old?.refreshToken
    // Some issuers write 0 for a token that never expires. Such a session would be over at once, and the
    // sign-ins would loop.
    const accessSeconds = tokens.expires_in || lifetimeSecondsOf(access) || lifetimeSecondsOf(identity)
    const renewsIdToken = this.#settings.upstream_id_token_header && refreshToken && tokens.id_token
    // The newer source wins.
    const claims = tokens.id_token
      ? { ...access, ...userInfo, ...identity }
      : { ...identity, ...access, ...userInfo }
    return {
      claims: {
        ...claims,
        sub: identity.sub ?? null,
        aud: [...new Set([identity.aud ?? [], access?.aud ?? []].flat())],
        // The configured scopes prove nothing: the browser carries them to the issuer, and can leave some
        // out.
        scope: tokens.scope ?? access?.scope ?? old?.claims.scope ?? 'openid',
      },
      idToken,
      userInfo,
      hasAllClaims,
      refreshToken,
      accessToken: tokens.access_token,
      lifeSeconds: Math.min(accessSeconds, (renewsIdToken && lifetimeSecondsOf(identity)) || Infinity),
    }
  }

  async #verified(text: string): Promise<JsonObject | undefined> {
    const token = this.#issuers.read(text)
    return token && (await this.#issuers.hasSigned(this.#settings, token)) ? token.claims : undefined
  }

  async #userInfo(token: string, subject: string, old?: Grant): Promise<JsonObject | undefined> {
    if (!this.#settings.search_user_info && !old?.userInfo) return undefined
    try {
      return (await this.#call((library, client) => {
        client[library.customFetch] = async (url, options) => {
          const response = await this.#fetch(url, options)
          if (old && !issuerStatuses.includes(response.status))
            throw this.#issuers.outageError(url, `status ${response.status}`)
          return response
        }
        return library.fetchUserInfo(client, token, subject)
      })) as JsonObject
    } catch (error) {
      // The old refresh token is used up, so the new one must not be lost.
      if (old && error instanceof IssuerAway) return old.userInfo
      // Entra ID and AD FS reject a token that is for another API.
      if (this.#settings.isUserInfoOptional && error instanceof GrantRefused) return undefined
      throw error
    }
  }

  #scope(): string {
    return [...new Set(['openid', ...(this.#settings.scopes ?? [])])].join(' ')
  }

  /** @param name  of the issuer, in place of the one in its document */
  async #call<Result>(call: Call<Result>, name?: string): Promise<Result> {
    const library = await import('openid-client')
    try {
      return await call(library, await this.#configure(library, name))
    } catch (error) {
      throw toIssuerError(error as LibraryError)
    }
  }

  async #configure(library: typeof Library, name?: string): Promise<Library.Configuration> {
    const settings = this.#settings
    const { issuer, introspection_endpoint, leeway } = settings
    const server = {
      ...(await this.#issuers.metadata(settings)),
      ...(name && { issuer: name }),
      ...(introspection_endpoint && { introspection_endpoint }),
    }
    const client = new library.Configuration(
      server as Library.ServerMetadata,
      clientIdOf(settings) as string,
      { [library.clockTolerance]: Math.max(leeway, leewayMinSeconds) },
      authenticationOf(library, settings),
    )
    if (
      [issuer, introspection_endpoint, ...Object.values(endpointsOf(settings))].some((url) =>
        url?.startsWith('http:'),
      )
    )
      library.allowInsecureRequests(client)
    client[library.customFetch] = (url, options) => this.#fetch(url, options)
    return client
  }

  /** Node's own `fetch` uses neither the node's certificate authorities nor its clock. */
  async #fetch(
    url: string,
    { method, headers, body }: Library.CustomFetchOptions,
    overrides: Partial<HttpCall> = {},
  ): Promise<Response> {
    const call = {
      url: new URL(url),
      method,
      headers,
      body: body?.toString(),
      signal: this.#signal,
      ...overrides,
    }
    const result = await this.#issuers.send(this.#settings, call)
    const fields = Object.entries(result.headers).map(([name, values = []]): [string, string] => [
      name,
      values.join(', '),
    ])
    const text = result.body.toString()
    const response = new Response(text || null, { status: result.status, headers: fields })
    // The library would round long numbers in user info and in the results of introspection.
    const parse = response.json.bind(response)
    return Object.assign(response, { json: async () => tryParseClaims(text) ?? parse() })
  }
}

/** An issuer grants or rejects with these statuses (RFC 6749, 5.2; RFC 6750, 3.1). */
const issuerStatuses = [200, 400, 401, 403]

/**
 * False for the error page of a proxy that responds while the issuer restarts, which must not end a session.
 */
async function isTokenResponse(status: number, text: string): Promise<boolean> {
  const body = (await new Response(text).json().catch(() => null)) as JsonObject | null
  if (body?.error === 'invalid_grant') return true
  return issuerStatuses.includes(status) && typeof (body?.access_token ?? body?.error) === 'string'
}

/** Returns NaN if a time is missing. */
function lifetimeSecondsOf(claims: JsonObject | undefined): number {
  return Number(claims?.exp) - Number(claims?.iat)
}

function authenticationOf(
  library: typeof Library,
  { client_auth, client_secret }: IssuerSettings,
): Library.ClientAuth {
  const [method, secret] = [client_auth?.[0], client_secret?.[0]]
  if (method === 'none' || !secret) return library.None()
  if (method === 'client_secret_post') return library.ClientSecretPost(secret)
  return (_server, { client_id }, _body, headers) =>
    headers.set('authorization', `Basic ${btoa([client_id, secret].map(formEncoded).join(':'))}`)
}

/**
 * Unlike the library, this leaves `-._~` alone: Google's ids have them, and Google does not decode (RFC 6749,
 * 2.3.1).
 */
function formEncoded(text: string): string {
  return new URLSearchParams({ '': text }).toString().slice(1).replaceAll('%7E', '~').replaceAll('*', '%2A')
}

type LibraryError = Error & {
  readonly error?: string
  readonly error_description?: string
  readonly status?: number
}

/** The library's errors carry tokens and claims, so only their messages are kept. */
function toIssuerError(failure: LibraryError): Error {
  const { cause, message, error, error_description, status } = failure
  const knownError = [failure, cause].find(
    (candidate) => candidate instanceof IssuerAway || candidate instanceof Refusal,
  )
  const parts = [cause instanceof Error ? cause.message : message, status, error, error_description]
  return knownError ?? new GrantRefused(parts.filter(Boolean).join(': '))
}
