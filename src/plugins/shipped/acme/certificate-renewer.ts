// Orders and renews the certificates of all configured host names. Each node runs a renewer, which leases the
// names that are due, one at a time (order-lease.ts).
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { JsonObject } from '../../../base/json.ts'
import { gatewayTables } from '../../../model/stored.ts'
import type { AdminHost } from '../../api/admin.ts'
import type { JobFailure, JobTools } from '../../api/job.ts'
import { Refusal } from '../../api/plugin.ts'
import { HttpClient } from '../../kit/http/http-client.ts'
import type { OrderRow } from './acme-entities.ts'
import type { AcmeConfig } from './acme-fields.ts'
import { TurnLost } from './errors.ts'
import { isAllowed, unmatchedWildcards, wantedNames, wildcardRemedy } from './host-names.ts'
import { basisOf, challenges, dueImmediately, isDue, OrderLease, orderOf, orders } from './order-lease.ts'
import { Renewal, type RenewalDeps } from './renewal.ts'
import { dayMs } from './schedule.ts'
import {
  certificatesByName,
  describeCertificate,
  isManaged,
  parseCertificate,
} from './stored-certificates.ts'

/** Changes to order rows create no events, so each node polls them at this interval. */
const pollMs = 10_000
/** The pause between two rounds, so that a stream of changes costs the node little. */
const pauseMs = 250
/** `POST /acme` responds in under a minute, after which many clients and load balancers time out. */
const requestLimitMs = 50_000

export class CertificateRenewer {
  readonly #host: AdminHost
  readonly #tools: JobTools
  readonly #deps: RenewalDeps
  #waking = new AbortController()
  /** Converts monotonic time to Postgres time. Each round measures it before any time is compared. */
  #offsetMs: number

