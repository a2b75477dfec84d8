// The common part of commands that change the configuration: plan, question and outcome.
import { createWriteStream, openSync } from 'node:fs'
import { createInterface } from 'node:readline/promises'
import { ReadStream } from 'node:tty'
import { Flags } from '@oclif/core'
import { systemClock } from '../../base/clock.ts'
import {
  type ConfigurationReport,
  type ConfigurationRequest,
  configurationReport,
  type ReportedError,
} from '../../reports/configuration-change.ts'
import { type AdminAccess, askAdmin } from '../admin-client.ts'
import { AdminFailed } from '../errors.ts'
import { isTerminal, Printer } from '../printer.ts'
import { Progress } from '../progress.ts'
import { timeoutFlag } from '../timeout-flag.ts'
import { adminFlag, configFlag, jsonFlag, TroopCommand } from '../troop-command.ts'
import { planLines, sumLine } from './change-list.ts'
import { printErrors, printFaults, withRemedy } from './error-list.ts'

const exitCodes = { differs: 2, lagging: 3, unknown: 4 }

/** Refusals with a report: errors in files, an outdated plan, a lost answer to the commit. */
const reportStatuses = [400, 409, 503]

export const applyFlags = {
  'dry-run': Flags.boolean({ description: 'show the plan, change nothing' }),
  yes: Flags.boolean({ char: 'y', description: 'do not ask' }),
  message: Flags.string({ char: 'm', helpValue: '<text>', description: 'the reason, for troop history' }),
  'exit-code': Flags.boolean({ description: 'with --dry-run, exit with 2 if something would change' }),
  timeout: timeoutFlag('time to wait for the nodes, after the commit', 10_000),
  admin: adminFlag,
  config: configFlag,
  json: jsonFlag,
}

interface ApplyOptions {
  readonly 'dry-run': boolean
  readonly yes: boolean
  readonly 'exit-code': boolean
  readonly message?: string | undefined
  readonly timeout: number
  readonly json: boolean
  readonly 'planned-at'?: number | undefined
}

export abstract class ApplyingCommand extends TroopCommand {
  protected override printer = new Printer(process.stderr, true)
  /** Operations on existing entities that need a confirmation. */
  protected readonly asksAbout: readonly ('update' | 'delete')[] = ['delete']

  /** @param subject  names the files */
  protected async apply(
    admin: AdminAccess,
    files: Partial<ConfigurationRequest>,
    subject: string,
    flags: ApplyOptions,
  ): Promise<void> {
    const request = { ...files, message: flags.message, timeout_ms: flags.timeout }
    // The node plans again when it applies, which takes seconds for a large file. So it is asked for a plan only if
    // someone decides by it.
    const plan =
      flags.yes && !flags['dry-run'] ? undefined : await ask(admin, '/config/plan', request, 'Planning')
    if (plan && !(await this.#review(plan, subject, flags))) return
    const startedAt = systemClock.monotonic()
    const planned_at = flags['planned-at'] ?? plan?.position
    const report = await ask(admin, '/config/apply', { ...request, planned_at }, 'Applying')
    if (!plan && !flags.json) this.#printPlan(report)
    this.#end(report, subject, flags.json, Math.round(systemClock.monotonic() - startedAt))
  }

  /** Shows a plan, and returns whether to apply it. If not, the command's output is complete. */
  async #review(plan: ConfigurationReport, subject: string, flags: ApplyOptions): Promise<boolean> {
    if (!flags.json) this.#printPlan(plan)
    if (plan.outcome === 'refused') this.#end(plan, subject, flags.json)
    else if (flags['dry-run']) {
      if (flags['exit-code'] && changesIn(plan) > 0) process.exitCode = exitCodes.differs
      if (flags.json) this.printJson(plan)
      else if (changesIn(plan) === 0) this.output.plain(`Nothing to change. ${asIn(plan, subject)}.`)
    } else {
      const act = this.asksAbout.findLast((act) => plan[act] > 0)
      const refusal = act && (await agreementTo(plan, act, !flags.json && !process.env.CI))
      if (!refusal) return true
      this.#end({ ...plan, outcome: 'refused', errors: [refusal] }, subject, flags.json)
    }
    return false
  }

  #printPlan(plan: ConfigurationReport): void {
    printFaults(this.printer, plan.warnings)
    if (changesIn(plan) > 0) this.printLines([...planLines(plan, this.output.paint), '', sumLine(plan)])
  }

