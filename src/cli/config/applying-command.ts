// Base class for commands that change the configuration: shows the plan, prompts for confirmation, applies,
// and prints the outcome.
import { Flags } from '@oclif/core'
import type { ZodType } from 'zod'
import { systemClock } from '../../base/clock.ts'
import { formatDuration } from '../../base/duration.ts'
import { shortNodeName } from '../../base/node-name.ts'
import {
  type ConfigurationReport,
  type ConfigurationRequest,
  configurationReport,
  type ReportedError,
} from '../../reports/configuration-change.ts'
import { shadowLines } from '../../reports/shadow-messages.ts'
import { type AdminAccess, callAdmin, failureOf } from '../admin-client.ts'
import { shellWord } from '../dev/shell.ts'
import { isTerminal, Printer } from '../printer.ts'
import { Progress } from '../progress.ts'
import { timeoutFlag } from '../timeout-flag.ts'
import { adminFlag, configFlag, jsonFlag, TroopCommand } from '../troop-command.ts'
import { changesIn, planLines, summaryLine } from './change-list.ts'
import { ChangeWatch } from './change-watch.ts'
import { confirmAfterShadow, confirmOperation } from './confirmation.ts'
import { printErrorLines, printErrors, withSkipUnknownHint } from './error-list.ts'
import { messageFlag } from './message-flag.ts'
import { type WatchReport, watchExitCodes, watchLines } from './watch-report.ts'

export const laggingExitCode = 3
const exitCodes = { differs: 2, lagging: laggingExitCode, unknown: 4, shadow: 7 }

/**
 * Error statuses whose body is still a report: errors in files, a stale plan, or a lost response to the
 * commit.
 */
const reportStatuses = [400, 409, 503]

export const applyFlags = {
  'dry-run': Flags.boolean({ description: 'show the plan without changing anything' }),
  yes: Flags.boolean({ char: 'y', description: 'skip the confirmation prompt' }),
  message: messageFlag,
  'exit-code': Flags.boolean({ description: 'with --dry-run, exit with code 2 if anything would change' }),
  'allow-failed': Flags.boolean({
    description: 'exit with code 0 if only failed nodes are missing the change',
  }),
  timeout: timeoutFlag('how long to wait for the nodes to confirm after the commit', 10_000),
  admin: adminFlag,
  config: configFlag,
  json: jsonFlag,
}

export interface ApplyOptions {
  readonly admin: string | undefined
  readonly config: string | undefined
  readonly 'dry-run': boolean
  readonly yes: boolean
  readonly 'exit-code': boolean
  readonly 'allow-failed': boolean
  readonly message?: string | undefined
  readonly timeout: number
  readonly json: boolean
  readonly 'show-secrets'?: boolean
  readonly 'planned-at'?: number | undefined
  readonly shadow?: number | undefined
  readonly 'allow-guard-changes'?: boolean
  readonly 'allow-unjudged'?: boolean
  readonly strict?: boolean
  readonly watch?: number | undefined
  readonly 'allow-opening'?: boolean
}

export abstract class ApplyingCommand extends TroopCommand {
  protected override printer = new Printer(process.stderr, true)
  /** Operations on existing entities that need a confirmation. */
  protected readonly confirmedOperations: readonly ('update' | 'delete')[] = ['delete']
  /** The hint for the error `outcome-unknown`. */
  protected retry = 'Run the command again. It applies only what is missing.'

