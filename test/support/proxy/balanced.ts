// Upstreams with targets for tests of balancing: rows as the Admin API stores them, and balancers without a
// main thread.

import type { JsonObject, Row } from '../../../src/base/json.ts'
import type { TargetRow, UpstreamRow } from '../../../src/model/entity-rows.ts'
import { Balancer } from '../../../src/proxy/balancing/balancer.ts'
import { SharedAddressState } from '../../../src/proxy/balancing/shared-address-state.ts'
import type { TargetAddress } from '../../../src/proxy/balancing/target-address.ts'
import { upstreamSettings } from '../../../src/proxy/balancing/upstream-settings.ts'
import type { AddressState, HealthEvent, UpstreamState } from '../../../src/proxy/balancing/upstream-state.ts'
import { seededRandom } from '../../simulation/chance.ts'
import { ManualClock } from '../base/manual-clock.ts'

export interface GivenChecks {
  readonly active?: JsonObject
  readonly passive?: JsonObject
  readonly threshold?: number
}

export function upstreamRow(
  name: string,
  { healthchecks, ...fields }: Row & { healthchecks?: GivenChecks } = {},
): UpstreamRow {
  const { active = {}, passive = {}, threshold = 0 } = healthchecks ?? {}
  return { id: `id of ${name}`, name, healthchecks: { active, passive, threshold }, ...fields } as UpstreamRow
}

/** @param weights  by `host:port` */
export function targetRows(weights: Readonly<Record<string, number>>): TargetRow[] {
  return Object.entries(weights).map(
    ([target, weight]) => ({ id: `id of ${target}`, target, weight }) as TargetRow,
  )
}

/** The passive checks of an upstream that marks a target unhealthy after some failures. */
export function passiveChecks(failures: number, successes = 0): JsonObject {
  const unhealthy = { http_failures: failures, tcp_failures: failures, timeouts: failures }
  return {
    healthy: { successes, http_statuses: [200] },
    unhealthy: { ...unhealthy, http_statuses: [500, 503] },
  }
}

export function addTo(counts: number[], i: number, count = 1): void {
  counts[i] = (counts[i] ?? 0) + count
}

/** A balancer per worker over the same memory. */
export class SharedUpstream {
  readonly balancers: readonly Balancer[]
  readonly memories: readonly SharedAddressState[]
  /** The health state changes that requests have caused (passive checks). */
  readonly changes: string[] = []
  readonly epoch = new Int32Array(new SharedArrayBuffer(4))
  readonly #row: UpstreamRow
  readonly #addresses: readonly AddressState[]

  constructor(weights: readonly number[], row: Parameters<typeof upstreamRow>[1] = {}, workers = 1) {
    this.#row = upstreamRow('u', row)
    this.#addresses = weights.map((weight, i) => ({
      id: i,
      host: `10.0.0.${i}`,
      address: `10.0.0.${i}`,
      port: 80,
      weight,
      memory: SharedAddressState.bufferFor(workers),
    }))
    this.memories = this.#addresses.map(({ memory }) => new SharedAddressState(memory))
    const onHealthEvent = ({ address, state }: TargetAddress, { hasHealthChanged }: HealthEvent) => {
      if (hasHealthChanged) this.changes.push(`${address} ${state.isDown ? 'down' : 'up'}`)
    }
    const clock = new ManualClock()
    this.balancers = Array.from(
      { length: workers },
      (_, i) => new Balancer(this.state(), { worker: i + 1, random: seededRandom(i), clock, onHealthEvent }),
    )
  }

  /** @param count  the number of addresses to use, starting with the first */
  state(count = this.#addresses.length): UpstreamState {
    return {
      id: 'u',
      name: 'u',
      epoch: this.epoch.buffer as SharedArrayBuffer,
      settings: upstreamSettings(this.#row, null).balancer,
      addresses: this.#addresses.slice(0, count),
      targets: count,
      isResolving: false,
    }
  }

  setHealth(i: number, isHealthy: boolean): void {
    this.memories[i]?.setHealthy(isHealthy)
    Atomics.add(this.epoch, 0, 1)
  }

  /** Returns how often each address was chosen. */
  count(choices: number, choose = () => this.balancers[0]?.choose([])): number[] {
    const counts = this.memories.map(() => 0)
    for (let i = 0; i < choices; i++) {
      const target = choose()
      if (target) addTo(counts, target.id)
    }
    return counts
  }
}
