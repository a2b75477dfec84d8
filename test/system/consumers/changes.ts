// Callers, and the writes that revoke or grant their access. No caller changes twice, so each status shows
// whether a node has the change.
import type { JsonObject } from '../../../src/base/json.ts'
import { idIn } from '../../support/datastore/numbered-rows.ts'
import { loadShare } from '../memory/limited-node.ts'
import type { Population } from './crowded-cluster.ts'

export interface Change {
  readonly callers: readonly number[]
  /** The statuses that these callers get. */
  readonly before: number
  readonly after: number
  readonly request: readonly [method: string, path: string, body?: JsonObject]
}

export const consumers = 20_000

/** With these tags, the cache of a worker holds about a tenth of the consumers. */
const padding = `jsonb_build_array(repeat('x', 5000))`

type Kind = (consumer: string, key: string) => Omit<Change, 'callers'>

const revoking = { before: 200, after: 401 }
const excluding = { before: 200, after: 403 }

/** A consumer's number modulo 7 selects its kind of credential, here and in `population`. */
const singleKinds: readonly Kind[] = [
  (path, key) => ({ ...revoking, request: ['DELETE', `${path}/key-auth/${key}`] }),
  (path) => ({ ...revoking, request: ['DELETE', path] }),
  (path, key) => ({ ...revoking, request: ['PATCH', `${path}/key-auth/${key}`, { key: `new-${key}` }] }),
  (path) => ({ ...excluding, request: ['DELETE', `${path}/acls/customers`] }),
  (path) => ({ ...excluding, request: ['DELETE', `${path}/consumer_groups/members`] }),
  (path) => ({ before: 403, after: 200, request: ['POST', `${path}/acls`, { group: 'customers' }] }),
  (path, key) => ({ before: 401, after: 200, request: ['POST', `${path}/key-auth`, { key }] }),
]

const singles = Math.ceil(1000 * loadShare) * singleKinds.length
const isSingle = (...kinds: readonly number[]) => `(i <= ${singles} and i % 7 in (${kinds}))`

/**
 * Bulk changes, each in one transaction. Even ones prune tagged keys, and odd ones delete a consumer group.
 * Workers receive changes with more than 1,000 events ahead of time.
 */
const bulkSizes = [100, 100, 1200, 1200, 100, 100, 100, 100, 100, 100, 100, 100]

const bulks = bulkSizes.map((size, n) => {
  const from = bulkSizes.slice(0, n).reduce((sum, before) => sum + before, singles + 1)
  return { name: `bulk-${n}`, from, size, isGroup: n % 2 === 1 }
})
const groupBulks = bulks.filter(({ isGroup }) => isGroup)
const keyBulks = bulks.filter(({ isGroup }) => !isGroup)

/** Returns an expression for the name of the bulk that consumer `i` is in, or null. */
function bulkAmong(some: typeof bulks): string {
  const cases = some.map(
    ({ name, from, size }) => `when i between ${from} and ${from + size - 1} then '${name}'`,
  )
  return `(case ${cases.join(' ')} end)`
}

const groups = ['members', ...groupBulks.map(({ name }) => name)]
const consumer = idIn('consumers')
const isMember = `(${isSingle(4)} or ${bulkAmong(groupBulks)} is not null)`

export const population: Population = {
  file: {
    routes: [{ name: 'all', paths: ['/'] }],
    consumer_groups: groups.map((name) => ({ name })),
    plugins: [
      { name: 'key-auth' },
      { name: 'acl', config: { allow: ['customers', ...groups], include_consumer_groups: true } },
      { name: 'request-termination', config: { status_code: 200 } },
    ],
  },
  consumers,
  tables: [
    ['consumers', { username: `'caller-' || i`, tags: padding }],
    [
      'keyauth_credentials',
      { consumer, key: `'key-' || i`, tags: `jsonb_build_array(coalesce(${bulkAmong(keyBulks)}, 'kept'))` },
      `not ${isSingle(6)}`,
    ],
    ['acls', { consumer, group: `'customers'` }, `not ${isMember} and not ${isSingle(5)}`],
    [
      'consumer_group_consumers',
      {
        consumer,
        consumer_group: `(select id from gateway_consumer_groups where name = coalesce(${bulkAmong(groupBulks)}, 'members'))`,
      },
      isMember,
    ],
  ],
}

export function keyOf(caller: number): string {
  return `key-${caller}`
}

export const singleChanges: readonly Change[] = Array.from({ length: singles }, (_, i) => {
  const caller = i + 1
  const kind = singleKinds[caller % singleKinds.length] as Kind
  return { callers: [caller], ...kind(`/consumers/caller-${caller}`, keyOf(caller)) }
})

/** An empty file would be rejected. */
function fileFor(name: string): JsonObject {
  return {
    name: 'kong.json',
    text: JSON.stringify({ _format_version: '3.0', consumers: [{ username: name }] }),
  }
}

export const bulkChanges: readonly Change[] = bulks.map(({ name, from, size, isGroup }) => ({
  callers: Array.from({ length: size }, (_, i) => from + i),
  ...(isGroup ? excluding : revoking),
  request: isGroup
    ? ['DELETE', `/consumer_groups/${name}`]
    : ['POST', '/config/apply', { files: [fileFor(name)], tags: [name], timeout_ms: 2000 }],
}))