  /** @param subject  describes the files in messages */
  protected async apply(
    admin: AdminAccess,
    files: Partial<ConfigurationRequest>,
    subject: string,
    flags: ApplyOptions,
  ): Promise<void> {
    const request = {
      ...files,
      message: flags.message,
      timeout_ms: flags.timeout,
      show_secrets: flags['show-secrets'],
    }
    // The node plans again when it applies, which takes seconds for a large file. So a separate plan is only
    // requested if a decision depends on it.
    const isReviewed = !flags.yes || flags['dry-run'] || flags.shadow !== undefined
    const plan = isReviewed ? await this.#plan(admin, request, flags) : undefined
    if (plan && !(await this.#review(plan, subject, flags))) return
    const watch = await this.#prepareWatch(admin, flags)
    const startedAt = systemClock.monotonic()
    const planned_at = flags['planned-at'] ?? plan?.position
    const report = await requestReport(
      admin,
      '/config/apply',
      { ...request, planned_at, list_routes: watch !== undefined },
      'Applying',
      configurationReport,
    )
    const tookMs = Math.round(systemClock.monotonic() - startedAt)
    if (!plan && !flags.json) this.printPlan(report)
    const shadowed = plan?.shadow && { shadow: plan.shadow }
    const printOutcome = (ended: ConfigurationReport) =>
      this.finish({ ...ended, ...shadowed }, subject, flags, tookMs)
    if (watch && report.outcome === 'saved') await this.#follow(watch, report, flags, printOutcome)
    else printOutcome(report)
  }

  /** @throws {AdminFailed}, also if the node has ignored `--shadow` or `--strict` */
  async #plan(
    admin: AdminAccess,
    request: object,
    { shadow, json, strict, ...flags }: ApplyOptions,
  ): Promise<ConfigurationReport> {
    const act = shadow ? `Comparing live requests with the plan for ${formatDuration(shadow)}` : 'Planning'
    if (shadow && !json && !isTerminal(process.stderr)) this.printer.plain(`${act} …`)
    return requestReport(
      admin,
      '/config/plan',
      {
        ...request,
        shadow_ms: shadow,
        strict,
        allow_guard_changes: flags['allow-guard-changes'],
        allow_unjudged: flags['allow-unjudged'],
      },
      act,
      configurationReport,
    )
  }

  async #prepareWatch(admin: AdminAccess, flags: ApplyOptions): Promise<ChangeWatch | undefined> {
    const { watch: durationMs, 'allow-opening': allowsOpening = false, timeout: timeoutMs } = flags
    if (durationMs === undefined) return undefined
    return ChangeWatch.prepare({ admin, durationMs, allowsOpening, timeoutMs, printer: this.printer })
  }

