// `config apply --watch`: compares the responses before and after a change, and undoes it if they have got
// worse.
import { Flags } from '@oclif/core'
import type { Rise } from '../../admin/history/regression-check.ts'
import {
  maxWatchMs,
  readIntervalMs,
  type WatchResult,
  watchResponses,
} from '../../admin/history/response-watch.ts'
import { systemClock } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { ResponseList } from '../../reports/cluster-activity.ts'
import {
  type ConfigurationReport,
  changeMessage,
  type TouchedRoute,
} from '../../reports/configuration-change.ts'
import { type UndoReport, undoReport } from '../../reports/undo.ts'
import { type AdminAccess, callAdmin } from '../admin-client.ts'
import { AdminFailed } from '../errors.ts'
import { untilInterrupted } from '../interrupt.ts'
import { isTerminal, type Printer } from '../printer.ts'
import { Progress } from '../progress.ts'
import { durationFlag } from '../timeout-flag.ts'
import { describeRise, type WatchReport, watchingLine } from './watch-report.ts'

export const watchFlags = {
  watch: durationFlag('monitor responses for this long, e.g. 60s, and undo the change if they get worse', {
    min: readIntervalMs,
    max: maxWatchMs,
  }),
  'allow-opening': Flags.boolean({
    dependsOn: ['watch'],
    description:
      'with --watch, undo the change even if that would allow requests that are currently rejected',
  }),
}

export interface ChangeWatchOptions {
  readonly admin: AdminAccess
  readonly durationMs: number
  /** `--allow-opening`: undo even if that lets through requests that are currently rejected. */
  readonly allowsOpening: boolean
  /** Limit of the wait for the nodes, after an undo. */
  readonly timeoutMs: number
  /** For progress. */
  readonly printer: Printer
}

/** Longer than a node waits for replies from the other nodes. */
const readLimitMs = 20_000

export class ChangeWatch {
  readonly #options: ChangeWatchOptions
  readonly #before: ResponseList

  /**
   * Reads the responses of the time before a change.
   * @throws {AdminFailed}
   */
  static async prepare(options: ChangeWatchOptions): Promise<ChangeWatch> {
    const { admin } = options
    const { body } = await callAdmin(admin, '/cluster/traffic/responses')
    return new ChangeWatch(options, body as ResponseList)
  }

  private constructor(options: ChangeWatchOptions, before: ResponseList) {
    this.#options = options
    this.#before = before
  }

  /** Never rejects: the change is saved, so no failure may look like a rejected apply. */
  async follow(change: ConfigurationReport): Promise<WatchReport> {
    const { routes = [] } = change
    const nothing = { before: null, after: null, rises: [], unjudged: [], unanswered: [] }
    const unwatched = { ...nothing, watchedMs: 0, undo: null, failure: null }
    if (routes.length === 0) return { outcome: 'no-routes', ...unwatched }
    const startMs = systemClock.monotonic()
    const watched = await this.#watch(routes)
    if (!watched)
      return {
        outcome: 'interrupted',
        ...unwatched,
        watchedMs: Math.round(systemClock.monotonic() - startMs),
      }
    const { verdict, failure, watchedMs, ...figures } = watched
    const found = { ...unwatched, ...figures, watchedMs: Math.round(watchedMs) }
    if (verdict === 'worse') return { ...found, ...(await this.#undo(change, watched)) }
    if (failure) return { ...found, outcome: 'unwatched', failure: describeError(failure) }
    return { ...found, outcome: verdict }
  }

  /** Returns undefined after Ctrl-C. */
  async #watch(routes: readonly TouchedRoute[]): Promise<WatchResult | undefined> {
    const { durationMs, printer } = this.#options
    let watched: WatchResult | undefined
    let progress: Progress | undefined
    await untilInterrupted(async (signal) => {
      printer.plain(watchingLine(routes, durationMs))
      if (isTerminal(process.stderr)) progress = new Progress(process.stderr, 'Watching')
      const read = (since: number, openMs: number) => this.#read(since, openMs, signal)
      watched = await watchResponses({
        routes,
        before: this.#before,
        durationMs,
        read,
        clock: systemClock,
        signal,
      })
    })
    progress?.stop()
    return watched
  }

  async #read(since: number, openMs: number, interrupt: AbortSignal): Promise<ResponseList> {
    const signal = AbortSignal.any([interrupt, AbortSignal.timeout(readLimitMs)])
    const path = `/cluster/traffic/responses?since=${since}&open_ms=${openMs}`
    const { body } = await callAdmin(this.#options.admin, path, { signal })
    return body as ResponseList
  }

  /**
   * The node rejects an undo that would let currently rejected requests through, unless the request allows
   * it. It also checks the digest, so that it does not undo a different change that has the same position
   * after a restore or a failover.
   */
  async #undo(
    { position, digest }: ConfigurationReport,
    { rises }: WatchResult,
  ): Promise<Pick<WatchReport, 'outcome' | 'undo' | 'failure'>> {
    const { admin, allowsOpening, timeoutMs } = this.#options
    // The name of a route can be too long for a message, which must not keep the undo from happening.
    const { data: message } = changeMessage.safeParse(
      `--watch undid ${position}: ${describeRise(rises[0] as Rise)}`,
    )
    const body = { position, digest, message, allow_opening: allowsOpening, timeout_ms: timeoutMs }
    try {
      const reply = await callAdmin(admin, '/config/undo', { body, accepts: [400, 409, 503] })
      const { data: undo } = undoReport.safeParse(reply.body)
      if (!undo) throw new AdminFailed(admin.url, `${reply.status} ${JSON.stringify(reply.body)}`)
      return { outcome: outcomeOf(undo), undo, failure: null }
    } catch (error) {
      return { outcome: 'unknown', undo: null, failure: describeError(error) }
    }
  }
}

function outcomeOf({ outcome, errors }: UndoReport): WatchReport['outcome'] {
  if (outcome === 'refused') return errors[0]?.code === 'change-lost' ? 'lost' : 'left'
  return outcome === 'unknown' ? 'unknown' : 'undone'
}
