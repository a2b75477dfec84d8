// Clients that create and revoke keys on many nodes at once. After each write, they check that every node
// that confirmed it already applies it.
import { expect } from 'chai'
import { eventually, until } from '../wait.ts'
import type { NodeProcess, TestResponse } from './node-process.ts'

export class Revokers {
  /** Responses that contradict a write that the responding node had confirmed. */
  readonly stale: string[] = []
  /** Writes that reported a lagging node, or failed. */
  readonly incomplete: string[] = []
  /** The keys that were not revoked: about every tenth. */
  readonly kept: string[] = []
  readonly revoked: string[] = []
  /** Requests to these nodes would hang or fail. */
  readonly unreachable = new Set<NodeProcess>()
  readonly #writable: readonly NodeProcess[]
  readonly #proxies: readonly NodeProcess[]
  #repair: Promise<unknown> = Promise.resolve()

  constructor(writable: readonly NodeProcess[], dataPlanes: readonly NodeProcess[] = []) {
    this.#writable = writable
    this.#proxies = [...writable, ...dataPlanes]
  }

  /** Adds a route that returns 200 for each key of the consumer `ada`. */
  static async prepare(node: NodeProcess): Promise<void> {
    await node.askGateway('POST', '/routes', { paths: ['/'] })
    await node.askGateway('POST', '/plugins', { name: 'key-auth' })
    await node.askGateway('POST', '/plugins', { name: 'request-termination', config: { status_code: 200 } })
    await node.askGateway('POST', '/consumers', { username: 'ada' })
  }

  /**
   * @param faults  injected one after the other, evenly spread over the run. Each resolves when it is
   *   repaired.
   */
  async run(
    writers: number,
    revocations: number,
    faults: readonly (() => Promise<unknown>)[] = [],
  ): Promise<void> {
    let isStriking = true
    const write = async (node: NodeProcess) => {
      while (isStriking || this.revoked.length < revocations) await this.#createAndRevoke(node)
    }
    const strike = async () => {
      for (const [i, fault] of faults.entries()) {
        const due = Math.max(this.revoked.length + 20, ((i + 1) * revocations) / (faults.length + 1))
        while (this.revoked.length < due) {
          const before = this.revoked.length
          await until(() => this.revoked.length > before)
        }
        this.#repair = fault()
        await this.#repair
      }
    }
    const nodes = Array.from(
      { length: writers },
      (_, i) => this.#writable[i % this.#writable.length] as NodeProcess,
    )
    await Promise.all([...nodes.map(write), strike().finally(() => (isStriking = false))])
  }

  /** @param stored  the keys in the datastore */
  async expectNothingLost(stored: readonly string[]): Promise<void> {
    const all = new Set(stored)
    expect({
      stale: this.stale,
      lost: this.kept.filter((key) => !all.has(key)),
      back: this.revoked.filter((key) => all.has(key)),
    }).to.deep.equal({ stale: [], lost: [], back: [] })
    for (const node of this.#proxies) {
      await eventually(async () =>
        expect((await node.call(`/?apikey=${this.kept.at(-1)}`)).status).to.equal(200),
      )
      for (const key of this.kept) expect((await node.call(`/?apikey=${key}`)).status, key).to.equal(200)
    }
  }

  /** Each key is in the caches of all nodes when it is revoked. */
  async #createAndRevoke(node: NodeProcess): Promise<void> {
    const key = crypto.randomUUID()
    if (!(await this.#write(node, key, 200, 'POST', '/consumers/ada/key-auth', { key }))) return
    if (this.kept.length * 10 <= this.revoked.length) this.kept.push(key)
    else if (await this.#write(node, key, 401, 'DELETE', `/key-auths/${key}`)) this.revoked.push(key)
  }

  /** Returns false after a failure, once the fault is repaired. */
  async #write(
    node: NodeProcess,
    key: string,
    due: number,
    ...request: Parameters<NodeProcess['askGateway']>
  ): Promise<boolean> {
    const answer = await node.askGateway(...request).catch(() => undefined)
    const isConfirmed = answer !== undefined && answer.status < 300
    if (!isConfirmed || answer.headers.has('x-troop-lagging'))
      this.incomplete.push(`${answer?.status} ${answer?.text}`)
    if (isConfirmed) await Promise.all(this.#confirmers(answer).map((one) => this.#check(one, key, due)))
    else await this.#repair
    return isConfirmed
  }

  /**
   * Returns the nodes that confirmed a write. A node's name contains its cluster address, or `data-plane` for
   * a data plane.
   */
  #confirmers({ headers }: TestResponse): NodeProcess[] {
    const lagging = headers.get('x-troop-lagging') ?? ''
    return this.#proxies.filter(
      (one) => !this.unreachable.has(one) && !lagging.includes(`_${one.clusterAddress ?? 'data-plane'}_`),
    )
  }

  async #check(node: NodeProcess, key: string, due: number): Promise<void> {
    const status = await node.call(`/?apikey=${key}`).then(
      ({ status }) => status,
      () => undefined,
    )
    if (status === (due === 200 ? 401 : 200)) this.stale.push(`${status} for ${key}`)
    else if (status !== due) this.incomplete.push(`${status} for ${key}`)
  }
}
