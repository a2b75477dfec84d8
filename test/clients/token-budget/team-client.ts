// Generates the random calls of a team, and makes them as an SDK does: with two retries, unless a response
// forbids them.
import { setTimeout } from 'node:timers/promises'
import type { Random } from '../../../src/base/random.ts'
import { promptTokensOf, type Script } from './billing-provider.ts'

export const readTimeoutMs = 400

/**
 * `bounded` always limits the length of its completions, `open` often does not, and `rough` also cancels
 * streams early.
 */
export const teams = ['bounded', 'open', 'rough'] as const

export interface Call {
  readonly team: string
  readonly service: 'hasty' | 'patient'
  readonly body: string
  /** The most tokens that must be left in the budget for this call. */
  readonly needs: number
  /** The client disconnects when it reads this text. */
  readonly leavesAt: string | undefined
  readonly patienceMs: number
}

export function drawCall(random: Random, team: (typeof teams)[number]): Call {
  const below = (bound: number) => Math.floor(random.fraction() * bound)
  const kinds = ['whole', 'whole', 'stream', 'stream', 'timeout', 'impatient', 'leaves at the end']
  const kind = team === 'rough' && below(3) === 0 ? 'cancelled' : (kinds[below(kinds.length)] as string)
  const stream = ['stream', 'leaves at the end', 'cancelled'].includes(kind)
  const isSlow = kind === 'timeout' || kind === 'impatient'
  const script: Script = {
    team,
    reasoning: below(300),
    words: 1 + below(20),
    error: below(6),
    delayMs: isSlow ? readTimeoutMs + 100 : 10 + below(50),
    isEndless: kind === 'cancelled',
  }
  const limit = team === 'bounded' || below(2) === 0 ? [20, 300, 1500, 9000][below(4)] : undefined
  const body = JSON.stringify({
    messages: [{ role: 'user', content: JSON.stringify(script) }],
    max_tokens: limit,
    ...(stream && { stream }),
  })
  return {
    team,
    service: isSlow ? 'hasty' : 'patient',
    body,
    needs: promptTokensOf(body, script) + (limit ?? 1),
    leavesAt: { 'leaves at the end': 'finish_reason', cancelled: 'word' }[kind],
    patienceMs: kind === 'impatient' ? readTimeoutMs / 2 : 20_000,
  }
}

export type Outcome = 'answered' | 'final refusal' | 'gave up'

/**
 * @param run      keeps the team's count apart from those of other seeds
 * @param nextUrl  chooses a node for each attempt, as a load balancer does
 */
export async function makeCall(call: Call, run: string, nextUrl: () => string): Promise<Outcome> {
  for (let attempts = 0; attempts < 3; attempts++) {
    const outcome = await attempt(call, run, `${nextUrl()}/${call.service}/v1/chat/completions`).catch(
      () => undefined,
    )
    if (outcome) return outcome
    await setTimeout(50)
  }
  return 'gave up'
}

async function attempt(
  { team, body, leavesAt, patienceMs }: Call,
  run: string,
  url: string,
): Promise<Outcome | undefined> {
  const headers = { 'Content-Type': 'application/json', Team: `${run} ${team}` }
  const response = await fetch(url, {
    method: 'POST',
    headers,
    body,
    signal: AbortSignal.timeout(patienceMs),
  })
  for await (const chunk of response.body ?? []) if (leavesAt && Buffer.from(chunk).includes(leavesAt)) break
  if (response.ok) return 'answered'
  return response.headers.get('x-should-retry') === 'false' ? 'final refusal' : undefined
}
