// Finds the stored rows that this node can't run, and the certificates that are about to expire, before a
// request runs into them. It only reports: workers reject requests based on their own checks.
//
// It checks all rows in the background at startup and after large changes, and each changed row as it is
// applied.
import type { LogView } from '../../admin/server/log-view.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import type { SuspectTable } from '../../datastore/rows/suspect-rows.ts'
import type { RowChange } from '../../event-log/event.ts'
import type { VaultSources } from '../../model/secrets/vault-values.ts'
import { gatewayTables } from '../../model/stored.ts'
import { isStreamRoute } from '../../model/stream-plugins.ts'
import { Vaults } from '../../proxy/routing/plans/vaults.ts'
import { describeProblem, type RowProblem } from '../../reports/row-problem.ts'
import { type CertificateExpiry, Findings, problemsOf, type Subject } from './findings.ts'
import type { Finding, RowCheck } from './row-checks.ts'

export interface ProblemMonitorDeps {
  readonly catalog: Pick<AgentCatalog, 'rows'>
  readonly log: Pick<LogView, 'watch'>
  readonly readSuspects: (tables: readonly SuspectTable[]) => Promise<ReadonlyMap<string, readonly Row[]>>
  /**
   * Returns problems that no check of a row finds: failed jobs of plugins, lost changes, and rows that cannot
   * be decrypted.
   */
  readonly otherProblems?: () => readonly RowProblem[]
  readonly vaultSources: () => VaultSources
  readonly clock: Clock
  readonly logger: Logger
}

/** What is checked. A reload of the node replaces it. */
export interface ProblemSources {
  readonly checks: readonly RowCheck[]
  /** Findings about the files that settings refer to, by setting. */
  readonly settings: Readonly<Record<string, readonly Finding[]>>
}

/** A scan works this long, then pauses, so that it takes a fifth of the main thread at most. */
const sliceMs = 2
const pauseMs = 8
/** Delay before a scan that could not read from Postgres is retried. */
const retryMs = 10_000
/** Certificates approach their expiry without any change, so they are checked periodically. */
const expiryCheckMs = 60 * 60 * 1000

export class ProblemMonitor {
  readonly #deps: ProblemMonitorDeps
  #sources: ProblemSources = { checks: [], settings: {} }
  #findings = new Findings()
  #vaults = this.#newVaults()
  #streamRoutes: readonly Row[] = []
  /** Changes that were applied since the running scan began: they are newer than the rows that it reads. */
  #changedMeanwhile: RowChange[] | undefined
  /** Incremented for each scan, so that an older scan aborts. */
  #scans = 0
  #logged = new Set<string>()
  #watch: { end(): void } | undefined
  #retry: Timer | undefined
  #expiryCheck: Timer | undefined

  constructor(deps: ProblemMonitorDeps) {
    this.#deps = deps
  }

