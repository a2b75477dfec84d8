// Sends the requests of which Kong's responses were recorded, and compares the responses.

import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject } from '../../../src/base/json.ts'
import { readSchemaDocument } from '../model/schema-document.ts'
import { withShippedEntities } from '../model/shipped-entities.ts'
import { until } from '../wait.ts'
import { startGatewayAdminOnPostgres } from './gateway-admin.ts'

export interface Comparison {
  readonly name: string
  readonly recorded: JsonObject
  readonly ours: JsonObject
}

interface AskOptions {
  readonly type?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly only?: (body: Json) => Json
}

/** Matches the entities that are not supported yet. */
const later = /filter-chains/

/** Requests about the health of targets, which only a node knows. */
const needsNode = /\/(un)?healthy|^health|\/health/

const id = (n: number) => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`

/**
 * @param folder  `contract/v3`
 * @param node  origin of a node's Admin API, which gets the requests about health; undefined for all others
 */
export async function playRecordings(folder: string, node?: string): Promise<Comparison[]> {
  const recordings = join(folder, 'recordings')
  const lines = readFileSync(join(recordings, 'admin.jsonl'), 'utf8').trim().split('\n')
  const records = lines.map((line) => JSON.parse(line) as JsonObject)
  const recorded = new Map(records.map((record) => [record.name as string, record]))
  const { default: requests } = (await import(join(recordings, 'admin-requests.mjs'))) as {
    default(tools: object): Promise<void>
  }
  const admin = node
    ? { origin: node, stop: async () => undefined }
    : await startGatewayAdminOnPostgres({ plugins: withShippedEntities(readPlugins(folder)) })
  const compared: Comparison[] = []

  const send = async (method: string, path: string, body: unknown, { type, headers }: AskOptions = {}) => {
    const usualType = typeof body === 'string' ? 'application/x-www-form-urlencoded' : 'application/json'
    const contentType = type ?? (body === undefined ? undefined : usualType)
    const response = await fetch(admin.origin + path, {
      method,
      headers: { ...headers, ...(contentType && { 'content-type': contentType }) },
      ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    })
    const text = await response.text()
    return { status: response.status, body: parse(text) }
  }
  const ask = async (name: string, method: string, path: string, body: unknown, options: AskOptions = {}) => {
    const { status, body: expected } = recorded.get(name) ?? {}
    // fetch sends neither TRACE nor a body with GET.
    const title = `${name} ${path}`
    const isLeftOut = later.test(title) || needsNode.test(title) === !node
    if (isLeftOut || method === 'TRACE' || (method === 'GET' && body)) return {}
    const response = await send(method, path, body, options)
    const isGood = response.status < 300 && response.status !== 204
    const part = isGood && options.only ? options.only(response.body) : response.body
    const kept = JSON.parse(JSON.stringify(part))
    if (status === undefined) throw new Error(`no recording of ${name}`)
    compared.push({
      name,
      recorded: { status, body: placeholders(expected ?? null) },
      ours: { status: response.status, body: placeholders(kept) },
    })
    return response.body
  }
  const set = async (path: string, body: unknown, method = 'POST') => (await send(method, path, body)).body
  const read = async (path: string) => (await send('GET', path, undefined)).body
  try {
    await requests({ ask, set, read, until: node ? until : async () => true, id, nobody: id(999_999) })
  } finally {
    await admin.stop()
  }
  return compared
}

export function isSame({ recorded, ours }: Comparison): boolean {
  return isDeepStrictEqual(recorded, ours)
}

function parse(text: string): Json {
  try {
    return JSON.parse(text)
  } catch {
    return text
  }
}

function readPlugins(folder: string) {
  const documents = join(folder, 'schemas', 'plugins')
  return readdirSync(documents).map((file) => ({
    name: basename(file, '.json'),
    ...readSchemaDocument(JSON.parse(readFileSync(join(documents, file), 'utf8'))),
  }))
}

/** Replaces the values that differ from run to run with placeholders, as in the recordings. */
function placeholders(value: Json, member = '', row: JsonObject = {}): Json {
  if (Array.isArray(value)) return value.map((element) => placeholders(element))
  if (isObject(value))
    return Object.fromEntries(
      Object.entries(value).map(([name, inner]) => [
        placeholders(name) as string,
        placeholders(inner, name, value),
      ]),
    )
  if (typeof value === 'number' && /^(created|updated)_at$/.test(member) && value > 1_600_000_000)
    // The times of a target have milliseconds, which can be 0.
    return Number.isInteger(value) && value < 1e10 && !('target' in row) ? '<now>' : '<now.ms>'
  if (typeof value !== 'string') return value
  if (member === 'offset') return '<offset>'
  if (member === 'password') return value.replace(/^(?:[\da-f]{40}|\$argon2id\$.*)$/, '<hash>')
  return value
    .replace(/offset=[^&"]+/g, 'offset=<offset>')
    .replace(/[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/gi, (uuid) =>
      uuid.startsWith('00000000-0000-4000-8000-') ? `<id ${Number(uuid.slice(24))}>` : '<uuid>',
    )
    .replace(/(?<=^\$pbkdf2-sha512\$i=10000,l=32\$)[^$]+\$[^$]+$/, '<hash>$<hash>')
    .replace(/(?<=x509\.new: )error:[^)]*/, '<openssl error>')
    .replace(/\b(?=[\da-zA-Z]*\d)(?=[\da-zA-Z]*[a-zA-Z])[\da-zA-Z]{32}\b/g, '<32>')
    .replace(/(?<=non-empty: |must be set: )'[\w.]+'(?:, '[\w.]+')*/g, (list) =>
      list.split(', ').sort().join(', '),
    )
}
