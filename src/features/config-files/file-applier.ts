// Applies configuration files to the cluster (`troop start --apply`): before the node serves, and whenever
// the files change.
import { createHash } from 'node:crypto'
import { fileActor, readAppliedFile } from '../../admin/declarative/applied-file.ts'
import {
  createRunner,
  maxExpandedSize,
  type RunInChildProcess,
} from '../../admin/declarative/configuration-service.ts'
import { describeFileIssue } from '../../admin/declarative/errors.ts'
import type { NodeMemory } from '../../admin/declarative/inline-bytes.ts'
import { contentsOf, inlineFiles, type NamedFile } from '../../admin/declarative/reading/input-files.ts'
import type { LogView } from '../../admin/server/log-view.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import { ServerFull } from '../../datastore/postgres/errors.ts'
import { asOutage } from '../../datastore/postgres/outage.ts'
import type { Store, WriteResult } from '../../datastore/rows/store.ts'
import type { PluginType } from '../../model/entities/plugins.ts'
import { GatewayModel, type ModelOptions } from '../../model/model.ts'
import { type NodeCapabilities, PluginUnavailable } from '../../model/row-needs.ts'
import type { SystemServices } from '../../node/host/datastore.ts'
import { FilesRefused } from '../../node/host/errors.ts'
import {
  type ConfigurationRequest,
  configurationRequest,
  type ReportedError,
} from '../../reports/configuration-change.ts'
import { FileWatch } from './file-watch.ts'

export interface FileApplierOptions extends Pick<ModelOptions, 'streamListeners'> {
  /** Files and directories. */
  readonly names: readonly string[]
  /** The text of one more file. */
  readonly text?: string | undefined
  /** How to read them. */
  readonly reading: Pick<ConfigurationRequest, 'env' | 'skip_unknown'>
  /** Returns the plugins as of the last reload. */
  readonly plugins: () => readonly PluginType[]
  readonly capabilities: NodeCapabilities
  readonly store: Store
  /**
   * Compares large files with the stored rows in a child process, so that this node keeps serving meanwhile.
   */
  readonly runInChildProcess?: RunInChildProcess
  readonly memory?: NodeMemory
  readonly publish: (written: WriteResult) => Promise<DeliveryReport>
  readonly log: Pick<LogView, 'watch'>
  /** Name of this node. */
  readonly node: string
  readonly services: SystemServices
}

/** Of several nodes that apply files at once, one succeeds in each attempt. */
const attemptsMax = 50
const attemptDelayMs = 200

/**
 * The most attempts that the datastore may reject. An attempt can run into a deadlock, or wait too long for a
 * lock.
 */
const rejectionsMax = 5

/**
 * The most waits for this node to apply its own write. Each takes 5 s, and a large file causes a full reload.
 */
const publicationsMax = 12

/** Retry interval while the datastore is unreachable. */
const retryMs = 2000

export class FileApplier {
  readonly #options: FileApplierOptions
  readonly #watch: FileWatch
  readonly #logger: Logger
  readonly #stopping = new AbortController()
  /** The digest of this node's files. */
  #digest: string | undefined
  /** The digest of another node's files that a warning has already been logged for. */
  #reportedDigest: string | null = null
  #isRejected = false

  constructor(options: FileApplierOptions) {
    const { names, services } = options
    this.#options = options
    this.#logger = services.logger.scope('node')
    this.#watch = new FileWatch(names, services.clock, this.#logger)
  }

  /**
   * Applies the files, and applies them again when they change.
   * @param onOutage  called after each attempt that found the datastore unreachable or busy; startup fails if
   *   it throws
   * @returns  messages about the skipped parts of the files, for the operator
   * @throws {FilesRefused} with all errors
   * @throws {DatastoreAway} without `onOutage`
   */
  async start(onOutage?: (error: unknown) => Promise<void>): Promise<readonly string[]> {
    const { signal } = this.#stopping
    let files = await this.#watch.next(signal)
    while (files && !signal.aborted) {
      try {
        const omitted = await this.#apply(files, true)
        this.follow()
        return omitted
      } catch (error) {
        if (error instanceof PluginUnavailable || codeOf(error) === 'nodes-lack-memory')
          return this.#postpone(error as Error)
        const outage = asOutage(error)
        if (!outage || !onOutage || signal.aborted) throw error
        await onOutage(outage)
        await this.#options.services.clock.sleep(retryMs, signal)
        // Other nodes may have applied newer files by the end of the outage.
        this.#watch.repeat()
        files = await this.#watch.next(signal)
      }
    }
    return []
  }

