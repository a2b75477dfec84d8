// Compares the observations of client and service with the guarantees of the gateway.
import type { BodyPlan, Plan } from './plan.ts'
import type { Outcome } from './planned-client.ts'
import type { Attempt } from './planned-service.ts'
import type { Reception } from './seeded-body.ts'

export interface Exchange extends Outcome {
  readonly plan: Plan
  readonly attempts: readonly Attempt[]
}

/** @param hasDiskSpace  true if the disk could take all bodies */
export function* violationsOf(exchange: Exchange, hasDiskSpace: boolean): Generator<string> {
  const { plan, attempts, status, download } = exchange
  for (const attempt of attempts) yield* bodyViolationsOf('request', plan.request, attempt)
  if (download) yield* bodyViolationsOf('response', plan.response, download)
  const mayRepeat = plan.method === 'PUT' && plan.mishap === 'the service drops the first attempt'
  if (attempts.length > (mayRepeat ? 2 : 1)) yield 'the request was repeated'
  const needsLength = plan.request.hasLength || (hasDiskSpace && plan.route !== 'streamed')
  if (needsLength && attempts.some(({ hasLength }) => !hasLength)) yield 'the request had no length'
  const mayBeRefused = !hasDiskSpace && !plan.request.hasLength
  if (!endsAsPlanned(exchange) && !(mayBeRefused && status === 503)) yield 'the client got another outcome'
}

function* bodyViolationsOf(name: string, body: BodyPlan, { bytes, wrongBytes, hasEnded }: Reception) {
  if (wrongBytes > 0) yield `the ${name} had wrong bytes`
  if (hasEnded && bytes !== body.bytes) yield `a part of the ${name} passed for the whole`
}

function endsAsPlanned({ plan, attempts, status, download }: Exchange): boolean {
  switch (plan.mishap) {
    case 'none':
      return download?.hasEnded === true
    case 'the client aborts its upload':
      return String(status).startsWith('AbortError')
    case 'the client aborts its download':
      return download !== undefined && download.bytes > plan.response.mishapAt
    case 'the service drops the first attempt':
      return attempts.length > 1 ? download?.hasEnded === true : status === 502
    case 'the service refuses early':
      return status === 413
    case 'the service aborts its response':
      return attempts[0]?.hasEnded === true && !download?.hasEnded
  }
}
