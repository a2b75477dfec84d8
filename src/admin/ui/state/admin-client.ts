// Requests to the Admin API that served this page, with the token of this tab.

import { batch, signal } from '@preact/signals'
import type { JsonObject, Row } from '../../../base/json.ts'
import { type Query, withQuery } from './page-location.ts'
import { rightsHeader, updateRights } from './rights.ts'

export interface Reply<Body> {
  readonly body: Body
  readonly headers: Headers
}

export interface RowList {
  readonly data: readonly Row[]
  readonly total: number
}

export interface RequestOptions {
  readonly body?: JsonObject
  readonly headers?: Readonly<Record<string, string>>
  readonly signal?: AbortSignal
  /** Leaves out the token of this tab. */
  readonly isAnonymous?: boolean
}

export class RequestFailed extends Error {
  /** 0 if the Admin API did not respond. */
  readonly status: number
  readonly body: JsonObject
  readonly headers: Headers

  constructor(status: number, body: JsonObject = {}, headers = new Headers()) {
    const message =
      body.message ?? (status === 0 ? 'The node is not responding' : Object.values(body).join('; '))
    // The Admin API's messages must stay as released, since scripts match on them, so they are reworded here.
    super(String(message).replace(/\bthe datastore\b/gi, 'Postgres'))
    this.status = status
    this.body = body
    this.headers = headers
  }

  /** True if the same request may succeed later. */
  get isTransient(): boolean {
    return this.status === 0 || this.status >= 500
  }
}

/** A reverse proxy may put the Admin API below a path, and people leave out its last slash. */
export const adminUrl = `${location.origin}${location.pathname}`.replace(/\/$/, '')

/** Longer than the node waits for the datastore. */
const timeoutMs = 20_000

const tokenKey = `troop token ${location.pathname.replace(/\/$/, '')}`

export const token = signal(sessionStorage.getItem(tokenKey) ?? '')

/** The authentication error. Set while the Admin API requires a token, or a different one. */
export const authError = signal<RequestFailed | undefined>(undefined)

/** True if the node has announced a sign-in by OpenID Connect. */
export const offersSignIn = signal(false)

/**
 * The log position of the node's local copy (its on-disk replica of the configuration). Set once the node has
 * responded from that copy, until the datastore is reachable again.
 */
export const copyPosition = signal<number | undefined>(undefined)

export function setToken(text: string): void {
  if (text === '') sessionStorage.removeItem(tokenKey)
  else sessionStorage.setItem(tokenKey, text)
  batch(() => {
    token.value = text
    authError.value = undefined
  })
}

/** @throws {RequestFailed} */
export async function read<Body>(path: string, query?: Query): Promise<Body> {
  return (await request<Body>('GET', withQuery(path, query))).body
}

/** @throws {RequestFailed} */
export async function request<Body>(
  method: string,
  path: string,
  options: RequestOptions = {},
): Promise<Reply<Body>> {
  const response = await open(method, path, { signal: AbortSignal.timeout(timeoutMs), ...options })
  return { body: (await bodyOf(response)) as Body, headers: response.headers }
}

/**
 * Resolves once the head of a successful response has arrived.
 * @throws {RequestFailed}
 */
export async function open(method: string, path: string, options: RequestOptions): Promise<Response> {
  // Paths come from links. With `..`, the token would go to another program behind the same reverse proxy.
  if (!new URL(adminUrl + path).href.startsWith(`${adminUrl}/`))
    throw new RequestFailed(404, { message: 'Not found' })
  const sent = options.isAnonymous ? '' : token.peek()
  const headers = {
    Accept: 'application/json',
    ...(options.body && { 'Content-Type': 'application/json' }),
    // A reverse proxy may need `Authorization` for a login of its own.
    ...(sent !== '' && { 'Kong-Admin-Token': sent }),
    ...options.headers,
  }
  const body = options.body ? JSON.stringify(options.body) : null
  const init = { method, headers, body, signal: options.signal ?? null, cache: 'no-store' } as const
  const response = await fetch(adminUrl + path, init).catch(() => Promise.reject(new RequestFailed(0)))
  const position = response.headers.get('X-Troop-Copy-Position')
  if (position !== null) copyPosition.value = Number(position)
  // These paths also respond without a valid token, so a missing rights header does not mean full permissions
  // there.
  const isAuthenticated = !['/health', '/auth'].includes(path)
  if (isAuthenticated && (response.ok || response.headers.has(rightsHeader))) updateRights(response.headers)
  if (response.ok) return response
  if (isAuthenticated && response.status === 401)
    offersSignIn.value = /\bOpenID\b/i.test(response.headers.get('WWW-Authenticate') ?? '')
  const error = new RequestFailed(response.status, await bodyOf(response), response.headers)
  const needsToken = error.status === 401 || (error.status === 403 && error.message.startsWith('Host'))
  if (needsToken && sent === token.peek()) authError.value ??= error
  throw error
}

/** A body that is not JSON is an error page from a reverse proxy. */
async function bodyOf(response: Response): Promise<JsonObject> {
  const text = await response.text().catch(() => Promise.reject(new RequestFailed(0)))
  if (response.ok && text === '') return {}
  if (response.headers.get('Content-Type')?.includes('json')) return JSON.parse(text)
  const { status } = response
  if (response.ok || status >= 500) throw new RequestFailed(0)
  throw new RequestFailed(status, { message: `A proxy in front of the Admin API returned status ${status}` })
}

/** Errors of the page itself are shown like those of requests. */
export function asFailure(error: unknown): RequestFailed {
  if (error instanceof RequestFailed) return error
  reportError(error)
  return new RequestFailed(500, { message: String(error) })
}
