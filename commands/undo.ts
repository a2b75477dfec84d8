import { Args, Flags } from '@oclif/core'
import { systemClock } from '../src/base/clock.ts'
import type { AdminAccess } from '../src/cli/admin-client.ts'
import {
  ApplyingCommand,
  type ApplyOptions,
  applyFlags,
  requestReport,
} from '../src/cli/config/applying-command.ts'
import { confirmOpenings, confirmOperation } from '../src/cli/config/confirmation.ts'
import { momentFlag } from '../src/cli/config/moment.ts'
import {
  formatUndoSelection,
  matchedLines,
  openingLines,
  parseUndoSelection,
  undoneLines,
} from '../src/cli/config/undo-text.ts'
import { showCustomStringsFlag } from '../src/cli/troop-command.ts'
import type { ReportedError } from '../src/reports/configuration-change.ts'
import { nameOfRange, type UndoReport, type UndoRequest, undoReport } from '../src/reports/undo.ts'

interface UndoOptions extends ApplyOptions {
  readonly 'allow-opening': boolean
}

export class Undo extends ApplyingCommand {
  static override summary = 'Undo changes across the cluster'
  static override description =
    'Shows the planned changes, asks for confirmation before deleting anything or opening up access, ' +
    'and applies all changes in a single transaction. Use "troop history" to find the change to undo. ' +
    '--by and --tags select whole changes from a range or --since. Undo a range that is too large in ' +
    'parts, newest first.'
  static override examples = [
    'troop undo 10432',
    'troop undo 10428..10432 --dry-run',
    'troop undo --since 10m --by deck',
    'troop undo route orders-write --message "the old path is still in use"',
  ]
  static override args = {
    change: Args.string({
      ignoreStdin: true,
      description: 'a change number, a range such as 10428..10432, or an entity type such as route',
    }),
    name: Args.string({
      ignoreStdin: true,
      description: 'name of the entity whose last change you want to undo',
    }),
  }
  static override flags = {
    since: momentFlag('undo the changes after this point, e.g. 10432, 10m, 21:40 or "2026-03-01 21:40"'),
    until: momentFlag('with --since, only undo changes up to this point'),
    by: Flags.string({
      helpValue: '<author>',
      description: 'only undo changes by this author; matches part of a name if there is no exact match',
    }),
    tags: Flags.string({
      helpValue: '<a,b>',
      description: 'only undo changes to entities with all of these tags',
    }),
    'allow-opening': Flags.boolean({
      description:
        'do not prompt if the undo would allow requests that are currently rejected (not implied by --yes)',
    }),
    'show-secrets': showCustomStringsFlag,
    ...applyFlags,
  }

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(Undo)
    const selection = parseUndoSelection(args.change, args.name, flags)
    const admin = await this.findAdmin(flags)
    const request = { ...selection, message: flags.message, show_secrets: flags['show-secrets'] }
    const plan = await requestReport(admin, '/config/undo/plan', request, 'Planning', undoReport)
    if (plan.outcome === 'refused') return this.finish(plan, 'the undo', flags)
    if (!flags.json) this.#printUndo(plan, flags.by)
    if (flags['dry-run']) return this.endDryRun(plan, subjectOf(plan), flags)
    const rejection = await confirmUndo(plan, flags)
    if (rejection) return this.finish({ ...plan, outcome: 'refused', errors: [rejection] }, 'the undo', flags)
    await this.#undo(admin, plannedChanges(selection, plan), plan, flags)
  }

  #printUndo(plan: UndoReport, by: string | undefined): void {
    this.printLines([...matchedLines(plan, by), ...undoneLines(plan, systemClock.now()), ''])
    this.printPlan(plan, openingLines(plan, this.output.paint))
  }

  async #undo(
    admin: AdminAccess,
    selection: Partial<UndoRequest>,
    plan: UndoReport,
    flags: UndoOptions,
  ): Promise<void> {
    const request = {
      ...selection,
      planned_at: plan.position,
      allow_opening: flags['allow-opening'] || plan.openings.length > 0,
      message: flags.message,
      timeout_ms: flags.timeout,
      show_secrets: flags['show-secrets'],
    }
    this.retry = `Run ${this.undoCommand(formatUndoSelection(selection), flags)}. It changes nothing if the undo was saved.`
    const startedAt = systemClock.monotonic()
    const report = await requestReport(admin, '/config/undo', request, 'Undoing', undoReport)
    const subject = report.outcome === 'refused' ? 'the undo' : subjectOf(plan)
    this.finish(report, subject, flags, Math.round(systemClock.monotonic() - startedAt))
  }
}

/** Pins the request to the change numbers in the plan, since newer changes may exist by now. */
function plannedChanges(
  { since, actor, tags }: Partial<UndoRequest>,
  plan: UndoReport,
): Partial<UndoRequest> {
  const { position, until } = rangeOf(plan)
  const start = since === undefined ? { position } : { since }
  return { ...start, until, ...(actor && { actor }), ...(tags && { tags }) }
}

function rangeOf({ undoes }: UndoReport): { position: number; until: number } {
  return { position: undoes[0]?.position ?? 0, until: undoes.at(-1)?.position ?? 0 }
}

function subjectOf(plan: UndoReport): string {
  return `the configuration before ${nameOfRange(rangeOf(plan))}`
}

/**
 * Prompts for confirmation if needed, and returns an error if it is not given. A single prompt covers both
 * deletions and openings (changes that allow requests that are currently rejected).
 */
async function confirmUndo(plan: UndoReport, flags: UndoOptions): Promise<ReportedError | undefined> {
  const canPrompt = !flags.yes && !flags.json
  if (plan.openings.length > 0 && !flags['allow-opening']) return confirmOpenings(plan, canPrompt)
  return plan.delete > 0 && !flags.yes ? confirmOperation(plan, 'delete', canPrompt) : undefined
}
