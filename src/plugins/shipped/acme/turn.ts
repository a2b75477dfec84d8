// One node's turn at a name. The node holds the name's row by moving its `due_at` ahead. If the node dies,
// the row falls due and another node takes it. Each write checks the holder, so a node that was only slow
// cannot write afterwards.
import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../../base/clock.ts'
import type { Row } from '../../../base/json.ts'
import type { PluginRow, Unchecked } from '../../../model/entity-rows.ts'
import { gatewayTables, tableOf } from '../../../model/stored.ts'
import type { JobRows, JobTools } from '../../api/job.ts'
import { acmeChallenges, acmeOrders, type OrderRow } from './acme-entities.ts'
import { TurnLost } from './errors.ts'
import { isManaged, readCertificate } from './stored-certificates.ts'

export const orders = tableOf(acmeOrders)
export const challenges = tableOf(acmeChallenges)

/** The `due_at` of a name that does not wait. */
export const atOnce = 0

/** A name waits this long for a node that has died. */
const holdMs = 20_000
const extensionMs = holdMs / 4

/**
 * A change of the settings or the certificate ends any wait. Other names being added or removed is no such
 * change.
 */
export function basisOf(plugin: Unchecked<PluginRow>, pem: unknown): string {
  const { domains: _, allow_any_domain: __, ...settings } = plugin.config as Row
  return createHash('sha256')
    .update(JSON.stringify([settings, pem ?? null]))
    .digest('base64url')
}

export function isDue(order: OrderRow | null | undefined, basis: string, nowMs: number): boolean {
  if (!order || order.due_at <= nowMs) return true
  // A request can arrive during a turn that orders nothing.
  return order.holder === null && (order.is_requested || order.basis !== basis)
}

export class Turn {
  /** As it was at the start of the turn. */
  readonly order: OrderRow
  readonly certificate: Row | undefined
  readonly #tools: JobTools
  readonly #clock: Clock
  readonly #ended = new AbortController()

  private constructor(tools: JobTools, clock: Clock, order: OrderRow, certificate: Row | undefined) {
    this.#tools = tools
    this.#clock = clock
    this.order = order
    this.certificate = certificate
    void this.#hold()
  }

  /**
   * Decides by the rows in Postgres, since this node's memory can lag. Returns undefined if the name is not
   * due.
   */
  static async take(tools: JobTools, clock: Clock, host: string): Promise<Turn | undefined> {
    const { id, config } = tools.plugin as PluginRow
    const { value } = await tools.transact(host, async (rows) => {
      const plugin = (await rows.read(gatewayTables.plugins, { id })) as PluginRow | null
      if (!plugin || plugin.enabled === false || !isDeepStrictEqual(plugin.config, config)) return undefined
      const certificate = await readCertificate(rows, host)
      if (certificate && !isManaged(certificate)) return undefined
      const stored = await orderOf(rows, host)
      const basis = basisOf(tools.plugin, certificate?.cert)
      if (!isDue(stored, basis, clock.now())) return undefined
      const order = {
        ...stored,
        ...(stored.basis !== basis && { basis, url: null, key: null, failures: 0, error: null }),
        holder: tools.random.uuid(),
        due_at: clock.now() + holdMs,
      }
      await rows.update(orders, { host }, () => order)
      return { order, certificate }
    })
    return value && new Turn(tools, clock, value.order, value.certificate)
  }

  /**
   * Changes the name's row, and runs `work` in the same transaction. Returns the nodes that lack the change.
   * @throws {TurnLost}
   */
  async save(
    values: Partial<OrderRow>,
    work?: (rows: JobRows) => Promise<unknown>,
  ): Promise<readonly string[]> {
    const { host, holder } = this.order
    const { lagging } = await this.#tools.transact(host, async (rows) => {
      const row = await rows.update(orders, { host, holder }, (current) => ({ ...current, ...values }))
      if (!row) throw new TurnLost()
      await work?.(rows)
    })
    return lagging
  }

  /** Like `save`, but also releases the name until `dueMs` and withdraws its challenge. */
  async end(
    dueMs: number,
    values: Partial<OrderRow>,
    work?: (rows: JobRows) => Promise<unknown>,
  ): Promise<void> {
    this.#ended.abort()
    await this.save({ ...values, holder: null, due_at: Math.ceil(dueMs) }, async (rows) => {
      await work?.(rows)
      await rows.remove(challenges, { host: this.order.host })
    })
  }

  /** Lets another node go on at once. The challenge stays, as the issuer may be checking it. */
  async handOver(): Promise<void> {
    this.#ended.abort()
    await this.save({ holder: null, due_at: atOnce })
  }

  async #hold(): Promise<void> {
    const signal = AbortSignal.any([this.#ended.signal, this.#tools.signal])
    for (;;) {
      await this.#clock.sleep(extensionMs, signal)
      if (signal.aborted) return
      // The next write of the turn finds out whether the name is lost.
      await this.save({ due_at: this.#clock.now() + holdMs }).catch(() => undefined)
    }
  }
}

/** Creates the name's row if it is missing. The transaction must have the name as its subject. */
export async function orderOf(rows: JobRows, host: string): Promise<OrderRow> {
  return ((await rows.read(orders, { host })) ?? (await rows.insert(orders, { host }))) as OrderRow
}
