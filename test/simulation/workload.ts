// The simulation's workload: writes through any node or directly to the datastore, and requests to the
// workers.

import { codeOf } from '../../src/base/errors.ts'
import type { Row } from '../../src/base/json.ts'
import type { Store, StoreTransaction, WriteResult } from '../../src/datastore/rows/store.ts'
import { api } from '../../src/kong08/entities/api.ts'
import { plugin } from '../../src/kong08/entities/plugin.ts'
import { keyauthCredential as credential } from '../../src/kong08/plugins/key-auth-credential.ts'
import { consumer } from '../../src/model/tables/consumer.ts'
import type { Table } from '../../src/model/tables/define.ts'
import { type SimulatedDataPlane, ticket } from './hybrid.ts'
import type { SimulatedNode } from './node.ts'
import type { Operation } from './plan.ts'
import { clientAddress, requestOf, type SimulatedRequest } from './request.ts'
import {
  addBulkRoutes,
  bulkKeys,
  populateBulk,
  populateRoutes,
  type RouteOperation,
  routePaths,
  routeWeights,
  routeWriteOf,
} from './routes.ts'
import { type Changes, rowsOf, type Tables } from './tables.ts'
import { populateTargets, type TargetOperation, targetPath, targetWeights, targetWriteOf } from './targets.ts'
import type { World } from './world.ts'

/** The relative frequency of each operation. */
export const operationWeights = {
  'create api': 3,
  'point api elsewhere': 6,
  'delete api': 2,
  'guard api': 3,
  'number requests': 3,
  'guard all apis': 1,
  'number all requests': 1,
  'lock out': 2,
  'let in': 2,
  'open api': 2,
  'create consumer': 3,
  'delete consumer': 1,
  'give key': 5,
  'change key': 5,
  'take key': 2,
  'write past all nodes': 3,
  'write much past all nodes': 1,
  'guard for a moment past all nodes': 2,
}
export type OperationKind = keyof typeof operationWeights | RouteOperation | TargetOperation

/** There are few paths and keys, so that writes and lookups collide. */
export const paths = ['/a0', '/a1', '/a2']
export const keys = ['k0', 'k1', 'k2', 'k3']
const usedBulkKeys = bulkKeys.slice(0, 300)
const usernames = ['u0', 'u1', 'u2']

/** An API that requires a key, and a key for it. */
export interface Guarded {
  readonly place: Row
  readonly key: string
  readonly question: SimulatedRequest
  /** A request to the same API, without a key. */
  readonly keyless: SimulatedRequest
  /** Moves the key to the other of two consumers. The next call moves it back. */
  handOn(): void
}

export class Workload {
  readonly #world: World
  #revision = 0
  #writes = 0
  #restsUntilMs = 0
  #isSilentUntilMs = 0

  constructor(world: World) {
    this.#world = world
    const authors = new Set<string>()
    world.datastore.watchers.add(({ actor }) => {
      if (!actor?.startsWith(actorPrefix)) return
      if (authors.has(actor)) world.oracle.fail('once', `${actor} is committed twice`)
      authors.add(actor)
    })
    world.server.sharedCommits.add((_, made, of) => {
      if (made > 1) world.marks.note('commit: shared')
      if (made > 0 && made < of) world.marks.note('commit: a write of its batch runs alone')
    })
  }

  /** Replaces all rows, so that there is something to serve from the beginning. */
  populate(): void {
    this.#world.datastore.commit('setup', (changes) => {
      for (const entity of changes.tables.keys())
        for (const row of changes.rows(entity)) changes.remove(entity, row)
      const made = () => ({ id: this.#world.datastore.uuid(), created_at: this.#world.datastore.now() })
      const [first] = paths.map((path) => changes.insert(api, apiRow(path, 0), made()))
      const [someone] = usernames
        .slice(0, 2)
        .map((username) => changes.insert(consumer, { username }, made()))
      changes.insert(credential, { consumer_id: someone?.id as string, key: keys[0] as string }, made())
      changes.insert(plugin, guard(first as Row), made())
      const { hasRoutes, hasTargets, isLarge } = this.#world.plan.settings
      if (hasRoutes) populateRoutes(changes, made, keys[0] as string)
      if (isLarge) populateBulk(changes, made)
      if (hasTargets) populateTargets(changes, made)
    })
  }

