// Measures the CPU time that a proxy uses in one "turn": a short time slice in which only that proxy gets
// requests.
import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { threadsCpuMs } from '../../support/usage.ts'
import type { Client } from './client.ts'

/** Turns are summed. Their median would leave out the garbage collections, which are rarer than turns. */
export interface Work {
  readonly requests: number
  readonly cpuMs: number
  readonly wallMs: number
  /** The CPU time of this process, which generates the load. */
  readonly loadCpuMs: number
}

/** A turn ends when its proxy has been almost idle for this long. */
const settleMs = 25
const idleShareMax = 0.1
const settlingsMax = 40

/** @param sendRequests  resolves with the number of responses */
export async function measureWork(pid: number, sendRequests: () => Promise<number>): Promise<Work> {
  const cpuBeforeMs = await threadsCpuMs(pid)
  const startMs = systemClock.monotonic()
  const loadBeforeMs = ownCpuMs()
  const requests = await sendRequests()
  const loadCpuMs = ownCpuMs() - loadBeforeMs
  const wallMs = systemClock.monotonic() - startMs
  return { requests, wallMs, loadCpuMs, cpuMs: (await settledCpuMs(pid)) - cpuBeforeMs }
}

/** The last lines of a log, and a garbage collection that the requests have begun, count with their turn. */
async function settledCpuMs(pid: number): Promise<number> {
  let cpuMs = await threadsCpuMs(pid)
  for (let i = 0; i < settlingsMax; i++) {
    const beforeMs = cpuMs
    await sleep(settleMs)
    cpuMs = await threadsCpuMs(pid)
    if (cpuMs - beforeMs < settleMs * idleShareMax) break
  }
  return cpuMs
}

function ownCpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

export function takeTurn(pid: number, client: Client, turnMs: number): Promise<Work> {
  return measureWork(pid, () => client.saturate(turnMs))
}

export function sumOf(works: readonly Work[]): Work {
  const sum = (key: keyof Work) => works.reduce((total, work) => total + work[key], 0)
  return {
    requests: sum('requests'),
    cpuMs: sum('cpuMs'),
    wallMs: sum('wallMs'),
    loadCpuMs: sum('loadCpuMs'),
  }
}

export function cpuUsOf({ cpuMs, requests }: Work): number {
  return (1000 * cpuMs) / requests
}

export function rateOf({ requests, wallMs }: Work): number {
  return (1000 * requests) / wallMs
}

export function busyPercentOf({ cpuMs, wallMs }: Work): number {
  return Math.round((100 * cpuMs) / wallMs)
}