  /**
   * @param printOutcome  prints the outcome of the apply: immediately for text output, or together with the
   *   watch's outcome as one JSON value
   */
  async #follow(
    watch: ChangeWatch,
    report: ConfigurationReport,
    flags: ApplyOptions,
    printOutcome: (report: ConfigurationReport & { readonly watch?: WatchReport }) => void,
  ): Promise<void> {
    if (!flags.json) printOutcome(report)
    const watched = await watch.follow(report)
    if (flags.json) printOutcome({ ...report, watch: watched })
    else this.#printWatch(watched, report, flags)
    process.exitCode = watchExitCodes[watched.outcome] ?? process.exitCode
  }

  #printWatch(watched: WatchReport, { position }: ConfigurationReport, flags: ApplyOptions): void {
    const change = this.undoCommand(position, flags)
    const undo = this.undoCommand(watched.undo?.position ?? null, flags)
    for (const [severity, text, details] of watchLines(watched, { change, undo })) {
      if (severity === 'ok') this.output.plain(text)
      else this.printer.line(severity, text, details)
    }
  }

  /** Shows a plan, and returns whether to apply it. If not, the command's output is complete. */
  async #review(plan: ConfigurationReport, subject: string, flags: ApplyOptions): Promise<boolean> {
    if (!flags.json) this.printPlan(plan)
    if (plan.outcome === 'refused') this.finish(plan, subject, flags)
    else if (flags['dry-run']) this.endDryRun(plan, subject, flags)
    else {
      const rejection = await this.#confirm(plan, flags)
      if (!rejection) return true
      this.finish({ ...plan, outcome: 'refused', errors: [rejection] }, subject, flags)
    }
    return false
  }

  async #confirm(plan: ConfigurationReport, { yes, json }: ApplyOptions): Promise<ReportedError | undefined> {
    if (plan.shadow) return confirmAfterShadow(plan, yes, !json)
    const act = this.confirmedOperations.findLast((act) => plan[act] > 0)
    return act && confirmOperation(plan, act, !json)
  }

  /** @param remarks  printed as a separate paragraph before the summary line */
  protected printPlan(plan: ConfigurationReport, remarks: readonly string[] = []): void {
    printErrorLines(this.printer, plan.warnings)
    if (changesIn(plan) === 0) return
    const remarkLines = remarks.length > 0 ? [...remarks, ''] : []
    this.printLines([...planLines(plan, this.output.paint), '', ...remarkLines, summaryLine(plan)])
    if (plan.shadow) this.printLines(['', ...shadowLines(plan.shadow, shortNodeName)])
  }

  protected endDryRun(plan: ConfigurationReport, subject: string, flags: ApplyOptions): void {
    if (flags['exit-code'] && changesIn(plan) > 0) process.exitCode = exitCodes.differs
    if (flags.json) this.printJson(plan)
    else if (changesIn(plan) === 0)
      this.output.plain(`Nothing to change. ${describeUnchanged(plan, subject)}.`)
  }

  protected finish(report: ConfigurationReport, subject: string, flags: ApplyOptions, tookMs = 0): void {
    const { outcome, errors } = report
    if (outcome === 'refused') process.exitCode = errors[0]?.code.startsWith('shadow-') ? exitCodes.shadow : 1
    else if (outcome === 'unknown') process.exitCode = exitCodes.unknown
    else if (isIncomplete(report, flags)) process.exitCode = exitCodes.lagging
    if (flags.json) this.printJson(report)
    else if (outcome === 'refused')
      printErrors(this.printer, errors.map(withSkipUnknownHint), subject, 'Nothing was changed: ')
    else if (outcome === 'unknown')
      this.printer.line('error', `Perhaps saved: ${errors[0]?.message}.`, [this.retry])
    else this.#printDelivery(report, subject, flags, tookMs)
  }

  /**
   * Repeats the flags that choose the gateway, since the same change number means a different change on
   * another gateway.
   */
  protected undoCommand(change: number | string | null, { admin, config }: ApplyOptions): string {
    const gateway = admin ? ` --admin ${shellWord(admin)}` : config ? ` -c ${shellWord(config)}` : ''
    return `${this.programName} undo ${change}${gateway}`
  }

  #printDelivery(report: ConfigurationReport, subject: string, flags: ApplyOptions, tookMs: number): void {
    const nodeCount = `${report.applied} of ${report.nodes} nodes`
    const late = report.lagging.map(shortNodeName)
    const undoHint = changesIn(report) > 0 ? [`To undo it: ${this.undoCommand(report.position, flags)}`] : []
    if (late.length > 0) {
      const severity = isIncomplete(report, flags) ? 'error' : 'warn'
      const details = [...this.#adviceOnLagging(report, flags), ...undoHint]
      this.printer.line(severity, `On ${nodeCount}. Not yet on ${late.join(', ')}.`, details)
    } else if (report.outcome === 'unchanged')
      this.output.plain(`Nothing to change. ${describeUnchanged(report, subject)}, on ${nodeCount}.`)
    else this.output.plain([`On ${nodeCount} in ${tookMs} ms.`, ...undoHint].join(' '))
  }

  #adviceOnLagging({ lagging, failed = [] }: ConfigurationReport, flags: ApplyOptions): string[] {
    const lines = [
      `The change is saved, and ${lagging.length === 1 ? 'this node' : 'these nodes'} will get it later.`,
    ]
    const others = lagging.filter((name) => !failed.includes(name)).map(shortNodeName)
    if (failed.length > 0) {
      const subject =
        failed.length === 1 ? `${shortNodeName(failed[0] as string)} has` : `${failed.length} of them have`
      lines.push(
        `${subject} failed. To remove failed nodes: ${this.programName} cluster force-leave --failed`,
      )
    }
    if (flags['allow-failed'] && others.length > 0)
      lines.push(
        '--allow-failed does not skip nodes that respond or sent a heartbeat in the last 30 seconds: ' +
          `${others.join(', ')}`,
      )
    return lines
  }
}

/** Returns true if a node lacks the change, and the flags do not accept that. */
function isIncomplete({ lagging, failed = [] }: ConfigurationReport, flags: ApplyOptions): boolean {
  return lagging.length > (flags['allow-failed'] ? failed.length : 0)
}

/** @param act  the progress label, shown on a terminal if the request takes long */
export async function requestReport<Report extends Pick<ConfigurationReport, 'changes'>>(
  admin: AdminAccess,
  path: string,
  body: object,
  act: string,
  schema: ZodType<Report>,
): Promise<Report> {
  const progress = isTerminal(process.stderr) ? new Progress(process.stderr, act) : undefined
  try {
    const reply = await callAdmin(admin, path, { body, accepts: reportStatuses })
    const { data } = schema.safeParse(reply.body)
    if (data) return data
    throw failureOf(admin.url, reply)
  } finally {
    progress?.stop()
  }
}

/** `417 entities are as in kong.yml` */
function describeUnchanged({ keep }: ConfigurationReport, subject: string): string {
  return `${keep} ${keep === 1 ? 'entity is' : 'entities are'} as in ${subject}`
}