  run({ kind, draws, waits }: Operation): void {
    const { datastore, trace } = this.#world
    if (this.isResting) return
    if (this.#world.plan.settings.isLarge) this.#grow()
    if (kind === 'guard for a moment past all nodes') {
      this.#guardForAMoment(draws)
      return
    }
    if (kind.startsWith('write ')) {
      trace.say('psql', kind)
      // More rows than one page, and sometimes more than a node applies event by event.
      const much = draws[1] < 0.2 ? 90 : 30
      this.changeInDatastore(kind === 'write much past all nodes' ? much : 3, draws[0])
      return
    }
    const nodes = this.#world.nodes.filter((node) => node.serves())
    const node = nodes[Math.floor(draws[0] * nodes.length)]
    if (!node) return
    if (node.dataPlane) return void this.#issue(node, node.dataPlane)
    const write = this.#writeOf(kind, node.agent.store, datastore.head.tables, draws)
    if (!write) return
    trace.say(node.label, `is asked to ${kind}`)
    this.lookMeanwhile(writeMs)
    if (Object.hasOwn(targetWeights, kind)) this.#askForTargets()
    void this.#carryOut(node, kind, write, waits ? 10_000 : 0)
  }

  /** Changes an API's upstream through this node, and waits until all nodes have applied that. */
  async changeBy(node: SimulatedNode): Promise<void> {
    if (node.dataPlane) return this.#issue(node, node.dataPlane)
    const { datastore } = this.#world
    const kind = 'point api elsewhere'
    const write = this.#writeOf(kind, node.agent.store, datastore.head.tables, [0, 0, 0])
    if (write) await this.#carryOut(node, kind, write, 10_000)
  }

  /** Sends a node many writes at once. */
  crowd(node: SimulatedNode, [one, other]: readonly [number, number]): void {
    if (this.isResting) return
    for (const [i, kind] of crowdKinds.entries()) {
      const draws = [0, (one + 0.31 * i) % 1, (other + 0.43 * i) % 1] as const
      const write = this.#writeOf(kind, node.agent.store, this.#world.datastore.head.tables, draws)
      if (write) void this.#carryOut(node, kind, write, 10_000)
    }
    this.lookMeanwhile(2 * writeMs)
  }

  /** Sends a node of a large gateway the requests of many consumers. Each leaves three cache entries. */
  fillCaches(node: SimulatedNode): void {
    for (const [i, key] of usedBulkKeys.entries())
      this.#world.scheduler.after(i, () => this.#world.ask(node, i, requestOf('/r1', key)))
  }

  /** Pauses the writes for a while. */
  pauseWrites(forMs: number): void {
    this.#restsUntilMs = this.#world.scheduler.now + forMs
  }

  get isResting(): boolean {
    return this.#restsUntilMs > this.#world.scheduler.now
  }

  /** Pauses the requests too, so that a node can detect a change only by its own polling. */
  fallSilent(forMs: number): void {
    this.pauseWrites(forMs)
    this.#isSilentUntilMs = this.#world.scheduler.now + forMs
  }

  get isSilent(): boolean {
    return this.#isSilentUntilMs > this.#world.scheduler.now
  }

  /** Returns a random request. */
  question(): SimulatedRequest {
    const { requests } = this.#world.chance
    const path = this.#paths[Math.floor(requests.fraction() * this.#paths.length)] as string
    const key = requests.fraction() < 0.15 ? undefined : keys[Math.floor(requests.fraction() * keys.length)]
    const isOfBulk = this.#world.plan.settings.isLarge && requests.fraction() < 0.3
    return requestOf(path, isOfBulk ? pickOf(usedBulkKeys, requests.fraction()) : key)
  }

  /** Returns every possible request. */
  everything(): SimulatedRequest[] {
    return this.#paths.flatMap((path) => [undefined, ...keys].map((key) => requestOf(path, key)))
  }

  get #paths(): readonly string[] {
    const { hasRoutes, hasTargets } = this.#world.plan.settings
    return [...paths, ...(hasRoutes ? routePaths : []), ...(hasTargets ? [targetPath] : [])]
  }

