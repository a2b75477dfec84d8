// The interfaces of the datastore on a data plane. Each method is a call to the control plane.
import type { Row } from '../base/json.ts'
import type { Keyring } from '../base/keyring.ts'
import { recordIfSealed } from '../base/sealed-row.ts'
import type { Position, Stamped } from '../base/stamp.ts'
import type { OwnRegistry } from '../cluster/membership/registry.ts'
import { DatastoreAway } from '../datastore/postgres/errors.ts'
import type { NeededMigrations } from '../datastore/postgres/inspection.ts'
import { moduleOf, requireVersion } from '../datastore/postgres/migrate.ts'
import type { Notes } from '../datastore/postgres/notes.ts'
import type { RowWriter } from '../datastore/rows/row-writer.ts'
import type { Relation, Store } from '../datastore/rows/store.ts'
import type { SuspectRows } from '../datastore/rows/suspect-rows.ts'
import { extendsChain } from '../event-log/digest.ts'
import type { CheckableLog, EventLog } from '../event-log/event-log.ts'
import type { EventPages } from '../event-log/event-pages.ts'
import type { PrunableLog } from '../event-log/log-pruner.ts'
import type { CountAll } from '../limits/counters/counter-queue.ts'
import type { Table } from '../model/tables/define.ts'
import type { NodeMarker } from '../plugins/kit/limits/batch.ts'
import type { Arguments } from './calls.ts'
import { decodeResult, encodeRequest } from './count-call.ts'
import type { RemoteCalls } from './remote-calls.ts'
import type { RemoteSponsoring } from './sponsoring.ts'
import type { Uplink } from './uplink.ts'

type Calls = Pick<RemoteCalls, 'call'>

export function remoteLog(calls: Calls): EventLog & PrunableLog & CheckableLog {
  return {
    head: () => calls.call('log.head', []),
    // The control plane's in-memory log saves a Postgres read, and also works while Postgres is unreachable.
    async read({ position, digest }, eventsMax) {
      const applied = { position, digest }
      const { events } = await calls.call('log.fetch', [applied])
      // Only Postgres can confirm where the log ends.
      if (events.length > 0 && extendsChain(applied, events)) return { kind: 'events', events, more: true }
      return calls.call('log.read', [applied, Number.isFinite(eventsMax) ? (eventsMax as number) : null])
    },
    hasBoth: (one, other) => calls.call('log.has-both', [one, other]),
    requestCheck: (table) => calls.call('log.request-check', [table]),
    // The nodes with Postgres prune.
    prune: async () => 0,
  }
}

export function remoteEventPages(calls: Calls): Pick<EventPages, 'read'> {
  return { read: (request) => calls.call('log.search', [request]) }
}

/**
 * The store of a data plane supports the reads that its catalog needs. Lists, counts and writes are only for
 * the Admin API, and are rejected.
 * @param keyring  records the rows that the control plane could not decrypt
 */
export function remoteStore(calls: Calls, keyring: Keyring): Store {
  const noteUndecryptable = (table: string, rows: readonly Row[]) => {
    for (const row of rows) recordIfSealed(keyring, table, row)
    return rows
  }
  const unsupported = () => Promise.reject(new TypeError('a data plane has no store for the Admin API'))
  return {
    async find({ name }, { prefix }, keys, source, relations = []) {
      const wanted = flatten(relations)
      const tables = [...new Set(wanted.map(({ entity }) => entity.name))]
      const args = [name, prefix, keys, source, tables] as Arguments<'store.find'>
      const { value, stamp, related } = await calls.call('store.find', args)
      const known = related.flatMap(({ prefix, key, rows }) => {
        const relation = wanted.find(({ lookup }) => lookup.prefix === prefix)
        return relation
          ? [
              {
                entity: relation.entity,
                lookup: relation.lookup,
                key,
                rows: noteUndecryptable(relation.entity.name, rows),
              },
            ]
          : []
      })
      return { value: noteUndecryptable(name, value), stamp, related: known }
    },
    async scan(entities, take) {
      const byName = new Map(entities.map((entity) => [entity.name, entity]))
      const scanned: unknown = await calls.call('store.scan', [[...byName.keys()]], (record) => {
        const [name, rows] = record as [string, Row[]]
        take(byName.get(name) as Table, noteUndecryptable(name, rows))
      })
      return scanned as Stamped<number>
    },
    async page({ name }, page) {
      const found = await calls.call('store.page', [name, page] as Arguments<'store.page'>)
      return { ...found, value: noteUndecryptable(name, found.value) }
    },
    distinct: ({ name }, column) => calls.call('store.distinct', [name, column]),
    read: ({ name }, where) => calls.call('rows.read', [name, where]),
    list: unsupported,
    listById: unsupported,
    count: unsupported,
    countUpTo: unsupported,
    write: unsupported,
  }
}

