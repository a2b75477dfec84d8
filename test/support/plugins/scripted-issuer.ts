// An OpenID issuer on loopback whose keys and responses a test scripts. The tests in test/clients use a
// certified issuer.
import { generateKeyPairSync, hash, type KeyObject, sign } from 'node:crypto'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { text } from 'node:stream/consumers'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { encodedPart } from './token.ts'

export interface SigningKey {
  readonly kid: string
  readonly publicKey: KeyObject
  readonly privateKey: KeyObject
}

export function signingKey(kid: string): SigningKey {
  return { kid, ...generateKeyPairSync('ec', { namedCurve: 'prime256v1' }) }
}

type Answer = readonly [status: number, body: JsonObject | string]

const realm = '/realms/company'

export class ScriptedIssuer {
  keys = [signingKey('first')]
  isUnreachable = false
  /** Returns true if it has handled the request itself. */
  intercept: ((request: IncomingMessage, response: ServerResponse) => boolean) | undefined
  /** Replaces the origin in the issuer's URLs, for a proxy in front of it. */
  origin: string | undefined
  /** Results of introspection, by token. */
  opaque: Record<string, JsonObject> = {}
  /** Replace members of the responses of the token endpoint. */
  granted: JsonObject = {}
  /** Replace the responses to other calls, by the last part of their paths. */
  answers: Record<string, Answer> = {}
  /** The last part of each path that was requested. */
  readonly calls: string[] = []
  /** The form of the last call to each endpoint, by the last part of its path. */
  readonly forms: Record<string, Record<string, string>> = {}
  /** Replace members of the discovery document. Null leaves one out. */
  published: JsonObject = {}
  /** The header `Authorization` of the last call for tokens. */
  authorization: string | undefined
  readonly #server = new Upstream()
  readonly #codes = new Map<string, { readonly asked: URLSearchParams; readonly idToken: string }>()
  readonly refreshTokens = new Set<string>()
  #issued = 0

  async start(): Promise<this> {
    await this.#server.start()
    this.#server.answer = async (request, response) => {
      if (this.intercept?.(request, response)) return
      const [status, body] = this.#answer(request, new URLSearchParams(await text(request)))
      if (typeof body === 'string') response.writeHead(status, { 'content-type': 'text/plain' }).end(body)
      else response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
    }
    return this
  }

  async stop(): Promise<void> {
    await this.#server.stop()
  }

  get port(): number {
    return this.#server.port
  }

  get url(): string {
    return (this.origin ?? this.#server.url) + realm
  }

  count(call: string): number {
    return this.calls.filter((one) => one === call).length
  }

  /**
   * Returns a token of `ann` for the audience `gateway`, which is valid for years. Null leaves a claim out.
   */
  sign(
    claims: JsonObject = {},
    { kid, privateKey } = this.keys[0] as SigningKey,
    header: JsonObject = {},
  ): string {
    const all = { iss: this.url, sub: 'ann', aud: 'gateway', iat: 1000, exp: 4_000_000_000, ...claims }
    const signed = `${encodedPart({ alg: 'ES256', kid, ...header })}.${encodedPart(withoutNulls(all))}`
    const signature = sign('sha256', Buffer.from(signed), { key: privateKey, dsaEncoding: 'ieee-p1363' })
    return `${signed}.${signature.toString('base64url')}`
  }

  /** Signs a user in at the URL of a redirect, and returns the target of the callback. */
  approve(location: string, claims: JsonObject = {}, key?: SigningKey): string {
    const asked = new URL(location).searchParams
    const code = `code-${++this.#issued}`
    this.#codes.set(code, { asked, idToken: this.sign({ nonce: asked.get('nonce'), ...claims }, key) })
    return `${new URL(String(asked.get('redirect_uri'))).pathname}?code=${code}&state=${asked.get('state')}`
  }

  #answer({ url = '', headers }: IncomingMessage, form: URLSearchParams): Answer {
    const call = url.split('/').at(-1) as string
    this.calls.push(call)
    this.forms[call] = Object.fromEntries(form)
    if (this.isUnreachable) return [503, {}]
    if (this.answers[call]) return this.answers[call]
    if (call === 'keys') return [200, { keys: this.keys.map(publicPart) }]
    if (call === 'token') this.authorization = headers.authorization
    if (call === 'token') return this.#grant(form)
    if (call === 'userinfo') return [200, { sub: 'ann', name: 'Ann' }]
    if (call === 'introspection') return [200, this.opaque[String(form.get('token'))] ?? { active: false }]
    const names = ['authorization', 'token', 'userinfo', 'introspection', 'revocation', 'end_session']
    const endpoints = Object.fromEntries(names.map((name) => [`${name}_endpoint`, `${this.url}/${name}`]))
    const signing = { jwks_uri: `${this.url}/keys`, id_token_signing_alg_values_supported: ['ES256'] }
    return [200, withoutNulls({ issuer: this.url, ...signing, ...endpoints, ...this.published })]
  }

  /** Codes and refresh tokens work once. */
  #grant(form: URLSearchParams): Answer {
    const code = this.#codes.get(String(form.get('code')))
    this.#codes.delete(String(form.get('code')))
    const isRedeemed =
      code?.asked.get('code_challenge') === hash('sha256', String(form.get('code_verifier')), 'base64url') &&
      code.asked.get('redirect_uri') === form.get('redirect_uri')
    if (!isRedeemed && !this.refreshTokens.delete(String(form.get('refresh_token'))))
      return [400, { error: 'invalid_grant' }]
    const serial = ++this.#issued
    this.refreshTokens.add(`refresh-${serial}`)
    const tokens = { access_token: `access-${serial}`, refresh_token: `refresh-${serial}` }
    return [
      200,
      {
        token_type: 'Bearer',
        expires_in: 300,
        ...tokens,
        ...(code && { id_token: code.idToken }),
        ...this.granted,
      },
    ]
  }
}

function withoutNulls(members: JsonObject): JsonObject {
  return Object.fromEntries(Object.entries(members).filter(([, value]) => value !== null))
}

export function publicPart({ kid, publicKey }: SigningKey): JsonObject {
  return { ...(publicKey.export({ format: 'jwk' }) as JsonObject), kid }
}
