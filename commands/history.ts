import { Args, Errors, Flags } from '@oclif/core'
import { systemClock } from '../src/base/clock.ts'
import { type AdminAccess, callAdmin, withQuery } from '../src/cli/admin-client.ts'
import { historyLines } from '../src/cli/config/history-list.ts'
import { momentFlag } from '../src/cli/config/moment.ts'
import { Printer } from '../src/cli/printer.ts'
import {
  adminFlag,
  configFlag,
  jsonFlag,
  showCustomStringsFlag,
  TroopCommand,
} from '../src/cli/troop-command.ts'
import { type HistoryEntry, type HistoryPage, historyPage } from '../src/reports/history.ts'

type Query = Readonly<Record<string, unknown>>

/** The most changes and rows that a single Admin API request may return. */
const maxPageSize = 500
const maxRowsPerPage = 5000

export class History extends TroopCommand {
  static override summary = 'Show who changed what, and when'
  static override description =
    "Lists one entry per transaction, oldest first, with secrets masked. An entity's history includes " +
    'its children, such as the routes and plugins of a service, and follows it across renames. ' +
    'The author is a user or token, or else the client address. Cluster membership changes and migrations ' +
    'appear only in the Admin UI and the event stream.'
  static override examples = [
    'troop history',
    'troop history route orders-write',
    'troop history --since 2d --by mira',
    'troop history 10432',
  ]
  static override args = {
    kind: Args.string({ description: 'entity type, or a change number', ignoreStdin: true }),
    name: Args.string({ description: 'entity name or ID', ignoreStdin: true }),
  }
  static override flags = {
    by: Flags.string({
      helpValue: '<author>',
      description: 'only show changes whose author name contains this string',
    }),
    since: momentFlag('only show changes after this point, e.g. 10432, 2d, 21:40 or "2026-03-01 21:40"'),
    until: momentFlag('only show changes up to this point'),
    tags: Flags.string({
      helpValue: '<a,b>',
      description: 'only show changes to entities with all of these tags',
    }),
    all: Flags.boolean({
      description: 'include sessions, tokens, and other writes caused by plugins or by expiration',
    }),
    limit: Flags.integer({
      char: 'n',
      helpValue: '<count>',
      description: 'maximum number of changes to show',
      default: 20,
      min: 1,
    }),
    'show-secrets': showCustomStringsFlag,
    admin: adminFlag,
    config: configFlag,
    json: jsonFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(History)
    const { by: actor, since, until, tags, all, limit } = flags
    const show_secrets = flags['show-secrets']
    const isChange = args.name === undefined && /^\d+$/.test(args.kind ?? '')
    if (args.kind !== undefined && args.name === undefined && !isChange)
      throw new Errors.CLIError('Expected a change number, or an entity type and a name: route orders-write')
    const admin = await this.findAdmin(flags)
    const page = isChange
      ? await readChange(admin, { change: args.kind, actor, tags, show_secrets })
      : await readChanges(
          admin,
          { entity: args.kind, name: args.name, actor, since, until, tags, all, show_secrets },
          limit,
        )
    if (flags.json) this.printJson({ ...page, errors: [] })
    else this.#print(page)
  }

  #print({ data, until }: HistoryPage): void {
    if (until !== null) this.printer.plain(`For older changes, add --until ${until}\n`)
    if (data.length === 0) this.output.plain('The log has no change of the configuration that matches.')
    this.printLines(historyLines(data, systemClock.now(), this.output.paint))
  }
}

/**
 * Reads up to `limit` changes, page by page, since each request searches only part of the log. Fetches one
 * extra change to detect whether older ones exist.
 */
async function readChanges(admin: AdminAccess, query: Query, limit: number): Promise<HistoryPage> {
  const data: HistoryEntry[] = []
  let { until } = query
  while (until !== null && data.length <= limit) {
    const page = await readPage(admin, {
      ...query,
      until,
      size: Math.min(limit + 1 - data.length, maxPageSize),
    })
    data.push(...page.data)
    until = page.until
  }
  return { data: data.slice(0, limit), until: data[limit]?.position ?? null }
}

/** Reads a single change with all of its rows. */
async function readChange(admin: AdminAccess, query: Query): Promise<HistoryPage> {
  const read = (skip: number) => readPage(admin, { ...query, size: 1, rows: maxRowsPerPage, skip })
  const { data } = await read(0)
  for (const { rows, changes } of data)
    for (let skip = maxRowsPerPage; skip < rows; skip += maxRowsPerPage)
      changes.push(...(await read(skip)).data.flatMap(({ changes }) => changes))
  return { data, until: null }
}

async function readPage(admin: AdminAccess, query: Query): Promise<HistoryPage> {
  return historyPage.parse((await callAdmin(admin, withQuery('/history', query))).body)
}
