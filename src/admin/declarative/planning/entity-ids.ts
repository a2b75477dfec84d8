// Derives ids for entities that have a name but no id in the file. As in Kong
// (kong/db/schema/others/declarative_config.lua), they are version 5 UUIDs (RFC 9562), so the same file gives
// the same ids on every gateway.
import { hash } from 'node:crypto'

/**
 * If an entry's `_ignore` list (which Kong skips) contains this string, its `id` is only a proposal: a stored
 * row with the entry's name keeps its own id.
 */
export const keepExistingId = 'keep-existing-id'

const rootNamespace = Buffer.from('fd02801f09574a15a55ac8d9606f30b5', 'hex')

/** Caches the UUID namespace of each entity. */
const namespaces = new Map<string, Buffer>()

/** @param key  a value that is unique among the entity's rows, such as the name of a service */
export function deriveId(entity: string, key: string): string {
  const namespace = namespaces.get(entity) ?? uuid5(rootNamespace, entity)
  namespaces.set(entity, namespace)
  const hex = uuid5(namespace, key).toString('hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`
}

function uuid5(namespace: Buffer, name: string): Buffer {
  const id = hash('sha1', Buffer.concat([namespace, Buffer.from(name)]), 'buffer').subarray(0, 16)
  id[6] = ((id[6] as number) & 0x0f) | 0x50
  id[8] = ((id[8] as number) & 0x3f) | 0x80
  return id
}
