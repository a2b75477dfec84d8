// Writes keys through nginx and tries them on every machine, and records each exchange.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Random } from '../../../src/base/random.ts'
import { pick } from '../../simulation/chance.ts'
import { filesOf, tokenHeader } from '../../support/admin/users.ts'
import { send, type TestResponse } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'
import { adminToken, type Fleet, type Machine, ports } from './fleet.ts'
import type { Call, Exchange, FinalState, History, Probe } from './history.ts'

/** More than 10,000 keys remain after the revocations of a day. */
const initialKeys = Array.from({ length: 12_000 }, (_, n) => `key-${n}`)
const keysPerConsumer = 100
/** These pauses leave most of two cores to the nodes. */
const writePauseMs = 200
const watchPauseMs = 400
/** A node that returns is most likely to lack one of this many recent writes. */
const recentWrites = 40

export class Clients {
  readonly history: History = { writes: [], calls: [], removals: [], probes: [] }
  readonly #fleet: Fleet
  readonly #random: Random
  readonly #pending: Promise<unknown>[] = []
  #loops: Promise<void>[] = []
  #isStopping = false

  constructor(fleet: Fleet, random: Random) {
    this.#fleet = fleet
    this.#random = random
  }

  /** Stores the initial keys, and a route that answers 200 to each of them. */
  async fill(): Promise<void> {
    const groups = Map.groupBy(initialKeys, (_, n) => `caller-${Math.floor(n / keysPerConsumer)}`)
    const file = {
      routes: [{ name: 'all', paths: ['/'] }],
      plugins: [{ name: 'key-auth' }, { name: 'request-termination', config: { status_code: 200 } }],
      consumers: [...groups].map(([username, keys]) => ({
        username,
        keyauth_credentials: keys.map((key) => ({ key })),
      })),
    }
    const { status, text } = await this.ask('POST', '/config/apply', filesOf(file))
    expect(status, text).to.equal(200)
  }

  start(): void {
    this.#loops = [
      this.#repeat(writePauseMs, () => this.#write()),
      this.#repeat(watchPauseMs, () => this.#watch()),
    ]
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#loops)
    await Promise.all(this.#pending)
  }

  /** Waits for this many more writes. A day is paced by them, so a slow machine tests no less. */
  untilWrites(count: number): Promise<void> {
    const total = this.history.writes.length + count
    return until(() => this.history.writes.length >= total)
  }

  /** Sends a request to the Admin API, through nginx. */
  ask(method: string, path: string, body?: JsonObject): Promise<TestResponse> {
    return send(method, `${this.#fleet.adminUrl}${path}`, body, tokenHeader(adminToken))
  }

  /** Finds the row by its address, since 0.5.0 removes only by name, and its clones keep their name. */
  async removeRow({ host, address }: Machine): Promise<void> {
    for (const row of (await this.ask('GET', '/cluster')).body.data) {
      if (row.address.split(':')[0] !== address || row.status === 'left') continue
      const [exchange] = await timed(() => this.ask('DELETE', `/cluster/nodes/${row.name}`))
      this.history.removals.push({ ...exchange, host })
    }
  }

  async probe({ host, address }: Machine): Promise<Probe> {
    const [exchange, answer] = await timed(() => send('GET', `http://${address}:${ports.status}/health`))
    const probe = { ...exchange, host, health: answer?.body }
    this.history.probes.push(probe)
    return probe
  }

  /** Lists all keys. Tries each written key on each machine, and one key of each consumer. */
  async readEnding(): Promise<FinalState> {
    const sample = initialKeys.filter((_, n) => n % keysPerConsumer === 0)
    const calls: Call[] = []
    for (const key of [...this.history.writes.map(({ key }) => key), ...sample])
      calls.push(...(await this.#callAll(key)))
    return { initialKeys, storedKeys: await this.#listKeys(), calls }
  }

  get #proxies(): Machine[] {
    return this.#fleet.withRole('traditional', 'data_plane')
  }

  async #repeat(pauseMs: number, step: () => unknown): Promise<void> {
    while (!this.#isStopping) {
      await step()
      await systemClock.sleep(pauseMs)
    }
  }

  async #write(): Promise<void> {
    const { writes } = this.history
    const { kind, key } = plannedWrite(writes.length)
    const [exchange, answer] = await timed(() =>
      kind === 'addition'
        ? this.ask('POST', '/consumers/caller-0/key-auth', { key })
        : this.ask('DELETE', `/key-auths/${key}`),
    )
    writes.push({
      ...exchange,
      kind,
      key,
      lagging: answer?.headers.get('x-troop-lagging')?.split(', ') ?? [],
    })
    // The second call puts the key of the next write into the caches.
    this.#pending.push(this.#callAll(key), this.#callAll(plannedWrite(writes.length).key))
  }

  #watch(): void {
    const { writes } = this.history
    if (writes.length === 0) return
    const { key } = pick(this.#random, pick(this.#random, [writes, writes.slice(-recentWrites)]))
    this.#pending.push(this.#callAll(key), ...this.#proxies.map((machine) => this.probe(machine)))
  }

  #callAll(key: string): Promise<Call[]> {
    return Promise.all(this.#proxies.map((machine) => this.#call(machine, key)))
  }

  async #call({ host, address }: Machine, key: string): Promise<Call> {
    const [exchange] = await timed(() => send('GET', `http://${address}:${ports.proxy}/?apikey=${key}`))
    const call = { ...exchange, host, key }
    this.history.calls.push(call)
    return call
  }

  async #listKeys(): Promise<Set<string>> {
    const keys = new Set<string>()
    for (let path = '/key-auths?size=1000'; path; ) {
      const { status, text, body } = await this.ask('GET', path)
      expect(status, text).to.equal(200)
      for (const { key } of body.data) keys.add(key)
      path = body.next
    }
    return keys
  }
}

/** Three of four writes are revocations. */
function plannedWrite(n: number) {
  return n % 4 === 3
    ? ({ kind: 'addition', key: `added-${n}` } as const)
    : ({ kind: 'revocation', key: `key-${n}` } as const)
}

async function timed(request: () => Promise<TestResponse>): Promise<[Exchange, TestResponse | undefined]> {
  const sentAt = systemClock.monotonic()
  const answer = await request().catch(() => undefined)
  return [{ sentAt, endedAt: systemClock.monotonic(), status: answer?.status ?? 0 }, answer]
}
