// A client that gives up on a write, or gets an unknown outcome, and then writes the same row again. It
// checks the invariant `order`: once the later write has returned, the abandoned write no longer changes the
// row.
import { codeOf, TroopError } from '../../src/base/errors.ts'
import { silentLogger } from '../../src/base/logs/logger.ts'
import type { Random } from '../../src/base/random.ts'
import type { RowWriter } from '../../src/datastore/rows/row-writer.ts'
import type { StoreTransaction } from '../../src/datastore/rows/store.ts'
import { subjectsOf } from '../../src/model/tables/subjects.ts'
import { rowWriter } from '../../src/node/workers/row-writer.ts'
import { between, pick } from './chance.ts'
import { ticket } from './hybrid.ts'
import type { SimulatedNode } from './node.ts'
import type { World } from './world.ts'

type Method = 'POST' | 'PUT' | 'PATCH' | 'DELETE'

/** A write has reached the datastore by then, even if the responses to its reads were slow. */
const patienceMsMin = 250
/** The stall must outlast this. After a shorter one, a write that was left out restarts unchecked. */
const stallMsMin = 900
const attemptsMax = 4

export class ImpatientClient {
  readonly #world: World
  readonly #random: Random
  readonly #id: string
  /** The nodes that no other fault has disturbed. */
  readonly #healthy: readonly SimulatedNode[]
  readonly #isPlugin: boolean

  constructor(world: World, random: Random) {
    const id = random.uuid()
    this.#world = world
    this.#random = random
    this.#id = id
    this.#isPlugin = random.fraction() < 0.3
    this.#healthy = world.nodes.filter((node) => node.serves() && !world.isDisturbed(node.host))
    if (random.fraction() < 0.5 && !world.workload.isResting)
      world.datastore.commit(null, (changes) =>
        changes.insert(ticket, { serial: `${id} old` }, { id, created_at: world.datastore.now() }),
      )
  }

  async run(): Promise<void> {
    const world = this.#world
    const random = this.#random
    if (this.#healthy.length === 0 || world.workload.isResting) return
    await this.#sleep(0)
    const { faultSteps, datastore, marks } = world
    const { fingerprint } = datastore
    const staysUndisturbed = () => this.#sleep(stallMsMin).then(() => world.faultSteps === faultSteps)
    let isUndisturbed = staysUndisturbed()
    const [node, first] = [
      pick(random, this.#healthy),
      pick(random, ['POST', 'PUT', 'PATCH', 'DELETE'] as const),
    ]
    await this.#giveCompany(node)
    await this.#abandon(node, first)
    const retried = pick(random, this.#healthy)
    if (!retried.dataPlane && random.fraction() < 0.3) {
      isUndisturbed = staysUndisturbed()
      await this.#abandon(retried, first)
    }
    const last = pick(random, ['PUT', 'PATCH', 'DELETE'] as const)
    // A node keeps its own writes in order, so most mistakes show only through another one.
    const others = this.#healthy.filter((one) => one !== node)
    const expected = await this.#insist(
      last,
      others.length > 0 && random.fraction() < 0.7 ? others : this.#healthy,
    )
    if (expected === undefined || !(await isUndisturbed)) return
    marks.note(`order: ${first}, then ${last}`)
    const check = () => {
      const serial = datastore.head.tables.get(ticket.name)?.get(this.#id)?.serial ?? null
      if (datastore.fingerprint === fingerprint && serial !== expected)
        world.oracle.fail('order', `an abandoned ${first} has undone a later ${last}: the row is ${serial}`)
    }
    check()
    datastore.watchers.add(check)
  }

  /** With one other write under way, the next one shares a commit. With two, it waits behind that commit. */
  async #giveCompany(node: SimulatedNode): Promise<void> {
    for (let count = pick(this.#random, [0, 1, 2, 2]); count > 0; count--) {
      const values = { serial: this.#random.uuid() }
      this.#writerOf(node).insert(ticket.name, values).catch(this.#onError)
      await this.#sleep(between(this.#random, 0, 15))
    }
  }

  /** Half of the clients wait for the node's response, which may be that the outcome is unknown. */
  async #abandon(node: SimulatedNode, method: Method): Promise<void> {
    const patienceMs = pick(this.#random, [
      patienceMsMin,
      between(this.#random, patienceMsMin, 1500),
      7000,
      7000,
    ])
    const answer = this.#send(node, method, 'abandoned').catch(this.#onError)
    await Promise.race([answer, this.#sleep(patienceMs)])
  }

  /**
   * Repeats a write until it gets a response. Returns the row's serial after it, or null if there is no row.
   */
  async #insist(method: Method, nodes: readonly SimulatedNode[]): Promise<string | null | undefined> {
    for (let attempt = 0; attempt < attemptsMax && !this.#world.workload.isResting; attempt++) {
      const node = pick(this.#random, nodes)
      await this.#giveCompany(node)
      const exists = await this.#send(node, method, 'last').catch(this.#onError)
      if (exists !== undefined) return exists ? `${this.#id} last` : null
    }
    return undefined
  }

  /** Returns true if the row exists afterwards. */
  async #send(node: SimulatedNode, method: Method, label: string): Promise<boolean> {
    const [where, row] = [{ id: this.#id }, { id: this.#id, serial: `${this.#id} ${label}` }]
    if (!node.serves()) throw new TroopError('node-away', 'the node does not serve')
    this.#world.trace.say(node.label, `is asked to ${method} a ticket`, row)
    if (this.#isPlugin || node.dataPlane) {
      const writer = this.#writerOf(node)
      if (method === 'DELETE') return writer.remove(ticket.name, where).then(() => false)
      if (method === 'PATCH') return writer.update(ticket.name, where, row)
      // A plugin has no PUT. Its two steps are two writes, and an abandoned call takes no second step.
      if (label === 'last' && (await writer.update(ticket.name, where, row))) return true
      return writer.insert(ticket.name, row).then(() => true)
    }
    const work = async (rows: StoreTransaction) => {
      const update = () => rows.update(ticket, where, (current) => ({ ...current, ...row }))
      if (method === 'POST') return rows.insert(ticket, row)
      if (method === 'PUT') return (await update()) ?? rows.insert(ticket, row)
      const found = await (method === 'PATCH' ? update() : rows.remove(ticket, where))
      return found ?? Promise.reject(new TroopError('not-found', 'there is no such ticket'))
    }
    try {
      const options = { isOneRow: true, subjects: subjectsOf(ticket, where) }
      await node.write(() => node.agent.store.write(null, work, options), 0)
      return method !== 'DELETE'
    } catch (error) {
      if (codeOf(error) === 'not-found') return false
      throw error
    }
  }

  #writerOf(node: SimulatedNode): RowWriter {
    const { agent, dataPlane, keyring } = node
    if (dataPlane) return dataPlane.writerOf(agent)
    return rowWriter({
      store: agent.store,
      entities: () => [ticket],
      publish: (written, waitMs) => agent.publish(written, waitMs),
      ackTimeoutMs: () => 0,
      keyring,
      logger: silentLogger,
    })
  }

  readonly #onError = (error: unknown): undefined => {
    const code = codeOf(error)
    if (code === undefined) this.#world.oracle.fail('health', `a write failed without a code: ${error}`)
    this.#world.marks.note(`impatient client: ${code}`)
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.scheduler.after(ms, resolve))
  }
}
