import { Args, Errors, Flags } from '@oclif/core'
import { FileMissing } from '../../src/admin/declarative/errors.ts'
import { contentsOf, describeFiles, readFiles } from '../../src/admin/declarative/reading/input-files.ts'
import { systemClock } from '../../src/base/clock.ts'
import { splitList } from '../../src/base/list.ts'
import { type AdminAccess, callAdmin, failureOf, withQuery } from '../../src/cli/admin-client.ts'
import { planLines } from '../../src/cli/config/change-list.ts'
import { printErrorLines, printErrors, withSkipUnknownHint } from '../../src/cli/config/error-list.ts'
import { momentForms, parseMoment } from '../../src/cli/config/moment.ts'
import { Printer } from '../../src/cli/printer.ts'
import {
  adminFlag,
  configFlag,
  jsonFlag,
  showSecretsFlag,
  TroopCommand,
} from '../../src/cli/troop-command.ts'
import {
  type ConfigurationRequest,
  configurationReport,
  type Moment,
  type ReportedError,
} from '../../src/reports/configuration-change.ts'
import { type ConfigurationDifference, configurationDifference } from '../../src/reports/history.ts'

/** When comparing with files, `to` is null. `from` is also null if the files have errors. */
interface Difference extends Omit<ConfigurationDifference, 'from' | 'to'> {
  readonly from: number | null
  readonly to: number | null
  readonly errors: readonly ReportedError[]
  readonly warnings: readonly ReportedError[]
}

const differsExitCode = 2

export class ConfigDiff extends TroopCommand {
  static override summary = 'Compare the configuration over time or with a file'
  static override description =
    'Shows the changes needed to get from the first argument to the second. Each argument is ' +
    `${momentForms}; the second can also be one or more files. A single argument is compared with the ` +
    'current configuration. Write a file that is named like a number as ./10400.'
  static override examples = [
    'troop config diff 2h',
    'troop config diff 10400 10432',
    'troop config diff kong.yml --exit-code',
    'troop config diff "2026-03-01 12:00" kong.yml',
  ]
  static override args = {
    sides: Args.string({
      description: 'change numbers or times, followed by files, directories, or - for stdin',
      required: true,
      multiple: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    tags: Flags.string({
      helpValue: '<a,b>',
      description: 'only compare the files with entities that have all of these tags',
    }),
    'skip-unknown': Flags.boolean({
      description: 'skip plugins and entities that this gateway does not support',
    }),
    env: Flags.boolean({
      description: 'expand environment variables such as $X in the files, with or without braces',
    }),
    'exit-code': Flags.boolean({ description: 'exit with code 2 if there are differences' }),
    'show-secrets': showSecretsFlag,
    admin: adminFlag,
    config: configFlag,
    json: jsonFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(ConfigDiff)
    const { from, to, paths } = parseSides(args.sides)
    if (paths.length === 0 && flags.tags !== undefined) throw new Errors.CLIError('--tags requires files')
    const files =
      paths.length > 0 ? await readFiles(paths, this.callerDir).catch(rethrowWithTimeFormats) : undefined
    const admin = await this.findAdmin(flags)
    const scope = {
      tags: splitList(flags.tags ?? ''),
      skip_unknown: flags['skip-unknown'],
      show_secrets: flags['show-secrets'],
    }
    const difference = files
      ? await compareFiles(admin, { ...contentsOf(files, flags.env), ...scope }, from)
      : await compareMoments(admin, { from, to, show_secrets: flags['show-secrets'] })
    if (difference.errors.length > 0) process.exitCode = 1
    else if (flags['exit-code'] && difference.changes.length > 0) process.exitCode = differsExitCode
    if (flags.json) this.printJson(difference)
    else this.#print(difference, files ? describeFiles(files) : `change ${difference.to}`)
  }

  #print(difference: Difference, toLabel: string): void {
    const { from, changes, errors, warnings } = difference
    printErrorLines(this.printer, warnings)
    if (errors.length > 0) printErrors(this.printer, errors.map(withSkipUnknownHint), toLabel)
    else if (changes.length === 0) this.output.plain(`No difference between change ${from} and ${toLabel}.`)
    else {
      const summary = `From change ${from} to ${toLabel}: ${formatCounts(difference)}.`
      this.printLines([...planLines(difference, this.output.paint), '', summary])
    }
  }
}

function parseSides(sides: readonly string[]) {
  const nowMs = systemClock.now()
  const parsed = sides.map((side) => parseMoment(side, nowMs))
  const paths = sides.filter((_, i) => parsed[i] === undefined)
  const moments = parsed.filter((moment) => moment !== undefined)
  const isInOrder = parsed.slice(0, moments.length).every((moment) => moment !== undefined)
  if (!isInOrder || moments.length > (paths.length > 0 ? 1 : 2))
    throw new Errors.CLIError(
      'Expected one or two change numbers or times, or at most one of them followed by files',
    )
  return { from: moments[0], to: moments[1], paths }
}

/**
 * An unparsable time is treated as a file name, so add the accepted time formats to the "file missing" error.
 */
function rethrowWithTimeFormats(error: unknown): never {
  if (!(error instanceof FileMissing) || error.hint !== undefined) throw error
  throw new FileMissing(error.message, `expected a file, ${momentForms}`)
}

/** Compares the configuration at two moments. A moment is a change number or a time. */
async function compareMoments(
  admin: AdminAccess,
  query: Readonly<Record<string, unknown>>,
): Promise<Difference> {
  const { body } = await callAdmin(admin, withQuery('/config/diff', query))
  return { ...configurationDifference.parse(body), errors: [], warnings: [] }
}

/** The files are treated as the complete configuration, so entities that they lack count as differences. */
async function compareFiles(
  admin: AdminAccess,
  request: Partial<ConfigurationRequest>,
  at: Moment | undefined,
): Promise<Difference> {
  const reply = await callAdmin(admin, '/config/plan', {
    body: { ...request, prune: true, at },
    accepts: [400],
  })
  const { data: plan } = configurationReport.safeParse(reply.body)
  if (!plan) throw failureOf(admin.url, reply)
  const { position: from, create, update, changes, errors, warnings } = plan
  return { from, to: null, create, update, delete: plan.delete, changes, errors, warnings }
}

/** Formats the counts, e.g. `2 created, 1 deleted`. */
function formatCounts({ create, update, delete: deleted }: Difference): string {
  const counts = Object.entries({ created: create, changed: update, deleted })
  return counts.flatMap(([word, count]) => (count > 0 ? [`${count} ${word}`] : [])).join(', ')
}
