// Random programs (sequences of writes, lookups and injected faults) for model-based tests of the catalog.
// They run against the real agent (main thread), its links and two workers. They use few keys and rows, so
// that events, cache fills and lookups collide.

import { expect } from 'chai'
import fc from 'fast-check'
import { systemClock } from '../../../src/base/clock.ts'
import { codeOf, TroopError } from '../../../src/base/errors.ts'
import { type Logger, silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { LocalCopy } from '../../../src/catalog/local-copy/local-copy.ts'
import { WorkerCatalog } from '../../../src/catalog/worker-catalog.ts'
import { AgentLink, type CatalogMessage, type LinkEnd, openLink } from '../../../src/catalog/worker-link.ts'
import type { Lookup, Table } from '../../../src/model/tables/define.ts'
import type { ConsistencyReport } from '../../../src/reports/node-reports.ts'
import { RecordingProjection } from '../../support/catalog/projection.ts'
import { noKeys } from '../../support/permissive-options.ts'
import { logOf, SteppedCopy } from './stepped-copy.ts'
import {
  byKey,
  byRoute,
  create,
  credential,
  Datastore,
  makeWorld,
  plugin,
  remove,
  route,
  rowOf,
  settle,
  uuid,
  type World,
  type Write,
} from './world.ts'

// Few keys and few rows, so that events, fills and lookups meet on the same ones.
const ids = fc.integer({ min: 1, max: 5 })
const key = fc.integer({ min: 1, max: 3 })

const write = fc.record({
  what: fc.constantFrom('route' as const, 'plugin' as const, 'credential' as const, 'delete' as const),
  id: ids,
  key,
})
/** Generates any step of a program. */
export const step = fc.oneof(
  often(5, { do: fc.constant('write' as const), writes: fc.array(write, { minLength: 1, maxLength: 3 }) }),
  often(5, { do: fc.constant('apply' as const), count: fc.integer({ min: 1, max: 3 }) }),
  often(3, { do: fc.constant('prepare' as const) }),
  often(8, { do: fc.constant('look' as const), worker: fc.nat(1), many: fc.boolean(), key }),
  often(8, { do: fc.constant('answer' as const), nth: fc.nat(5), age: fc.nat(2) }),
  often(1, { do: fc.constant('refuse' as const), nth: fc.nat(5), away: fc.boolean() }),
  often(1, { do: fc.constant('purge' as const) }),
  often(1, { do: fc.constant('forget' as const), key }),
  often(1, { do: fc.constant('rewind' as const), back: fc.integer({ min: 1, max: 4 }) }),
  often(6, { do: fc.constant('settle' as const), ticks: fc.integer({ min: 1, max: 12 }) }),
  often(1, { do: fc.constant('audit' as const) }),
)

/** Steps for a node whose workers read its local copy. */
export const copyStep = fc.oneof(
  { weight: 40, arbitrary: step },
  often(10, { do: fc.constant('look' as const), worker: fc.nat(1), many: fc.boolean(), key }),
  often(4, { do: fc.constant('commit' as const) }),
  often(12, {
    do: fc.constant('reply' as const),
    from: fc.constantFrom('before', 'before', 'now', 'any', 'damaged'),
    nth: fc.nat(20),
  }),
  often(3, { do: fc.constant('catch up' as const) }),
  often(1, { do: fc.constant('revoke all' as const) }),
  often(1, { do: fc.constant('join' as const) }),
  often(1, { do: fc.constant('replace' as const), worker: fc.nat(1) }),
)

/** Steps that do not remove a corruption that was injected before them. */
export const nonClearingStep = step.filter(({ do: what }) => !['refuse', 'purge', 'rewind'].includes(what))

export type Step = typeof copyStep extends fc.Arbitrary<infer S> ? S : never

function often<T>(weight: number, shape: { [K in keyof T]: fc.Arbitrary<T[K]> }) {
  return { weight, arbitrary: fc.record(shape) as fc.Arbitrary<T> }
}

export interface Target {
  readonly entity: Table
  readonly lookup: Lookup
  readonly values: readonly (string | null)[]
}

const targetOf = (many: boolean, n: number): Target =>
  many
    ? { entity: plugin, lookup: byRoute, values: [uuid(n), null] }
    : { entity: credential, lookup: byKey, values: [`k${n}`] }

/** All lookups that a program can make. */
export const allTargets = [1, 2, 3].flatMap((n) => [targetOf(true, n), targetOf(false, n)])

interface RunningWorker {
  readonly worker: WorkerCatalog
  readonly link: AgentLink
  /** The agent's end of the link. */
  readonly end: LinkEnd
  /** The projection of each table. */
  readonly projections: Readonly<Record<string, RecordingProjection>>
}

/** Every thread has all routes, and all plugins without a consumer. */
export const projected: readonly Table[] = [route, { ...plugin, whole: { unset: 'consumer_id' } }]

/** Runs one program against the real agent, links and two workers, checking every lookup as it resolves. */
export class Run {
  readonly world: World
  readonly disk = new SteppedCopy()
  readonly #copy: LocalCopy | undefined
  readonly #cacheBytes: number[] = []
  readonly workers: RunningWorker[] = []
  readonly faults: string[] = []
  /** The errors that the agent has logged. */
  readonly errors: string[] = []
  readonly lookups: Promise<void>[] = []
  /** The results of the consistency checks. Undefined if a check could not read the datastore. */
  readonly audits: Promise<ConsistencyReport | undefined>[] = []
  #preparing = Promise.resolve()
  #histories = 0
  #revision = 0
  readonly #everywhere: boolean

  /** @param everywhere  whether there are plugins for all routes, whose events change every list */
  constructor({ filtered = false, everywhere = true, copied = false } = {}) {
    this.#everywhere = everywhere
    const logger: Logger = {
      ...silentLogger,
      scope: () => logger,
      error: (sentence, fields) => void this.errors.push(`${sentence} ${JSON.stringify(fields)}`),
    }
    // A consistency check pauses between batches. Here the simulation advances by steps, not by time.
    const clock = { ...systemClock, sleep: settle }
    const datastore = new Datastore()
    if (copied)
      datastore.commit(...[1, 2, 3].map((key) => this.#writeOf({ what: 'credential', id: key, key })))
    const services = { clock, logger, random: systemRandom, keyring: noKeys(), ...logOf(datastore) }
    this.#copy = copied ? new LocalCopy({ storage: this.disk, smallRowsMax: 0, ...services }) : undefined
    const filterKeysMax = filtered ? 100 : 0
    this.world = makeWorld({ logger, clock, filterKeysMax, projected, datastore, copy: this.#copy })
  }

  async start({ evicting = true } = {}) {
    await this.world.follower.load('start')
    // The second worker evicts entries without notifying the agent. With a local copy, it always misses.
    this.#cacheBytes.push(1_000_000, evicting ? 6_000 : 1_000_000)
    if (this.#copy) this.#cacheBytes[1] = 100
    for (const n of [0, 1]) await this.#startWorker(n)
    if (this.#copy) await this.#catchUp()
    this.world.datastore.answers = undefined
  }

  async #startWorker(index: number): Promise<void> {
    const ends = openLink()
    const link = new AgentLink({
      end: ends.agent,
      catalog: this.world.catalog,
      logger: silentLogger,
      onLost: (reason) => this.faults.push(reason),
    })
    const projections = Object.fromEntries(projected.map(({ name }) => [name, new RecordingProjection()]))
    const maxBytes = this.#cacheBytes[index] as number
    const worker = new WorkerCatalog({ end: ends.worker, projections, clock: systemClock, maxBytes })
    await worker.ready
    this.workers[index] = { worker, link, end: ends.agent, projections }
  }

  /** Lets the copy finish its commits and its fill. */
  async #catchUp(): Promise<void> {
    const { datastore } = this.world
    this.disk.resume()
    for (let n = 0; n < 8; n++) {
      for (const question of datastore.questions.splice(0)) await question.answer()
      await settle()
    }
    this.disk.isAutomatic = false
  }

  async step(step: Step) {
    const { datastore, follower, catalog } = this.world
    switch (step.do) {
      case 'write':
        return void datastore.commit(...step.writes.map((one) => this.#writeOf(one)))
      case 'apply':
        return follower.apply(step.count)
      case 'prepare':
        // The follower waits for it, but pushes and loads may come meanwhile.
        this.#preparing = this.#preparing.then(() =>
          catalog.prepare(datastore.transaction(follower.applied.position + 1), 1),
        )
        return void this.lookups.push(this.#preparing)
      case 'look':
        return this.#look(step.worker, targetOf(step.many, step.key))
      case 'answer': {
        const question = datastore.questions.splice(step.nth % (datastore.questions.length || 1), 1)[0]
        // A primary never returns less than was committed when the read was sent, but a replica may.
        const least = question?.source === 'primary' ? question.sent : 0
        const position = Math.max(least, datastore.head.position - step.age)
        return await question?.answer(this.#boundary(Math.min(position, datastore.head.position)))
      }
      case 'refuse': {
        const question = datastore.questions.splice(step.nth % (datastore.questions.length || 1), 1)[0]
        return await question?.fail(new TroopError(step.away ? 'datastore-away' : 'datastore-error', 'no'))
      }
      case 'purge':
        return catalog.purgeAll()
      case 'forget':
        return catalog.dropKey(`keyauth_credentials:k${step.key}`)
      case 'rewind':
        return await this.#rewind(step.back)
      case 'settle':
        for (let n = 0; n < step.ticks; n++) await settle()
        return
      case 'commit':
        return await this.disk.step()
      case 'reply': {
        await settle()
        await settle()
        const { batches, commits } = this.disk
        const batch = batches.shift()
        // The stamp (log position and digest) must protect even against a copy of another history, if that is
        // complete.
        const complete = commits.filter(({ state }) => state.entities.every(({ isComplete }) => isComplete))
        const files = {
          before: batch?.file,
          now: undefined,
          any: complete[step.nth % complete.length],
          damaged: null,
        }
        return await batch?.reply(files[step.from])
      }
      case 'catch up':
        return await this.#catchUp()
      case 'revoke all':
        return void datastore.commit(...[1, 2, 3].map((key) => remove(credential, rowOf(key + 20, {}))))
      case 'join':
        return catalog.revalidate()
      case 'replace':
        this.workers[step.worker]?.link.close()
        return await this.#startWorker(step.worker)
      case 'audit':
        return void this.audits.push(this.#audit())
    }
  }

  /** Completes all reads and applies all events. Then every lookup of every worker must match the table. */
  async finish() {
    const { datastore, follower, catalog } = this.world
    datastore.answers = () => undefined
    this.disk.resume()
    for (let n = 0; n < 40 || datastore.questions.length > 0; n++) {
      for (const question of datastore.questions.splice(0)) await question.answer()
      follower.apply()
      await settle()
    }
    await Promise.all([...this.lookups, ...this.audits])
    const { position } = datastore.head
    for (const { worker, projections } of this.workers) {
      expect(worker.position()).to.equal(position)
      for (const entity of projected) {
        const rows = [...(projections[entity.name]?.byId.values() ?? [])]
        expect(rows).to.have.deep.members([...datastore.projectedAt(position, entity)])
      }
      // Checks the cached entries first, and then those that have to be loaded.
      for (const target of allTargets) {
        const truth = datastore.truthAt(position, target.entity, target.lookup, target.values)
        expect(await lookUp(worker, target)).to.deep.equal(truth)
      }
    }
    for (const entity of projected) {
      expect(catalog.rows(entity)).to.have.deep.members([...datastore.projectedAt(position, entity)])
    }
    expect(this.faults).to.deep.equal([])
    expect(this.errors.filter((line) => line.includes('contradicts an event'))).to.deep.equal([])
    // The entry may be waiting for a reload, or be missing.
    const { inUse, keys } = catalog.filter
    if (inUse) expect(keys).to.equal(datastore.rowsAt(position, credential).length)
  }

  /** Delivers a message to a worker as if the agent had sent it. */
  post(index: number, message: CatalogMessage): void {
    const { end } = this.workers[index] as RunningWorker
    end.port.postMessage(message)
    Atomics.add(new BigInt64Array(end.counts), 0, 1n)
  }

  /** The worker does not get messages of this kind while `act` runs. */
  async withhold(
    index: number,
    kind: CatalogMessage['kind'],
    act: () => void | Promise<void>,
  ): Promise<void> {
    const { port } = (this.workers[index] as RunningWorker).end
    const post = port.postMessage.bind(port)
    const nothing: CatalogMessage = { kind: 'delete', key: 'nothing' }
    port.postMessage = (message: CatalogMessage) => post(message.kind === kind ? nothing : message)
    await act()
    port.postMessage = post
  }

  close() {
    this.world.catalog.stop()
    void this.#copy?.stop()
    this.disk.closeReaders()
    for (const { worker, link } of this.workers) {
      worker.close()
      link.close()
    }
  }

  /**
   * A lookup that starts after position n was applied must return neither data older than n, nor data that is
   * not applied yet.
   */
  #look(index: number, target: Target) {
    const { catalog } = this.world
    const worker = this.workers[index]?.worker as WorkerCatalog
    const from = catalog.applied.position
    const history = this.#histories
    if (worker.position() !== from) this.faults.push(`worker at ${worker.position()}, agent at ${from}`)
    const check = (value: unknown) => {
      if (history !== this.#histories) return
      const to = catalog.applied.position
      if (!this.#wasTrue(target, value, from, to)) {
        this.faults.push(`${target.values[0]} was never ${JSON.stringify(value)} from ${from} to ${to}`)
      }
    }
    const answer = lookUp(worker, target)
    if (!(answer instanceof Promise)) return check(answer)
    const checked = answer.then(check, (error) => {
      if (codeOf(error) !== 'unknown') this.faults.push(String(error))
    })
    this.lookups.push(checked)
  }

  async #audit(): Promise<ConsistencyReport | undefined> {
    try {
      return await this.world.catalog.verify(10_000)
    } catch (error) {
      if (!/^datastore-/.test(String(codeOf(error)))) this.faults.push(String(error))
      return undefined
    }
  }

  #wasTrue({ entity, lookup, values }: Target, value: unknown, from: number, to: number): boolean {
    for (let position = from; position <= to; position++) {
      const truth = this.world.datastore.truthAt(position, entity, lookup, values)
      if (JSON.stringify(truth) === JSON.stringify(value)) return true
    }
    return false
  }

  #writeOf({ what, id, key }: { what: string; id: number; key: number }): Write {
    const revision = ++this.#revision
    // A credential's key is unique, so each id has its own set of keys.
    if (what === 'route') return create(route, rowOf(id, { name: `route ${key}`, revision }))
    if (what === 'plugin')
      return create(
        plugin,
        // The plugin alternates between one route and all routes.
        rowOf(id + 10, {
          name: `p${id}`,
          consumer_id: revision % 5 === 0 ? uuid(key) : null,
          revision,
          route_id: this.#everywhere && revision % 4 === 0 ? null : uuid(key),
        }),
      )
    if (what === 'credential') return create(credential, rowOf(key + 20, { key: `k${key}`, revision }))
    const victims = [
      remove(route, rowOf(id, {})),
      remove(plugin, rowOf(id + 10, {})),
      remove(credential, rowOf(key + 20, {})),
    ]
    return victims[revision % 3] as Write
  }

  /** Readers see whole transactions only. */
  #boundary(position: number): number {
    const { datastore } = this.world
    let at = Math.max(0, position)
    while (at > 0 && datastore.transaction(at + 1).length === 0 && at < datastore.head.position) at--
    return at
  }

  async #rewind(back: number) {
    const { datastore, follower } = this.world
    const to = this.#boundary(datastore.head.position - back)
    this.#histories++
    datastore.rewind(to, `history ${this.#histories}`)
    // Reads that were sent earlier return the current data.
    await follower.load('other-history').catch(() => undefined)
    await follower.loaded()
  }
}

export function lookUp(worker: WorkerCatalog, { entity, lookup, values }: Target) {
  const view = worker.view()
  return lookup.many ? view.many(entity, lookup, ...values) : view.one(entity, lookup, ...values)
}
