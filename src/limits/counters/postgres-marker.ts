// Markers are sequence numbers in Postgres that protect rate limit counts; see
// migrations/gateway/0039_counter_markers.ts. Each statement that counts advances the node's own marker,
// which reveals lost writes, and the markers of the requests' senders, which reveal repeated requests.
import { type Kysely, type RawBuilder, sql } from 'kysely'
import { systemRandom } from '../../base/random.ts'
import type { Tables } from '../../datastore/postgres/tables.ts'
import {
  type CountRequest,
  correctionSeconds,
  markerUpdatesMax,
  type NodeMarker,
  serialSeconds,
} from '../../plugins/kit/limits/batch.ts'

/** Reading the epoch also deletes expired markers, so it is repeated after this many statements. */
const statementsPerRead = 100_000

/** How long a replaced row stays. */
const retiredSeconds = 7200

export class PostgresMarker {
  readonly #id = systemRandom.hex(8)
  #epoch: number | undefined
  /** The last number that Postgres has confirmed in that epoch. */
  #written = 0

  /** Changes when Postgres has lost data. Undefined if it must be read. */
  get epoch(): number | undefined {
    return this.#written % statementsPerRead === 0 ? undefined : this.#epoch
  }

  get current(): NodeMarker {
    return { name: this.#rowOf(this.#written), epoch: this.#epoch ?? 0, number: this.#written }
  }

  async readEpoch(db: Kysely<Tables>): Promise<number> {
    const epoch = await epochAfter(db, this.current)
    if (epoch !== this.#epoch) this.#written = 0
    this.#epoch = epoch
    return epoch
  }

  /** Checks the markers that data planes got from other control planes. A lost marker begins a new epoch. */
  async checkOthers(db: Kysely<Tables>, requests: readonly CountRequest[]): Promise<void> {
    for (const { marker } of requests)
      if (marker?.number && !marker.name.startsWith(this.#prefix))
        await epochAfter(db, { ...marker, name: await latestRowOf(db, marker.name) })
  }

  /** Returns an expression that is true if the markers were as expected. Call `confirm` after that. */
  advance(requests: readonly CountRequest[]): RawBuilder<boolean> {
    const serials = requests.flatMap(({ serial }) => serial ?? [])
    const senders = [...Map.groupBy(serials, ({ sender }) => sender)].map(([sender, same]) => {
      const numbers = same.map(({ number }) => number)
      const range = { lowest: 0, highest: Math.min(...numbers) - 1, next: Math.max(...numbers) }
      return { name: senderMarkerOf(sender), ...range, seconds: serialSeconds }
    })
    const own = this.#nextRows().map((row) => ({ ...row, highest: Number.MAX_SAFE_INTEGER }))
    const markers = [...own, ...senders]
    return sql`advance_markers(${this.#epoch}, ${JSON.stringify(markers)}::jsonb)`
  }

  confirm(): void {
    this.#written++
  }

  /**
   * The last statement of a row also writes the next row. The old one expires only once that statement is
   * confirmed, and late enough for most data planes that have its name to get a newer one.
   */
  #nextRows() {
    const written = this.#written
    const [previous, current, next] = [-1, 0, 1].map((step) => this.#rowOf(written + step))
    const rows = [{ name: current, lowest: written, next: written + 1, seconds: correctionSeconds }]
    if (next !== current) rows.push({ name: next, lowest: 0, next: written + 1, seconds: correctionSeconds })
    if (previous !== current && written > 0)
      rows.push({ name: previous, lowest: 0, next: 0, seconds: retiredSeconds })
    return rows
  }

  #rowOf(number: number): string {
    return `${this.#prefix} ${Math.floor(number / markerUpdatesMax)}`
  }

  /** A marker never decreases, so each epoch has its own rows. */
  get #prefix(): string {
    return `node ${this.#id} ${this.#epoch}`
  }
}

/** Returns the newest row of the marker that `row` belongs to, since `row` itself may have expired. */
async function latestRowOf(db: Kysely<Tables>, row: string): Promise<string> {
  const prefix = row.split(' ', 3).join(' ')
  const { rows } = await sql<{ name: string }>`
    select name from counter_markers where starts_with(name, ${prefix}) order by number desc limit 1`.execute(
    db,
  )
  return rows[0]?.name ?? row
}

/** Returns the epoch, which is a new one if `marker` shows a loss. */
async function epochAfter(db: Kysely<Tables>, { name, epoch, number }: NodeMarker): Promise<number> {
  const query = sql<{ epoch: number }>`select counter_epoch(${epoch || null}, ${name}, ${number}) as epoch`
  return (await query.execute(db)).rows[0]?.epoch as number
}

/** Turns the requests that Postgres has already counted into reads. */
export async function withoutRepeats(
  db: Kysely<Tables>,
  requests: readonly CountRequest[],
): Promise<CountRequest[]> {
  const names = requests.flatMap(({ serial }) => (serial ? senderMarkerOf(serial.sender) : []))
  const { rows } = await sql<{ name: string; number: number }>`
    select name, number from counter_markers where name = any(${names})`.execute(db)
  return withoutCopies(requests, new Map(rows.map(({ name, number }) => [name, number])))
}

/**
 * Turns a request into a read if it repeats an earlier one of `requests`. That happens if a data plane
 * reconnects while its first call still waits on the control plane.
 * @param last  the last counted number by marker; it is updated
 */
export function withoutCopies(
  requests: readonly CountRequest[],
  last = new Map<string, number>(),
): CountRequest[] {
  return requests.map((request) => {
    const { serial } = request
    if (!serial) return request
    const name = senderMarkerOf(serial.sender)
    if (serial.number <= (last.get(name) ?? 0)) return { ...request, wanted: 0, forced: 0, serial: undefined }
    last.set(name, serial.number)
    return request
  })
}

function senderMarkerOf(sender: string): string {
  return `sender ${sender}`
}