  #end(report: ConfigurationReport, subject: string, isJson: boolean, tookMs = 0): void {
    const { outcome, lagging, errors } = report
    if (outcome === 'refused') process.exitCode = 1
    else if (outcome === 'unknown') process.exitCode = exitCodes.unknown
    else if (lagging.length > 0) process.exitCode = exitCodes.lagging
    if (isJson) this.printJson(report)
    else if (outcome === 'refused')
      printErrors(this.printer, errors.map(withRemedy), subject, 'Nothing was changed: ')
    else if (outcome === 'unknown') {
      const remedy = 'Run the command again. It applies only what is missing.'
      this.printer.line('error', `Perhaps saved: ${errors[0]?.message}.`, [remedy])
    } else this.#printDelivery(report, subject, tookMs)
  }

  #printDelivery(report: ConfigurationReport, subject: string, tookMs: number): void {
    const place = `${report.applied} of ${report.nodes} nodes`
    // `<host>_<address>`: several nodes can run on one host.
    const late = report.lagging.map((name) => name.split('_').slice(0, 2).join('_'))
    if (late.length > 0) {
      const remedy = `The change is saved, and ${late.length === 1 ? 'this node gets' : 'these nodes get'} it later.`
      this.printer.line('error', `On ${place}. Not yet on ${late.join(', ')}.`, [remedy])
    } else if (report.outcome === 'unchanged')
      this.output.plain(`Nothing to change. ${asIn(report, subject)}, on ${place}.`)
    else this.output.plain(`On ${place} in ${tookMs} ms.`)
  }
}

/** @param act  shown on a terminal if it takes long */
async function ask(
  admin: AdminAccess,
  path: string,
  body: object,
  act: string,
): Promise<ConfigurationReport> {
  const progress = isTerminal(process.stderr) ? new Progress(process.stderr, act) : undefined
  try {
    const reply = await askAdmin(admin, path, { body, accepts: reportStatuses })
    const { data } = configurationReport.safeParse(reply.body)
    if (data) return data
    throw new AdminFailed(admin.url, `${reply.status} ${JSON.stringify(reply.body)}`, reply.status)
  } finally {
    progress?.stop()
  }
}

function changesIn(plan: ConfigurationReport): number {
  return plan.create + plan.update + plan.delete
}

/** `417 entities are as in kong.yml` */
function asIn({ keep }: ConfigurationReport, subject: string): string {
  return `${keep} ${keep === 1 ? 'entity is' : 'entities are'} as in ${subject}`
}

/** Returns why the deletes or updates may not happen, or undefined if someone agrees to them. */
async function agreementTo(
  plan: ConfigurationReport,
  act: 'update' | 'delete',
  mayAsk: boolean,
): Promise<ReportedError | undefined> {
  const count = plan[act]
  const isAll = changesIn(plan) === count
  const question = isAll
    ? `${act.replace(/^./, (first) => first.toUpperCase())} ${count}?`
    : `Apply all, and ${act} ${count}?`
  const answer = mayAsk ? await askTerminal(`${question} [y/N] `) : undefined
  if (/^y(es)?$/i.test(answer?.trim() ?? '')) return undefined
  const place = { file: null, line: null, entity: null, field: null }
  if (answer !== undefined) return { code: 'no-answer', message: 'the answer was no', hint: null, ...place }
  const wanted = `${count} ${act}${count === 1 ? ' needs' : 's need'} a yes`
  const hint = 'Look at them with --dry-run, then run it with --yes.'
  return { code: 'no-answer', message: `${wanted}, and nobody can be asked here.`, hint, ...place }
}

/** Asks at the terminal, since a file may come by standard input. Returns undefined without a terminal. */
async function askTerminal(question: string): Promise<string | undefined> {
  if (!process.stderr.isTTY && !process.stdout.isTTY) return undefined
  let terminal: number
  try {
    terminal = openSync('/dev/tty', 'r+')
  } catch {
    return undefined
  }
  // The stream of a file would keep the program running until another line is typed.
  const input = new ReadStream(terminal)
  const output = createWriteStream('/dev/tty')
  const lines = createInterface({ input, output })
  try {
    return await lines.question(question)
  } finally {
    lines.close()
    input.destroy()
    output.end()
  }
}