  /** Problems that cause requests to be rejected (`closes`) come first. */
  get problems(): readonly RowProblem[] {
    const { clock, otherProblems } = this.#deps
    const all = [...this.#findings.problems(clock.now()), ...(otherProblems?.() ?? [])]
    return all.sort((a, b) => Number(b.closes) - Number(a.closes))
  }

  /** The certificate that expires next comes first. */
  get certificates(): readonly CertificateExpiry[] {
    return this.#findings.certificates()
  }

  /** Resolves after the first scan. Never rejects. */
  start(sources: ProblemSources): Promise<void> {
    this.#watch = this.#deps.log.watch({
      apply: (changes) => this.#apply(changes),
      onGap: () => void this.#scan(),
    })
    this.#checkExpiryLater()
    return this.reload(sources)
  }

  reload(sources: ProblemSources): Promise<void> {
    this.#sources = sources
    return this.#scan()
  }

  /** Rescans all rows after a change outside the event log: a vault file, or a late compile error. */
  scanAgain(): void {
    if (this.#watch) void this.#scan()
  }

  /** Logs the entries of `otherProblems` that are new. */
  logOthers(): void {
    this.#log(this.#deps.otherProblems?.() ?? [])
  }

  stop(): void {
    this.#scans++
    this.#watch?.end()
    this.#watch = undefined
    this.#retry?.cancel()
    this.#expiryCheck?.cancel()
  }

  #apply(changes: readonly RowChange[]): void {
    if (changes.some(concernsOtherRows)) return void this.#scan()
    this.#changedMeanwhile?.push(...changes)
    for (const change of changes) this.#log(this.#recordChange(this.#findings, change))
  }

  #recordChange(findings: Findings, { entity, old, new: row }: RowChange): RowProblem[] {
    const check = this.#sources.checks.find(({ table }) => table.name === entity)
    if (!check) return []
    const subject = subjectOf(check, (row ?? old) as Row)
    const found = row ? this.#find(check, row) : []
    findings.set(subject, found)
    return problemsOf(subject, found, this.#deps.clock.now())
  }

  /** Manual SQL can have written anything, so a check that throws is a finding, too. */
  #find(check: RowCheck, row: Row): readonly Finding[] {
    try {
      return check.find(row, this.#vaults, this.#streamRoutes, () => this.scanAgain())
    } catch (error) {
      return [
        { field: null, closes: false, reason: `the entity is not in a format that Troop writes (${error})` },
      ]
    }
  }

  async #scan(): Promise<void> {
    const { catalog, clock } = this.#deps
    const scan = ++this.#scans
    const changes: RowChange[] = []
    this.#changedMeanwhile = changes
    this.#retry?.cancel()
    const suspects = await this.#readSuspects(scan)
    if (scan !== this.#scans) return
    this.#vaults = this.#newVaults()
    for (const row of catalog.rows(gatewayTables.vaults)) this.#vaults.insert(row)
    this.#streamRoutes = catalog.rows(gatewayTables.routes).filter(isStreamRoute)

    const findings = new Findings()
    let sliceEndMs = clock.monotonic() + sliceMs
    for (const check of this.#sources.checks) {
      const { table } = check
      for (const row of [...(table.whole ? catalog.rows(table) : []), ...(suspects.get(table.name) ?? [])]) {
        findings.set(subjectOf(check, row), this.#find(check, row))
        if (clock.monotonic() < sliceEndMs) continue
        await clock.sleep(pauseMs)
        if (scan !== this.#scans) return
        sliceEndMs = clock.monotonic() + sliceMs
      }
    }
    this.#finishScan(findings, changes)
  }

  /** Without Postgres, the rows in memory are checked alone, and the scan is repeated. */
  async #readSuspects(scan: number): Promise<ReadonlyMap<string, readonly Row[]>> {
    const { readSuspects, clock, logger } = this.#deps
    try {
      return await readSuspects(
        this.#sources.checks.flatMap(({ table, suspects }) => (suspects ? { table, suspects } : [])),
      )
    } catch (error) {
      logger.debug('stored rows could not be checked', { error })
      if (scan === this.#scans) this.#retry = clock.after(retryMs, () => void this.#scan())
      return new Map()
    }
  }

  #finishScan(findings: Findings, changes: readonly RowChange[]): void {
    for (const change of changes) this.#recordChange(findings, change)
    for (const [id, found] of Object.entries(this.#sources.settings))
      findings.set({ entity: 'settings', id, name: null }, found)
    this.#changedMeanwhile = undefined
    this.#findings = findings
    this.#logAll()
  }

  #checkExpiryLater(): void {
    this.#expiryCheck = this.#deps.clock.after(expiryCheckMs, () => {
      this.#logAll()
      this.#checkExpiryLater()
    })
  }

  /** Forgets problems that are resolved, so that they are logged again if they return. */
  #logAll(): void {
    const { problems } = this
    this.#log(problems)
    this.#logged = new Set(problems.map(describeProblem))
  }

  #log(problems: readonly RowProblem[]): void {
    const { logger } = this.#deps
    for (const problem of problems) {
      const text = describeProblem(problem)
      if (this.#logged.has(text)) continue
      this.#logged.add(text)
      const { closes, name: row, ...fields } = problem
      if (closes) logger.error('a stored row cannot run, and closes what it concerns', { ...fields, row })
      else logger.warn('a row or a setting needs attention', { ...fields, row })
    }
  }

  /** The vaults get no logger, since a missing value is reported as a problem. */
  #newVaults(): Vaults {
    return new Vaults(() => this.#deps.vaultSources())
  }
}

/**
 * Returns true if a change can affect the findings of other rows. A changed vault can change the value of any
 * reference. A changed stream route can conflict with any plugin, which then makes it reject connections.
 */
function concernsOtherRows({ entity, old, new: row }: RowChange): boolean {
  if (entity === gatewayTables.routes.name) return [old, row].some((route) => route && isStreamRoute(route))
  return entity === gatewayTables.vaults.name
}

function subjectOf({ entity }: RowCheck, { id, name }: Row): Subject {
  return { entity, id: String(id), name: typeof name === 'string' ? name : null }
}