/** @param ownName  returns the name in the working directory */
export function remoteRegistry(calls: Calls, ownName: () => Promise<string>): OwnRegistry {
  return {
    requireWritable: () => calls.call('node.require-writable', []),
    register: (node, replaced) => calls.call('node.register', [node, replaced ?? null]),
    restore: (node, life) => calls.call('node.restore', [node, life]),
    async heartbeat(name, life, applied) {
      const { cluster: id, ...result } = await calls.call('node.heartbeat', [name, life, applied])
      return { ...result, credentials: id === null ? null : { id, secret: '' } }
    },
    announce: (...args) => calls.call('node.announce', args),
    leave: (name, life, status) => calls.call('node.leave', [name, life, status]),
    forceLeave: (name) => calls.call('node.force-leave', [name]),
    rows: async () => calls.call('node.row', [await ownName()]),
  }
}

/**
 * The control plane writes each row and delivers it to all nodes.
 * @param reach  resolves once this node has applied a position, or has given up. It must not reject, since
 *   the write is committed.
 */
export function remoteWriter(calls: Calls, reach: (position: Position) => Promise<void>): RowWriter {
  const applied = async <T>(written: Promise<{ value: T; position: Position | undefined }>) => {
    const { value, position } = await written
    if (position !== undefined) await reach(position)
    return value
  }
  return {
    read: (entity, where) => calls.call('rows.read', [entity, where]),
    insert: (entity, values) => applied(calls.call('rows.insert', [entity, values])),
    async update(entity, where, values, options) {
      const written = calls.call('rows.update', [entity, where, values, options?.waits ?? false])
      return options?.waits ? applied(written) : (await written).value
    },
    exchange: (from, where, to, values) => applied(calls.call('rows.exchange', [from, where, to, values])),
    remove: (entity, where) => applied(calls.call('rows.remove', [entity, where])),
  }
}

export function remoteSponsor(
  calls: Calls,
  uplink: Pick<Uplink, 'relink' | 'isStuckBefore'>,
): RemoteSponsoring {
  return {
    offer: (terms) => calls.call('sponsor.offer', [terms]),
    page: ({ name }, page) => calls.call('sponsor.page', [name, page] as Arguments<'sponsor.page'>),
    accept: (...args) => calls.call('sponsor.accept', args),
    eventsAfter: ({ position, digest }) => calls.call('log.fetch', [{ position, digest }]),
    tryAnother: () => uplink.relink(),
    seekAhead(isStuckBefore) {
      uplink.isStuckBefore = isStuckBefore
    },
  }
}

export function remoteSuspects(calls: Calls): SuspectRows {
  return {
    async readAll(tables) {
      const requested = tables.map(({ table, suspects }) => [table.name, suspects])
      return new Map(await calls.call('store.suspects', [requested] as Arguments<'store.suspects'>))
    },
    readOne: (table, id) => calls.call('store.suspect', [table, id]),
  }
}

export function remoteNotes(calls: Calls): Notes {
  return {
    read: () => calls.call('notes.read', []),
    noteOtherCluster: () => calls.call('notes.other-cluster', []),
    // The control planes do that.
    forgetOtherCluster: async () => {},
  }
}

/**
 * The first request of each call carries the last marker, which shows the control plane up to which point
 * Postgres must have the counts.
 */
export function remoteCounters(calls: Calls): CountAll {
  let marker: NodeMarker = { name: '', epoch: 0, number: 0 }
  return async (requests) => {
    const sent = requests.map((request, i) => encodeRequest(i === 0 ? { ...request, marker } : request))
    const results = (await calls.call('count', [sent])).map(decodeResult)
    marker = results[0]?.marker ?? marker
    return results
  }
}

/**
 * A control plane has run all migrations that it has, and offers only their tables.
 * @throws {DatastoreAway} if it lacks one of `needed`
 * @throws {DatastoreTooNew}
 */
export async function requireRemoteSchema(
  calls: Calls,
  needed: NeededMigrations,
  onLacking?: () => void,
): Promise<void> {
  const { migrations, requirements } = await calls.call('schema', [])
  requireVersion(requirements)
  for (const [table, names] of needed) {
    const missing = names.find((name) => !migrations[table]?.includes(name))
    if (missing === undefined) continue
    onLacking?.()
    const hint = "upgrade the control planes first, and install the data planes' custom plugins on them"
    throw new DatastoreAway(
      undefined,
      `the control plane is missing the migration ${missing} of ${moduleOf(table)}`,
      hint,
    )
  }
}

function flatten(relations: readonly Relation[]): Relation[] {
  return relations.flatMap((relation) => [relation, ...flatten(relation.next)])
}
