// The fields of a request that an expression can compare. They are called subjects to distinguish them from
// the fields of a row.
import { nearest } from '../../base/text.ts'

export type ValueType = 'text' | 'integer' | 'address'

const types = {
  'http.method': 'text',
  'http.host': 'text',
  'http.path': 'text',
  'http.path.segments.len': 'integer',
  'net.protocol': 'text',
  'tls.sni': 'text',
  'net.src.ip': 'address',
  'net.src.port': 'integer',
  'net.dst.ip': 'address',
  'net.dst.port': 'integer',
} as const

export type Subject = { readonly type: ValueType } & (
  | { readonly name: keyof typeof types }
  /** The key of a header is in lower case, with `-` for `_`. */
  | { readonly name: 'http.headers' | 'http.queries'; readonly key: string }
  /** Both ends are included, and count from 0. */
  | { readonly name: 'http.path.segments'; readonly first: number; readonly last: number }
)

/** All routes share these. */
const plainSubjects: ReadonlyMap<string, Subject> = new Map(
  Object.entries(types).map(([name, type]) => [name, { name, type } as Subject]),
)

/** @throws {SyntaxError} */
export function parseSubject(written: string): Subject {
  // Kong accepts the deprecated name `net.port` too (kong/router/transform.lua).
  const plain = plainSubjects.get(written === 'net.port' ? 'net.dst.port' : written)
  if (plain) return plain
  const [, name, key = ''] = /^(http\.(?:headers|queries|path\.segments))\.([^.]+)$/.exec(written) ?? []
  if (name === 'http.headers') return { name, type: 'text', key: key.toLowerCase().replaceAll('_', '-') }
  if (name === 'http.queries') return { name, type: 'text', key }
  if (name === 'http.path.segments') return { name, type: 'text', ...parseSegments(key) }
  throw new SyntaxError(`${written} is not a request field${suggestionFor(written)}`)
}

function parseSegments(text: string): { first: number; last: number } {
  const [, first, last] = /^(0|[1-9]\d*)(?:_([1-9]\d*))?$/.exec(text) ?? []
  if (first === undefined || Number(first) >= Number(last))
    throw new SyntaxError(
      'http.path.segments accepts an index such as .0, an ascending range such as .0_2, or .len',
    )
  return { first: Number(first), last: Number(last ?? first) }
}

function suggestionFor(written: string): string {
  const key = written.slice(written.lastIndexOf('.') + 1)
  const name = nearest(written, [...plainSubjects.keys(), `http.headers.${key}`, `http.queries.${key}`])
  return name === undefined ? '' : `: did you mean ${name}?`
}
