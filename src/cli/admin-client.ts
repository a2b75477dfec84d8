// A client for an Admin API: either the one given with `--admin`, or that of the node on this machine.

import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { parseAdminToken } from '../base/admin-token.ts'
import type { Clock } from '../base/clock.ts'
import { codeOf, describeError, TroopError } from '../base/errors.ts'
import { serverEvents } from '../base/http/server-events.ts'
import { isObject, tryParseJson } from '../base/json.ts'
import { NeedsPostgres } from '../cluster/errors.ts'
import type { NodeClient } from '../node/host/node-client.ts'
import { allTokens } from '../settings/admin-tokens.ts'
import type { Config } from '../settings/config.ts'
import { AdminFailed, StreamEnded } from './errors.ts'
import { StreamSilence } from './stream-silence.ts'

export interface AdminAccess {
  readonly url: string
  readonly token: string | undefined
  /** See node/control/local-user.ts. */
  readonly user?: string | undefined
  /** The hint for the status 401. */
  readonly tokenHint?: string
}

export interface AdminCall {
  /** Default: POST with a body, and GET without one. */
  readonly method?: 'DELETE'
  readonly body?: object
  readonly headers?: Readonly<Record<string, string>>
  /** Statuses besides 2xx for which the caller reads the body. */
  readonly accepts?: readonly number[]
  readonly signal?: AbortSignal
}

export interface Reply {
  readonly status: number
  readonly headers: Headers
  readonly body: unknown
}

/**
 * Returns access to the Admin API at a given URL, with the token in TROOP_ADMIN_TOKEN. The token in a node's
 * own settings is not used, so that it never leaves its machine.
 */
export function adminAtUrl(given: string): AdminAccess {
  const url = /^https?:/i.test(given) ? given : `http://${given}`
  // This also removes the BOM of a file.
  const token = process.env.TROOP_ADMIN_TOKEN?.trim()
  // The error of `fetch` would print the token.
  if (token && /[\r\n]/.test(token))
    throw new AdminFailed(url, 'TROOP_ADMIN_TOKEN has several lines, but must contain only the token')
  return { url: url.replace(/\/$/, ''), token, tokenHint: hintForVariable(token) }
}

/**
 * Returns the hint for a 401. A `name:` prefix is not removed automatically, since a token can itself contain
 * a colon.
 */
function hintForVariable(token: string | undefined): string {
  if (!token) return 'set TROOP_ADMIN_TOKEN to a token'
  return parseAdminToken(token).name === undefined
    ? 'the token in TROOP_ADMIN_TOKEN is mistyped, removed or expired'
    : 'TROOP_ADMIN_TOKEN appears to contain name:token; omit the name and the colon'
}

/** @throws {AdminFailed} if the node has no such listener, {NeedsPostgres} on a data plane */
export async function localAdminOf(node: NodeClient, config: Config): Promise<AdminAccess> {
  const { listeners, link } = await node.withConnection((client) => client.status())
  if (link) throw new NeedsPostgres()
  const address = listeners.admin_listen
  if (!address) throw new AdminFailed('admin_listen', 'this node is not listening on it')
  const [given] = allTokens(config)
  // A node that listens everywhere is reached on this machine as well.
  const url = `http://${address.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:')}`
  const token = given && parseAdminToken(given).secret
  return {
    url,
    token,
    user: await node.signedUser(),
    tokenHint: "specify the node's settings file with --config",
  }
}

/** @throws {AdminFailed} */
export async function callAdmin(admin: AdminAccess, path: string, call: AdminCall = {}): Promise<Reply> {
  const response = await fetchAdmin(admin, path, call)
  const { status, headers } = response
  const body = status === 204 ? null : tryParseJson(await withNetworkErrors(admin, () => response.text()))
  if (body === undefined) throw new AdminFailed(admin.url, 'its response is not JSON', 404)
  return { status, headers, body }
}

/**
 * Yields the events of a stream until the caller leaves its loop, or aborts the signal.
 * @throws {AdminFailed}, and {StreamEnded} if the node closes the stream or stops sending heartbeats
 */