  /** Nodes compute limits from their numbers of rows, so a large gateway must pass through many sizes. */
  #grow(): void {
    const { datastore } = this.#world
    const made = () => ({ id: datastore.uuid(), created_at: datastore.now() })
    datastore.commit(null, (changes) => addBulkRoutes(changes, made, [`g${++this.#revision}`]))
  }

  /** Like a client, retries after an error that reports that nothing was written. */
  async #issue(node: SimulatedNode, dataPlane: SimulatedDataPlane): Promise<void> {
    const { trace, oracle, marks } = this.#world
    const serial = String(++this.#revision)
    trace.say(node.label, 'is asked for a ticket', { serial })
    for (let attempt = 0; attempt < 2; attempt++) {
      try {
        await dataPlane.writerOf(node.agent).insert(ticket.name, { serial })
        marks.note('ticket: issued')
        return oracle.issued(node, serial)
      } catch (error) {
        const code = codeOf(error) ?? String(error)
        trace.say(node.label, 'fails to issue a ticket', { serial, code })
        marks.note(`ticket: ${code}`)
        if (!this.#world.isDisturbed(node.host)) oracle.refused(code)
        if (code !== 'datastore-away' || this.isResting) return
        await node.process.clock.sleep(retryMs)
      }
    }
  }

  async #carryOut(
    node: SimulatedNode,
    kind: OperationKind,
    write: () => Promise<WriteResult>,
    waitMs: number,
  ): Promise<void> {
    const { trace, oracle, marks } = this.#world
    try {
      const outcome = await node.write(write, waitMs)
      if (!outcome) return
      const [written, delivered] = outcome
      const { applied, of, lagging } = delivered
      trace.say(node.label, `answers ${kind}`, {
        position: written.stamp.position,
        applied: `${applied}/${of}`,
        ...(lagging.length > 0 && { lagging }),
      })
      oracle.answered(node, written, delivered, waitMs)
      this.#look()
    } catch (error) {
      const code = codeOf(error)
      if (code === undefined)
        return void oracle.fail('health', `a write failed in a way of its own: ${error}`)
      trace.say(node.label, `fails to ${kind}`, { code })
      marks.note(`write: ${code}`)
      oracle.refused(code)
    }
  }

  /**
   * Sends random requests to random nodes while a change propagates, so that the change overtakes their
   * reads.
   */
  lookMeanwhile(forMs: number): void {
    const { scheduler, chance } = this.#world
    for (let i = 0; i < 4; i++) {
      scheduler.after(forMs * chance.requests.fraction(), () => {
        const node = this.#world.running(chance.requests.fraction())
        if (node?.serves()) this.#world.ask(node, i, this.question())
      })
    }
  }

  /** Traffic while a target is added or removed, and after that. */
  #askForTargets(): void {
    const { scheduler, chance } = this.#world
    for (let i = 0; i < 40; i++) {
      scheduler.after(3 * writeMs * chance.requests.fraction(), () => {
        const node = this.#world.running(chance.requests.fraction())
        if (node?.serves()) this.#world.ask(node, i, requestOf(targetPath, undefined))
      })
    }
  }

  /** Right after a write has returned, sends every node all requests that it might affect. */
  #look(): void {
    for (const node of this.#world.nodes) {
      if (!node.serves()) continue
      for (let worker = 0; worker < node.workers.length; worker++) {
        this.#world.ask(node, worker, this.question())
      }
    }
  }

  #writeOf(
    kind: OperationKind,
    store: Store,
    tables: Tables,
    [, one, other]: Operation['draws'],
  ): (() => Promise<WriteResult>) | undefined {
    const any = (entity: Table): Row | undefined => {
      const rows = rowsOf(tables, entity.name)
      return rows[Math.floor(one * rows.length)]
    }
    const commit = async (work: (rows: StoreTransaction) => Promise<unknown>) => {
      const actor = `${actorPrefix}${++this.#writes}`
      const written = await store.write(actor, work, { isOneRow: true })
      const author = this.#world.datastore.state(written.stamp.digest)?.actor
      if (written.rows.length > 0 && author !== actor)
        this.#world.oracle.fail('once', `${actor} got the position of ${author}`)
      return written
    }
    const revise = (row: Row | undefined, entity: Table, change: Row) =>
      row &&
      (() =>
        commit((rows) =>
          rows.update(entity, { id: row.id as string }, (current) => ({ ...current, ...change })),
        ))
    const remove = (row: Row | undefined, entity: Table) =>
      row && (() => commit((rows) => rows.remove(entity, { id: row.id as string })))
    const insert = (entity: Table, row: Row) => () => commit((rows) => rows.insert(entity, row))
    const path = paths[Math.floor(other * paths.length)] as string
    const key = keys[Math.floor(other * keys.length)] as string
    if (Object.hasOwn(routeWeights, kind)) {
      const draws = { one, other, key, revision: ++this.#revision }
      const write = routeWriteOf(kind as RouteOperation, tables, draws)
      return write && (() => commit(write))
    }
    if (Object.hasOwn(targetWeights, kind)) {
      const write = targetWriteOf(kind as TargetOperation, tables, one)
      return write && (() => commit(write))
    }
    const [owner, place] = [any(consumer), any(api)]
    switch (kind) {
      case 'create api':
        return insert(api, apiRow(path, ++this.#revision))
      case 'point api elsewhere':
        return revise(place, api, upstream(++this.#revision))
      case 'delete api':
        return remove(place, api)
      case 'guard api':
        return place && insert(plugin, guard(place))
      case 'number requests':
        return place && insert(plugin, numbering(place))
      case 'guard all apis':
        return insert(plugin, { ...guard({}), api_id: null })
      case 'number all requests':
        return insert(plugin, { ...numbering({}), api_id: null })
      case 'lock out':
        return owner && insert(plugin, restricting(owner, null, nobodysAddress))
      case 'let in':
        return owner && place && insert(plugin, restricting(owner, place, clientAddress))
      case 'open api':
        return remove(any(plugin), plugin)
      case 'create consumer':
        return insert(consumer, { username: usernames[Math.floor(other * usernames.length)] as string })
      case 'delete consumer':
        return remove(owner, consumer)
      case 'give key':
        return owner && insert(credential, { consumer_id: owner.id as string, key })
      case 'change key':
        return revise(any(credential), credential, { key })
      case 'take key':
        return remove(any(credential), credential)
      default:
        return undefined
    }
  }

  /**
   * Writes directly to the datastore while requests run: an API gets key-auth and a key moves to another
   * consumer, and then both are deleted at once. A node that combines a read from before that with a read
   * from after it sees a state that never existed.
   */
  #guardForAMoment([one, other, pause]: Operation['draws']): void {
    const { datastore, scheduler, chance } = this.#world
    const guarded = this.guard(one, other)
    if (!guarded) return
    const { place, key, handOn } = guarded
    for (let i = 0; i < 10; i++) {
      scheduler.after(momentMs * (0.2 + chance.requests.fraction()), () => {
        const node = this.#world.running(chance.requests.fraction())
        if (node?.serves()) this.#world.ask(node, i, guarded.question)
      })
    }
    const againMs = momentMs * (0.3 + 0.4 * pause)
    for (const i of [0, 1]) scheduler.after(againMs + 2 * i, handOn)
    scheduler.after(momentMs * (0.7 + 0.4 * pause), () =>
      datastore.commit(null, (changes) => {
        // Sometimes the plugin stays, so that it matters which nodes still have the key cached.
        if (pause < 0.6) for (const row of authPluginsOf(place, changes)) changes.remove('plugins', row)
        for (const row of changes.rows('keyauth_credentials', { key }))
          changes.remove('keyauth_credentials', row)
      }),
    )
  }

  /**
   * Writes directly to the datastore: an API gets key-auth, and a consumer gets a key. Returns undefined if
   * there is no API, or no second consumer to move the key to.
   */
  guard(one: number, other: number): Guarded | undefined {
    const { datastore, trace } = this.#world
    const tables = datastore.head.tables
    const [place, owners] = [pickOf(rowsOf(tables, 'apis'), one), rowsOf(tables, 'consumers')]
    const [owner, next] = owners
    if (!place || !owner || !next) return undefined
    trace.say('psql', 'guards an api for a moment')
    const key = keys[Math.floor(other * keys.length)] as string
    const made = () => ({ id: datastore.uuid(), created_at: datastore.now() })
    datastore.commit(null, (changes) => {
      for (const row of changes.rows('keyauth_credentials', { key }))
        changes.remove('keyauth_credentials', row)
      if (!changes.rows('apis').some(({ id }) => id === place.id)) return
      if (authPluginsOf(place, changes).length === 0) changes.insert(plugin, guard(place), made())
      changes.insert(credential, { consumer_id: owner.id as string, key }, made())
    })
    const handOn = () =>
      datastore.commit(null, (changes) => {
        const [held] = changes.rows('keyauth_credentials', { key })
        const to = held?.consumer_id === owner.id ? next : owner
        const isThere = changes.rows('consumers').some(({ id }) => id === to.id)
        if (held && isThere) changes.update(credential, held, { ...held, consumer_id: to.id as string })
      })
    const path = String(place.request_path)
    const [question, keyless] = [requestOf(path, key), requestOf(path, undefined)]
    return { place, key, question, keyless, handOn: () => void handOn() }
  }

  /**
   * Changes several rows in one transaction, directly in the datastore. Nodes detect that only through the
   * datastore.
   */
  changeInDatastore(rows: number, draw = 0): void {
    const { datastore } = this.#world
    datastore.commit(null, (changes) => {
      for (let i = 0; i < rows; i++) {
        const apis = changes.rows('apis')
        const old = apis[Math.floor(draw * 7 + i) % apis.length]
        if (old) changes.update(api, old, { ...old, ...upstream(++this.#revision) })
      }
    })
  }
}

/** The approximate duration of a write. */
const writeMs = 25
/** A data plane whose link was reset has a new one by then. */
const retryMs = 200
/** Each write has an author of its own, by which it is found in the log. */
const actorPrefix = 'write '
/** Some of them take the same name or change the same row, and are rejected within their batch. */
const crowdKinds = [
  'point api elsewhere',
  'create consumer',
  'give key',
  'point api elsewhere',
  'change key',
  'create consumer',
  'give key',
  'take key',
] as const
/**
 * Long enough for a node to be notified of one change, and to read something before the next notification.
 */
const momentMs = 30

function authPluginsOf({ id }: Row, changes: Changes): Row[] {
  return changes.rows('plugins', { api_id: id as string, name: 'key-auth' })
}

function pickOf<T>(list: readonly T[], draw: number): T | undefined {
  return list[Math.floor(draw * list.length)]
}
const nobodysAddress = '10.8.8.8'

function upstream(revision: number): Row {
  return { upstream_url: `http://r${revision}.example` }
}

function apiRow(path: string, revision: number): Row {
  return { name: path.slice(1), request_path: path, ...upstream(revision) }
}

function numbering({ id }: Row): Row {
  const config = { header_name: 'X-Number', generator: 'uuid#counter', echo_downstream: false }
  return { name: 'correlation-id', api_id: id as string, config }
}

/** Admits a consumer from only one address, at one API or at all APIs. */
function restricting({ id }: Row, api: Row | null, address: string): Row {
  const api_id = (api?.id ?? null) as string | null
  return { name: 'ip-restriction', api_id, consumer_id: id as string, config: { whitelist: [address] } }
}

function guard({ id }: Row): Row {
  return {
    name: 'key-auth',
    api_id: id as string,
    config: { key_names: ['apikey'], hide_credentials: false },
  }
}