  constructor(host: AdminHost, tools: JobTools) {
    const { clock: localClock, logger } = host
    this.#offsetMs = localClock.now() - localClock.monotonic()
    // With a wrong local clock, a node would take the leases of other nodes, or postpone a renewal until it
    // is too late.
    const clock: Clock = {
      now: () => Math.floor(localClock.monotonic() + this.#offsetMs),
      monotonic: () => localClock.monotonic(),
      after: (delayMs, call) => localClock.after(delayMs, call),
      sleep: (delayMs, signal) => localClock.sleep(delayMs, signal),
    }
    const client = new HttpClient({ ...tools, clock }, tools.outgoingProxy)
    this.#host = host
    this.#tools = tools
    this.#deps = { clock, logger, tools, client, config: tools.config as AcmeConfig }
  }

  /** Resolves once the job is aborted. */
  async run(): Promise<void> {
    const { clock, client } = this.#deps
    const { signal } = this.#tools
    const { routes, certificates, snis } = gatewayTables
    this.#tools.watch([routes, certificates, snis, challenges], () => this.#waking.abort())
    signal.addEventListener('abort', () => {
      this.#waking.abort()
      client.close()
    })
    while (!signal.aborted) {
      this.#waking = new AbortController()
      await this.#round().catch((error) => this.#logFailure(error))
      await clock.sleep(pollMs, this.#waking.signal)
      await clock.sleep(pauseMs, signal)
    }
  }

  /**
   * Orders a certificate even if the name already has one, or is backing off after a failure. Returns false
   * if the order is still running after `requestLimitMs`.
   */
  async orderNow(host: string): Promise<boolean> {
    if (!isAllowed(this.#deps.config, host))
      throw new Refusal(400, `${host} is not a host name covered by domains or allow_any_domain`)
    const present = certificatesByName(this.#tools).get(host)
    if (present && !isManaged(present))
      throw new Refusal(400, `${host} already has a certificate that you provided`)
    await this.#makeDue(host, { is_requested: true })
    return this.#outcomeOf(host)
  }

  /** Makes every name due for a check now. Certificates are renewed only if their renewal time has come. */
  async checkNow(): Promise<void> {
    for (const { host } of await this.#tools.list(orders)) await this.#makeDue(String(host), {})
  }

  describe(): readonly JsonObject[] {
    const managed = [...certificatesByName(this.#tools)].filter(([, row]) => isManaged(row))
    return managed
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .flatMap(([host, { cert }]) => {
        const certificate = parseCertificate(cert)
        return certificate ? [describeCertificate(host, certificate, this.#deps.clock.now())] : []
      })
  }

  async #round(): Promise<void> {
    const { clock, config } = this.#deps
    const tools = this.#tools
    this.#offsetMs = (await tools.datastoreTime()) - clock.monotonic()
    const rows = (await tools.list(orders)) as readonly OrderRow[]
    const served = certificatesByName(tools)
    const { managed = [], own: localClock = [] } = Object.groupBy(served, ([, row]) =>
      isManaged(row) ? 'managed' : 'own',
    )
    const names = wantedNames(config, {
      routes: () => tools.rows(gatewayTables.routes),
      known: [
        ...managed.map(([name]) => name),
        ...rows.filter((row) => row.is_requested).map(({ host }) => host),
      ],
      own: new Set(localClock.map(([name]) => name)),
    })
    const failed = rows.filter(({ host, error }) => error !== null && names.has(host))
    const unmatched = unmatchedWildcards(config, [...names, ...served.keys()])
    tools.report([...failed.map(failureOf), ...unmatched.map(unmatchedWildcardFailure)])
    const byHost = new Map(rows.map((row) => [row.host, row]))
    const due = [...names].filter((name) =>
      isDue(byHost.get(name), basisOf(tools.plugin, served.get(name)?.cert), clock.now()),
    )
    await this.#processOne(due)
    // The row of a name with a certificate stays, since it records the issuer.
    await this.#deleteUnwantedOrders(rows.filter(({ host }) => !names.has(host) && !served.has(host)))
  }

  /**
   * Processes the first due name that this node can lease. The next round starts immediately, and reports the
   * outcome.
   */
  async #processOne(due: readonly string[]): Promise<void> {
    for (const name of due) {
      if (this.#tools.signal.aborted) return
      const lease = await OrderLease.take(this.#tools, this.#deps.clock, name)
      if (!lease) continue
      await new Renewal(this.#deps, lease).run()
      return this.#waking.abort()
    }
  }

  /**
   * A row is kept for a day after its name is removed, so that removing and re-adding a name does not reset
   * its backoff.
   */
  async #deleteUnwantedOrders(unwanted: readonly OrderRow[]): Promise<void> {
    for (const { host, due_at } of unwanted) {
      if (due_at > this.#deps.clock.now() - dayMs) continue
      await this.#tools.transact(host, (rows) => rows.remove(orders, { host, due_at: String(due_at) }))
    }
  }

  async #makeDue(host: string, values: Partial<OrderRow>): Promise<void> {
    await this.#tools.transact(host, async (rows) => {
      const order = await orderOf(rows, host)
      const due_at = order.holder === null ? dueImmediately : order.due_at
      await rows.update(orders, { host }, () => ({ ...order, ...values, due_at }))
    })
    this.#waking.abort()
  }

  /** Any node can take the lease, so the outcome is read from the name's row. */
  async #outcomeOf(host: string): Promise<boolean> {
    const { clock, writer } = this.#host
    const { signal } = this.#tools
    const startMs = clock.monotonic()
    while (!signal.aborted && clock.monotonic() - startMs < requestLimitMs) {
      await clock.sleep(pauseMs, signal)
      const order = (await writer.read(orders, { host })) as OrderRow | null
      if (!order || order.holder !== null || order.due_at === dueImmediately || order.is_requested) continue
      if (order.error !== null) throw new Refusal(502, `failed to update certificate: ${order.error}`)
      const isApplied =
        order.basis === basisOf(this.#tools.plugin, certificatesByName(this.#tools).get(host)?.cert)
      if (isApplied) return true
    }
    return false
  }

  #logFailure(error: unknown): void {
    // The node reports an unreachable datastore itself, and the next round tries again.
    const level = error instanceof TurnLost || codeOf(error) === 'datastore-away' ? 'debug' : 'error'
    this.#deps.logger[level]('the certificates could not be looked after', { error })
  }
}

/** No order has failed, so the count is 0. */
function unmatchedWildcardFailure(entry: string): JobFailure {
  return { subject: entry, count: 0, reason: `${entry} does not cover any name: ${wildcardRemedy}` }
}

function failureOf({ host, error, failures, holder, due_at }: OrderRow): JobFailure {
  const time = new Date(due_at).toISOString().replace(/\.\d+/, '')
  const isWaiting = holder === null && due_at !== dueImmediately
  const next = isWaiting
    ? `the next attempt is at ${time}, or immediately after PATCH /acme`
    : 'the next attempt is in progress'
  return { subject: host, count: failures, reason: `no new certificate for ${host}: ${error}; ${next}` }
}
