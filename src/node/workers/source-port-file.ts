// Keeps the reserved UDP source ports (proxy/outbound/source-ports.ts) across a restart. Services keep
// sending to the previous process's ports, and a new session on one would get another client's replies.
//
// The file has 64-bit floats: the time of writing, and then for each reservation its slot, remaining ms,
// timeout and owner. The time is negated, which tells this format from that of 0.10.0.
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { timerMsMax } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import { every, type Loop } from '../../base/loop.ts'
import { ifExists } from '../../base/os/if-exists.ts'
import {
  createSourcePortTable,
  lateReplyMs,
  recentShortages,
  reservationFields,
  serviceKeyOf,
} from '../../proxy/outbound/source-ports.ts'
import type { RowProblem } from '../../reports/row-problem.ts'
import type { SystemServices } from '../host/datastore.ts'

/** After a crash, the saved reservation of a busy session then still covers its timeout. */
const saveIntervalMs = lateReplyMs

const numberBytes = Float64Array.BYTES_PER_ELEMENT

const shortageReason =
  'new UDP clients were dropped in the last minute, because recent sessions had reserved all source ports ' +
  'for a target; lower read_timeout and write_timeout'

export class SourcePortFile {
  readonly table = createSourcePortTable()
  readonly #path: string
  readonly #services: Pick<SystemServices, 'clock' | 'logger'>
  readonly #loop: Loop
  #saving = Promise.resolve()
  #isFailing = false

  constructor(path: string, services: Pick<SystemServices, 'clock' | 'logger'>) {
    this.#path = path
    this.#services = services
    const round = () => this.#save().then(() => saveIntervalMs)
    this.#loop = every(services.clock, round, () => saveIntervalMs)
  }

  async start(): Promise<void> {
    await this.#read().catch((error) => this.#warn(error))
    this.#loop.start()
  }

  /** Call it after the workers have stopped. */
  stop(): Promise<void> {
    this.#loop.stop()
    return this.#save()
  }

  /** Returns a problem for each service that has recently found no free port. */
  problems(services: () => readonly Row[]): RowProblem[] {
    const keys = recentShortages(this.table, this.#services.clock.monotonic())
    return (keys.size > 0 ? services() : [])
      .filter(({ id }) => keys.has(serviceKeyOf(id as string)))
      .map(({ id, name }) => ({
        entity: 'services',
        id: id as string,
        name: name as string | null,
        field: null,
        closes: false,
        critical: true,
        reason: shortageReason,
      }))
  }

  async #read(): Promise<void> {
    const bytes = await ifExists(readFile(this.#path))
    if (!bytes) return
    const { clock } = this.#services
    const saved = new Float64Array(new Uint8Array(bytes).buffer, 0, Math.floor(bytes.length / numberBytes))
    const [time = 0] = saved
    const ageMs = Math.max(0, clock.now() - Math.abs(time))
    const { reservations } = this.table
    // 0.10.0 saved only ports and times.
    const [length, scale] = time > 0 ? [2, reservationFields.count] : [4, 1]
    for (let i = 1; i + length <= saved.length; i += length) {
      const [savedSlot = 0, savedMs = 0, timeoutMs = savedMs, owner = 0] = saved.subarray(i, i + length)
      const slot = savedSlot * scale
      const leftMs = savedMs - ageMs
      const isSlot = slot % reservationFields.count === 0 && slot in reservations
      // A damaged file must not block a port for longer than any service's timeout can.
      if (isSlot && leftMs > 0 && leftMs <= timerMsMax + lateReplyMs)
        reservations.set([clock.monotonic() + leftMs, timeoutMs, owner], slot)
    }
  }

  #save(): Promise<void> {
    this.#saving = this.#saving.then(() => this.#write()).catch((error) => this.#warn(error))
    return this.#saving
  }

  async #write(): Promise<void> {
    const { clock } = this.#services
    const [{ reservations }, now] = [this.table, clock.monotonic()]
    const { count, timeoutMs, owner } = reservationFields
    const saved = [-clock.now()]
    for (let slot = 0; slot < reservations.length; slot += count) {
      const leftMs = (reservations[slot] as number) - now
      if (leftMs > 0)
        saved.push(
          slot,
          leftMs,
          reservations[slot + timeoutMs] as number,
          reservations[slot + owner] as number,
        )
    }
    if (saved.length === 1) await rm(this.#path, { force: true })
    else {
      await writeFile(`${this.#path}.next`, Float64Array.from(saved))
      await rename(`${this.#path}.next`, this.#path)
    }
    this.#isFailing = false
  }

  #warn(error: unknown): void {
    if (!this.#isFailing)
      this.#services.logger.warn('reserved UDP source ports are not kept across a restart', { error })
    this.#isFailing = true
  }
}