  /** Replaces `start` in a node that is already serving: errors in the files are only logged. */
  follow(): void {
    const { signal } = this.#stopping
    if (signal.aborted) return
    const compare = () =>
      void this.#compare().catch((error) => this.#logger.debug('files not compared', { error }))
    const watcher = this.#options.log.watch({
      apply: (changes) => {
        if (changes.some((change) => change.actor === fileActor)) compare()
      },
      onGap: compare,
    })
    signal.addEventListener('abort', () => watcher.end())
    void this.#follow()
  }

  stop(): void {
    this.#stopping.abort()
  }

  /** Applies rejected files again: a reload may have brought a plugin that they need. */
  retry(): void {
    if (this.#isRejected) this.#watch.repeat()
  }

  /** Startup continues, since data planes need a running control plane to announce their new plugin. */
  #postpone({ message }: Error): string[] {
    this.#watch.repeat()
    this.follow()
    return [`The files have not been applied yet because ${message}`]
  }

  async #follow(): Promise<void> {
    const { signal } = this.#stopping
    let isDelayed = false
    while (!signal.aborted) {
      try {
        const files = await this.#watch.next(signal)
        if (files) await this.#apply(files)
        isDelayed = false
        this.#isRejected = false
      } catch (error) {
        this.#isRejected = error instanceof FilesRefused
        if (error instanceof FilesRefused) {
          this.#logger.error('files refused, nothing was changed', { errors: error.errors.map(describe) })
          continue
        }
        if (!isDelayed) this.#logger.warn('files not applied yet, trying again', { error })
        isDelayed = true
        this.#watch.repeat()
        await this.#options.services.clock.sleep(retryMs, signal)
      }
    }
  }

  /**
   * @param isStart  the node is not serving yet, so it does the work itself if Postgres has no connection for
   *   a child process
   * @returns  messages about the skipped parts of the files
   * @throws {FilesRefused} {DatastoreAway}
   */
  async #apply(watched: readonly NamedFile[], isStart = false): Promise<readonly string[]> {
    const { plugins, store, node, reading, services, runInChildProcess, streamListeners, capabilities } =
      this.#options
    const { clock, random } = services
    const files = [...watched, ...inlineFiles(this.#options.text)]
    const request = configurationRequest.parse({ ...readContents(files, reading.env), ...reading })
    const texts = request.files.map(({ text }) => text)
    const digest = createHash('sha256')
      .update(JSON.stringify([texts, request.environment]))
      .digest('hex')
    this.#digest = digest
    const model = new GatewayModel({ plugins: plugins(), clock, random, streamListeners })
    const inThisThread = { model, clock, random, store, capabilities }
    let { run } = createRunner({ ...inThisThread, runInChildProcess, memory: this.#options.memory })
    const characters = maxExpandedSize(request.files)
    for (let attempt = 1; ; attempt++) {
      const before = await readAppliedFile(store)
      const apply = run(characters, (service) => service.apply(request, fileActor, { before, digest, node }))
      const applied = await apply.catch((error) => {
        if (codeOf(error) !== 'datastore-error' || attempt >= rejectionsMax) throw error
        if (isStart && error instanceof ServerFull) run = createRunner(inThisThread).run
      })
      if (applied?.written) {
        const { report, written } = applied
        const { lagging } = await this.#publish(written)
        const { create, update, delete: removed } = report
        const fields = { files: this.#options.names, create, update, delete: removed, lagging }
        const replacesOtherFiles = before.digest !== digest && before.node !== null && before.node !== node
        this.#logger.info('files applied', replacesOtherFiles ? { ...fields, replaced: before.node } : fields)
        this.#reportedDigest = null
        return this.#logWarnings(report.warnings)
      }
      const errors = applied?.report.errors ?? []
      if (errors[0]?.code === 'plugin-unavailable') throw new PluginUnavailable(errors[0].message)
      const isFinal = !errors.every(({ code }) => code === 'rows-changed' || code === 'outcome-unknown')
      if (isFinal || attempt === attemptsMax) throw new FilesRefused(errors)
      await clock.sleep(attemptDelayMs * random.fraction(), this.#stopping.signal)
    }
  }

  /** @returns  the warnings about skipped parts of the files */
  #logWarnings(all: readonly ReportedError[]): readonly string[] {
    const omitted = all.filter(({ code }) => code === 'not-supported').map(describe)
    const warnings = all.filter(({ code }) => code !== 'not-supported').map(describe)
    if (omitted.length > 0) this.#logger.warn('parts of the files were left out', { omitted })
    if (warnings.length > 0) this.#logger.warn('applied files may have mistakes', { warnings })
    return omitted
  }

  async #publish(written: WriteResult): Promise<DeliveryReport> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#options.publish(written)
      } catch (error) {
        const isFinal = attempt === publicationsMax || this.#stopping.signal.aborted
        if (codeOf(error) !== 'not-reached' || isFinal) throw error
      }
    }
  }

  /** Logs one warning if another node has applied different files. */
  async #compare(): Promise<void> {
    const { digest, node } = await readAppliedFile(this.#options.store)
    if (digest === this.#digest || digest === this.#reportedDigest) return
    this.#reportedDigest = digest
    const { names } = this.#options
    this.#logger.warn('another node has applied other files, which count now', { files: names, node })
  }
}

function describe(error: ReportedError): string {
  return describeFileIssue(error) + (error.hint === null ? '' : ` (${error.hint})`)
}

/** @throws {FilesRefused} */
function readContents(files: readonly NamedFile[], env: boolean): ReturnType<typeof contentsOf> {
  try {
    return contentsOf(files, env)
  } catch (error) {
    throw FilesRefused.unreadable(error)
  }
}
