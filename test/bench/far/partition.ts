// Partitions the datacenters for two minutes, and restarts the remote node halfway through. Each second, the
// local node revokes a key. A response is stale if a node admits a key although the revocation counted that
// node as having applied it.
import { systemClock } from '../../../src/base/clock.ts'
import { markdownTable } from '../../support/measure.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'
import { apply, Datacenters, guardedRoute, succeeds } from './datacenters.ts'

const writeIntervalMs = 1000
const requestIntervalMs = 50
/** The run fails if the remote node is not counted again after this many writes. */
const healWritesMax = 30
/**
 * More keys than a run revokes. The others stay valid, and the remote node sees most of them for the first
 * time during the partition.
 */
const revocableKeys = 200
const keys = 1000

export async function measurePartition(toy: boolean): Promise<string> {
  await using sites = await Datacenters.make({ profile: 'wan' })
  const near = await sites.start(0)
  await apply(near, guardedRoute(sites.group.upstream.url, keys))
  const far = await sites.start(1)
  await until(async () => (await far.ask('GET', '/health')).body.copy === 'complete')
  const run = new Run(near, far)
  await run.untilCounted()

  const halfMs = toy ? 1000 : 60_000
  sites.cut()
  const cutAtMs = systemClock.monotonic()
  await run.revokeUntil(cutAtMs + halfMs)
  const stopMs = await timed(() => run.stopFar())
  const startMs = await timed(() => run.startFar())
  await run.revokeUntil(cutAtMs + 2 * halfMs)
  sites.heal()
  const countedMs = await timed(() => run.untilCounted())
  await far.logged(/the start from the local copy is completed/)
  await run.finish()

  const { requests, failed, stale, cutWrites, unnamed } = run.counts
  const table = markdownTable([
    [`A cut of ${(2 * halfMs) / 1000} s`, '`wan`'],
    ['The far node stops after', `${stopMs} ms`],
    ['It serves again after', `${startMs} ms`],
    ['Writes count it again after the heal', `${countedMs} ms`],
    ['Writes in the cut that do not name it', `${unnamed} of ${cutWrites}`],
    ['Failed requests', `${failed} of ${requests}`],
    ['Stale requests', `${stale} of ${requests}`],
  ])
  if (failed + stale + unnamed > 0) throw new Error(`the cluster has broken a promise:\n${table}`)
  return table
}

/** Sends requests to the nodes that run, and revokes keys in order. */
class Run {
  readonly counts = { requests: 0, failed: 0, stale: 0, cutWrites: 0, unnamed: 0 }
  readonly #near: NodeProcess
  readonly #far: NodeProcess
  /** By node: the number of keys whose revocation it has acknowledged. */
  readonly #acknowledged = new Map<NodeProcess, number>()
  /** For each node, the means to stop its requests. */
  readonly #callers = new Map<NodeProcess, () => Promise<void>>()
  #revoked = 0

  constructor(near: NodeProcess, far: NodeProcess) {
    this.#near = near
    this.#far = far
    for (const node of [near, far]) this.#startCalling(node)
  }

  async revokeUntil(endMs: number): Promise<void> {
    while (systemClock.monotonic() < endMs) {
      const [isNamed] = await Promise.all([this.#revoke(), systemClock.sleep(writeIntervalMs)])
      this.counts.cutWrites++
      if (!isNamed) this.counts.unnamed++
    }
  }

  async untilCounted(): Promise<void> {
    for (let write = 0; write < healWritesMax; write++) {
      const interval = systemClock.sleep(writeIntervalMs)
      await this.#revoke()
      if (this.#acknowledged.get(this.#far) === this.#revoked) return
      await interval
    }
    throw new Error(`writes do not count the far node:\n${this.#far.output}`)
  }

  async stopFar(): Promise<void> {
    await this.#callers.get(this.#far)?.()
    this.#far.signal('SIGTERM')
    await this.#far.ended()
  }

  async startFar(): Promise<void> {
    await this.#far.launch()
    this.#startCalling(this.#far)
  }

  /** Ends the requests, and tries each revoked key on both nodes. */
  async finish(): Promise<void> {
    for (const [node, stop] of this.#callers) {
      await stop()
      for (let key = 0; key < this.#revoked; key++) await this.#call(node, key)
    }
  }

  /** Returns true if the response lists the remote node as lagging. */
  async #revoke(): Promise<boolean> {
    const key = this.#revoked++
    const path = `/consumers/caller-${key}/key-auth/key-${key}`
    const { headers } = await succeeds(this.#near.askGateway('DELETE', path))
    this.#acknowledged.set(this.#near, this.#revoked)
    if (headers.get('x-troop-applied') === '2/2') this.#acknowledged.set(this.#far, this.#revoked)
    return headers.get('x-troop-applied') === '1/2' && headers.has('x-troop-lagging')
  }

  #startCalling(node: NodeProcess): void {
    const stopping = new AbortController()
    const calling = (async () => {
      for (let turn = 0; !stopping.signal.aborted; turn++) {
        await this.#call(node, revocableKeys + (turn % (keys - revocableKeys)))
        const acknowledged = this.#acknowledged.get(node)
        if (acknowledged) await this.#call(node, acknowledged - 1)
        await systemClock.sleep(requestIntervalMs)
      }
    })()
    this.#callers.set(node, () => {
      stopping.abort()
      return calling
    })
  }

  async #call(node: NodeProcess, key: number): Promise<void> {
    const answer = await node.call('/guarded', { headers: { apikey: `key-${key}` } }).catch(() => undefined)
    const isRevoked = key < revocableKeys
    this.counts.requests++
    if (isRevoked && answer?.status === 200) this.counts.stale++
    else if (answer?.status !== (isRevoked ? 401 : 200)) this.counts.failed++
  }
}

async function timed(act: () => Promise<void>): Promise<number> {
  const startMs = systemClock.monotonic()
  await act()
  return Math.round(systemClock.monotonic() - startMs)
}
