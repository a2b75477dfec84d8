// The forms in which Kong's tools expect the id of a node, a UUID, and the hash of its configuration.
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
 * Returns what stands for the hash of a data plane's configuration in Kong's API, from the digest of its
 * position. Zeros mean none.
 */
export function configHashOf(digest: string | null): string {
  return digest?.slice(0, 32) ?? '0'.repeat(32)
}
