// Edits the parts of a request. Shared by the plugin for routes and the plugin for legacy Kong 0.8 APIs.

import type { JsonObject } from '../../../base/json.ts'
import { reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { bytesPerMatch, formCost } from '../../../base/parsing/text-cost.ts'
import { secretCharsMin } from '../../../base/secret-text.ts'
import { type InternalRequest, parseMemoryOf } from '../../api/internal-request.ts'
import type { PluginRequest } from '../../api/request.ts'
import {
  type Editable,
  type Edits,
  edit,
  editableHeaders,
  editsOf,
  isEmpty,
} from '../../kit/editing/edits.ts'
import { Parameters } from '../../kit/query.ts'
import { editAllSpellings, escapeSemicolons } from './other-spellings.ts'

/** @param uri  may have a query of its own, which comes first */
export function replacePath(request: PluginRequest, uri: string): void {
  const [path = '', query] = uri.split(/\?(.*)/s, 2).map(encodeTarget)
  request.path = path.startsWith('/') ? path : `/${path}`
  if (query !== undefined) request.query = joinQueries(query, request.query)
}

/** If the method takes no body, copies the parameters of a form body to the query. */
export function copyFormToQuery(request: PluginRequest): undefined | Promise<undefined> {
  const { headers, method } = request
  const type = headers.get('content-type')?.trim().toLowerCase()
  if (!type?.startsWith('application/x-www-form-urlencoded') || headers.has('content-encoding'))
    return undefined
  if (method !== 'GET' && method !== 'HEAD' && method !== 'TRACE') return undefined
  return request.readBody().then((body) => {
    using _reservation = reserveToParse(parseMemoryOf(request), body, queryCost)
    request.query = joinQueries(request.query, encodeTarget(body.toString()))
    return undefined
  })
}

/** At worst, each byte is encoded. Later steps parse the query again, and assume that it is small. */
function queryCost(form: Buffer): number {
  return form.length * bytesPerMatch + formCost(form)
}

function joinQueries(first: string | undefined, second: string | undefined): string | undefined {
  return [first, second].filter(Boolean).join('&') || undefined
}

/** Percent-encodes characters that a request line must not contain. */
function encodeTarget(text: string): string {
  return text.toWellFormed().replace(/[^!-~]|#/gu, encodeURIComponent)
}

export function editsHeaders(config: JsonObject): boolean {
  return !isEmpty(editsOf(config, 'headers'))
}

/**
 * Returns the headers and parameters that get a client's credential, or a literal that is long enough to be a
 * key. A log loses nothing by masking a literal, since the configuration has it.
 */
export function sentSecretNames(config: JsonObject, isSecret: (name: string) => boolean): string[] {
  const templates = /\$\(.*\)/s
  const isRead = (name: string) => isSecret(name) || /^cookie$/i.test(name)
  const mayBeSecret = (value: string) =>
    value.replace(templates, '').trim().length >= secretCharsMin ||
    templates
      .exec(value)?.[0]
      .split(/[^\w-]+/)
      .some(isRead)
  const [, uriQuery = ''] = String((config.replace as JsonObject | null)?.uri).split(/\?(.*)/s)
  const edits = [editsOf(config, 'headers'), editsOf(config, 'querystring')]
  const written = edits.flatMap(({ replace, add, append }) => [...replace, ...add, ...append])
  return [
    ...[...written, ...new URLSearchParams(uriQuery)].flatMap(([name, value]) =>
      mayBeSecret(value) ? name : [],
    ),
    ...edits.flatMap(({ rename }) => rename.flatMap(([name, to]) => (isRead(name) ? to : []))),
  ]
}

export function editHeaders(request: InternalRequest, edits: Edits): void {
  if (isEmpty(edits)) return
  edit(headersOf(request), edits)
  // These edits depend on which headers the client has sent.
  for (const [name] of edits.replace) request.reserveHeader?.(name)
  for (const [name] of edits.add) request.reserveHeader?.(name)
  for (const [, to] of edits.rename) request.reserveHeader?.(to)
}

/** @param isSorted  sorts a changed query by name, as upstreams of Kong 3 get it */
export function editQuery(request: PluginRequest, edits: Edits, isSorted: boolean): void {
  if (isEmpty(edits)) return
  const query = new Parameters(escapeSemicolons(request.query, edits))
  editAllSpellings(query, edits)
  if (isSorted && query.isChanged) query.sort()
  request.query = query.text
}

/** `Host` always exists and is set by `request.host`. */
function headersOf(request: InternalRequest): Editable {
  const headers = editableHeaders(request.headers, 'request')
  const isHost = (name: string) => name.toLowerCase() === 'host'
  return {
    has: (name) => isHost(name) || headers.has(name),
    willKeep: (name) => request.keepHeader?.(name),
    set(name, value) {
      if (isHost(name)) request.host = value
      else headers.set(name, value)
    },
    append(name, value) {
      if (isHost(name)) request.host = value
      else headers.append(name, value)
    },
    remove(name) {
      if (!isHost(name)) headers.remove(name)
    },
    rename(name, to) {
      if (isHost(name)) {
        headers.set(to, request.host)
      } else if (isHost(to)) {
        request.host = request.headers.get(name) as string
        headers.remove(name)
      } else {
        // Kong sends the new name in lower case, unless only its spelling changes.
        headers.rename(name, name.toLowerCase() === to.toLowerCase() ? to : to.toLowerCase())
      }
    },
  }
}