export async function* streamFromAdmin(
  admin: AdminAccess,
  path: string,
  call: AdminCall & { readonly signal: AbortSignal },
  clock: Clock,
): AsyncGenerator<[name: string, data: unknown]> {
  const ending = new AbortController()
  const signal = AbortSignal.any([call.signal, ending.signal])
  const response = await fetchAdmin(admin, path, { ...call, signal })
  if (!response.headers.get('Content-Type')?.startsWith('text/event-stream')) {
    ending.abort()
    throw new AdminFailed(admin.url, 'its response is not an event stream', 404)
  }
  const silence = new StreamSilence(clock, () => ending.abort())
  try {
    yield* serverEvents({ body: response.body?.pipeThrough(silence.listener) ?? null })
  } catch {
    // A broken connection has the same causes as an orderly end.
  } finally {
    silence.stop()
    ending.abort()
  }
  if (!call.signal.aborted) throw new StreamEnded(admin.url, silence.isTooLong)
}

/** Resolves with the head of a response that the caller accepts. */
export async function fetchAdmin(admin: AdminAccess, path: string, call: AdminCall): Promise<Response> {
  const { url, token, user, tokenHint } = admin
  const { method, body, accepts = [], signal = null } = call
  const headers = {
    ...call.headers,
    'Content-Type': 'application/json',
    ...(token && { Authorization: `Bearer ${token}` }),
    ...(user && { 'X-Troop-User': user }),
  }
  const request = {
    method: method ?? (body ? 'POST' : 'GET'),
    body: body ? JSON.stringify(body) : null,
    headers,
  }
  // Trust the system's CA certificates too, as other programs do. By default, Node only trusts its bundled
  // list.
  if (/^https:/i.test(url))
    setDefaultCACertificates([...getCACertificates('default'), ...getCACertificates('system')])
  const response = await withNetworkErrors(admin, () =>
    fetch(`${url}${path}`, { ...request, redirect: 'error', signal }),
  )
  const { status } = response
  if (response.ok || accepts.includes(status)) return response
  const text = await withNetworkErrors(admin, () => response.text())
  const hint = status === 401 ? tokenHint : undefined
  throw parseNotInLogError(text) ?? failureOf(url, { status, body: tryParseJson(text) ?? text.trim() }, hint)
}

export async function withNetworkErrors<T>({ url }: AdminAccess, act: () => Promise<T>): Promise<T> {
  try {
    return await act()
  } catch (error) {
    // For a truncated body, `fetch` reports a misleading protocol error.
    const isTruncated = (error as Error).message === 'terminated'
    const reason = isTruncated
      ? 'the connection closed early, possibly because the node stopped'
      : describeError(error)
    throw new AdminFailed(url, reason, codeOf((error as Error).cause))
  }
}

/**
 * Returns the error for a response that the caller cannot use. It replaces "datastore" with "database". The
 * Admin API itself keeps the old word, since scripts compare its messages.
 */
export function failureOf(
  url: string,
  { status, body }: Pick<Reply, 'status' | 'body'>,
  hint?: string,
): AdminFailed {
  const reason = isObject(body) && typeof body.message === 'string' ? body.message : body
  return new AdminFailed(
    url,
    `${status} ${typeof reason === 'string' ? reason.replace(/\b(the) datastore\b/gi, '$1 database') : JSON.stringify(reason)}`,
    status,
    hint,
  )
}

/**
 * Parses the error for a position or an entity that is not in the change log. It is an expected response of
 * the Admin API.
 */
function parseNotInLogError(text: string): TroopError | undefined {
  if (!/^\{"code":"(past|subject)-unknown"/.test(text)) return undefined
  const { code, message } = JSON.parse(text) as { code: string; message: string }
  return new TroopError(code, message)
}

/** Leaves out the parameters without a value. */
export function withQuery(path: string, parameters: Readonly<Record<string, unknown>>): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined)
  return `${path}?${new URLSearchParams(given.map(([name, value]): [string, string] => [name, String(value)]))}`
}

/** @throws {AdminFailed} */
export async function postToAdmin(admin: string, path: string, body: object): Promise<unknown> {
  return (await callAdmin(adminAtUrl(admin), path, { body })).body
}
