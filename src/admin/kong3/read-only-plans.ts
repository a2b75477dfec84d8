// Limits the cost of plans requested with read-only tokens. Even a short file can take hours to read, so each
// plan runs in its own process, which is terminated at a time limit.
import { type Clock, withTimeout } from '../../base/clock.ts'
import { ConcurrencyLimiter } from '../../base/concurrency-limiter.ts'
import type { ConfigurationRequest } from '../../reports/configuration-change.ts'
import type {
  ConfigurationResult,
  RunInChildProcess,
  ServiceCall,
} from '../declarative/configuration-service.ts'
import { AdminError } from '../server/errors.ts'

/** The largest files take half a minute. */
const timeoutMs = 120_000

/** Each waiting plan counts towards the concurrent requests of the Admin API, which others need too. */
const maxQueuedPlans = 32

const tooMany = () =>
  new AdminError(503, 'Too many plans from read-only tokens are queued', { 'Retry-After': '5' })
const tooSlow = () =>
  new AdminError(
    422,
    `The plan takes longer than ${timeoutMs / 1000} s, which is the limit for a read-only token`,
  )

export class ReadOnlyPlans {
  readonly #runInChild: RunInChildProcess
  readonly #clock: Clock
  readonly #limiter = new ConcurrencyLimiter(1)

  constructor(runInChild: RunInChildProcess, clock: Clock) {
    this.#runInChild = runInChild
    this.#clock = clock
  }

  /**
   * @param read  called when the plan leaves the queue, so that the bodies of waiting requests take no memory
   */
  async plan(read: () => Promise<ConfigurationRequest>): Promise<ConfigurationResult> {
    if (this.#limiter.waiting >= maxQueuedPlans) throw tooMany()
    return this.#limiter.run(async () => {
      const request = await read()
      const call: ServiceCall<ConfigurationResult> = (service) =>
        withTimeout(this.#clock, timeoutMs, service.plan(request, true), tooSlow)
      return this.#runInChild(call, true)
    })
  }
}
