// Formats a node's id (a UUID) and its configuration hash as Kong's tools expect them.
import { createHash } from 'node:crypto'

export function nodeIdOf(name: string): string {
  const hash = createHash('sha256').update(name).digest('hex')
  return [
    hash.slice(0, 8),
    hash.slice(8, 12),
    `8${hash.slice(13, 16)}`,
    `8${hash.slice(17, 20)}`,
    hash.slice(20, 32),
  ].join('-')
}

/**
 * Returns the equivalent of a data plane's `config_hash` in Kong's API, derived from the digest of its log
 * position. All zeros mean that it has no configuration.
 */
export function configHashOf(digest: string | null): string {
  return digest?.slice(0, 32) ?? '0'.repeat(32)
}
