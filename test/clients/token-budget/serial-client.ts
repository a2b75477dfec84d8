// A team that sends one request at a time. Each reserves over half of the budget, and all of them together
// use less than the rest, so none may be rejected. The provider hangs for some, with and without a fallback.
import type { Random } from '../../../src/base/random.ts'
import type { Script } from './billing-provider.ts'

/** A blocked request waits for 500 ms. A later 429 can mean that a busy machine has delayed a release. */
const waitedMsMin = 450
const attemptsMax = 8

interface SerialCall {
  readonly service: string
  readonly body: string
}

export function drawSerialCalls(random: Random, budget: number): SerialCall[] {
  const below = (bound: number) => Math.floor(random.fraction() * bound)
  const hangingServices = new Map([
    [3 + below(3), 'fallback'],
    [6 + below(3), 'hasty'],
  ])
  return Array.from({ length: 12 }, (_, i) => {
    const service = hangingServices.get(i)
    const script: Script = {
      team: 'serial',
      reasoning: below(40),
      words: 1 + below(10),
      error: below(6),
      delayMs: below(10),
      isEndless: false,
      ...(service && { hangId: i }),
    }
    const messages = [{ role: 'user', content: JSON.stringify(script) }]
    const stream = !service && below(2) === 0
    return {
      service: service ?? 'patient',
      body: JSON.stringify({ messages, max_tokens: budget / 2, stream }),
    }
  })
}

/** Stops at the first call that is rejected in error, and describes it. See `makeCall` for the parameters. */
export async function makeSerialCalls(calls: readonly SerialCall[], run: string, nextUrl: () => string) {
  const headers = { 'Content-Type': 'application/json', Team: `${run} serial` }
  for (const [i, { service, body }] of calls.entries())
    for (let attempt = 1; ; attempt++) {
      const startMs = performance.now()
      const url = `${nextUrl()}/${service}/v1/chat/completions`
      const response = await fetch(url, { method: 'POST', headers, body }).catch(() => undefined)
      const text = await response?.text().catch(() => '')
      if (response?.status !== 429) break
      const isFinal = response.headers.get('x-should-retry') === 'false'
      if (isFinal || attempt === attemptsMax || performance.now() - startMs < waitedMsMin)
        return { isFinal, text: `serial call ${i}, attempt ${attempt}: ${text}` }
    }
  return undefined
}
