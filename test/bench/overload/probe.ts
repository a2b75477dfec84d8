// Sends requests to the healthy route at random moments, however long the responses take. Half of the
// requests use keep-alive connections, and half use new connections.
import { Agent, get } from 'node:http'
import { systemClock } from '../../../src/base/clock.ts'
import { gapMs } from '../everyday/pace.ts'

export interface Probed {
  /** Infinity for a request that got no 200 in time. No request is repeated. */
  readonly tookMs: readonly number[]
  readonly lost: number
  /** The lost requests that were neither refused nor reset, but still waited after `patienceMs`. */
  readonly late: number
}

const requestsPerS = 200
const patienceMs = 5000

export async function probe(port: number, seconds: number): Promise<Probed> {
  const kept = new Agent({ keepAlive: true })
  const requests: Promise<number>[] = []
  let late = 0
  const startMs = systemClock.monotonic()
  for (let dueMs = startMs; dueMs < startMs + seconds * 1000; dueMs += gapMs(requestsPerS)) {
    const leftMs = dueMs - systemClock.monotonic()
    if (leftMs > 0) await systemClock.sleep(leftMs)
    requests.push(timeRequest(port, requests.length % 2 === 0 && kept, () => late++))
  }
  const tookMs = await Promise.all(requests)
  kept.destroy()
  return { tookMs, late, lost: tookMs.filter((ms) => ms === Number.POSITIVE_INFINITY).length }
}

/** Returns Infinity for a request that got no 200 in time. */
export function timeRequest(port: number, agent: Agent | false, onLate?: () => void): Promise<number> {
  const startMs = systemClock.monotonic()
  return new Promise((resolve) => {
    const lose = () => resolve(Number.POSITIVE_INFINITY)
    const request = get({ host: '127.0.0.1', port, path: '/healthy', agent, timeout: patienceMs })
    request.on('error', lose).once('timeout', () => {
      onLate?.()
      request.destroy()
    })
    request.once('response', (response) => {
      response.on('error', lose).resume()
      response.once('end', () =>
        response.statusCode === 200 ? resolve(systemClock.monotonic() - startMs) : lose(),
      )
    })
  })
}
