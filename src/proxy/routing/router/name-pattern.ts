// Values of `hosts` and `snis`: a name, `*.name` with any labels in front, or `name.*` with any labels after
// it.
import { normalizeHostName } from '../../../base/net/host-name.ts'
import { splitHost } from './request-attributes.ts'

export interface NamePattern {
  readonly kind: 'exact' | 'ending' | 'beginning'
  /** The name without the `*`, but with the adjacent dot, as in `.a.test`. */
  readonly text: string
  readonly port: number | undefined
}

/**
 * DNS names are shorter than this (RFC 1035, 2.3.4). It bounds the look-ups for a `Host` with thousands of
 * dots.
 */
export const nameCharsMax = 255

export function parseNamePattern(value: string): NamePattern {
  const { name: written, port } = splitHost(value)
  const name = normalizeHostName(written)
  if (name.startsWith('*')) return { kind: 'ending', text: name.slice(1), port }
  if (name.endsWith('*')) return { kind: 'beginning', text: name.slice(0, -1), port }
  return { kind: 'exact', text: name, port }
}

export function isNameMatch({ kind, text }: NamePattern, name: string): boolean {
  if (kind === 'exact') return name === text
  return kind === 'ending' ? name.endsWith(text) : name.startsWith(text)
}
