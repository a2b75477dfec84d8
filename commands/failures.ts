import { Args } from '@oclif/core'
import { callAdmin, withQuery } from '../src/cli/admin-client.ts'
import { AdminCommand, adminFlags } from '../src/cli/admin-command.ts'
import { RequestUnknown } from '../src/cli/errors.ts'
import { filterFlags, filterQuery } from '../src/cli/requests/filter-flags.ts'
import {
  failureTable,
  nodeCell,
  recordLines,
  sortByEndTime,
  truncationNotice,
} from '../src/cli/requests/request-lines.ts'
import { widthOf } from '../src/cli/wrap.ts'
import type { FailureList } from '../src/reports/cluster-activity.ts'

export class Failures extends AdminCommand {
  static override summary = 'List failed requests on all nodes, or look one up by ID'
  static override description =
    'Lists recent requests with a status of 500 or higher, oldest first. Use --status 4xx to list ' +
    'requests that the gateway rejected, or --invalid for those that failed validation. A lookup by ID ' +
    'finds all of them.'
  static override examples = [
    'troop failures',
    'troop failures 5f0c1d9e7a3b44c2a81f000000002a07',
    'troop failures --consumer acme-mobile --status 4xx',
  ]
  static override args = {
    id: Args.string({
      ignoreStdin: true,
      description:
        'request ID, from the X-Kong-Request-Id header or the request_id field of an error response',
    }),
  }
  static override flags = { ...filterFlags, ...adminFlags }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(Failures)
    const { id } = args
    const status = flags.status ?? (id === undefined && !flags.invalid ? '5xx' : undefined)
    const path = withQuery('/cluster/refusals', { service_errors: true, ...filterQuery(flags), status, id })
    const { body } = await callAdmin(await this.findAdmin(flags), path)
    const { data, unanswered } = body as FailureList
    const [first, ...others] = data
    const noResponseWarning =
      unanswered.length > 0 ? `No response from ${unanswered.map(nodeCell).join(', ')}.` : undefined
    if (id !== undefined && !first) throw new RequestUnknown(id, noResponseWarning)
    const requests = sortByEndTime(data)
    if (flags.json) return this.printJson({ requests, unanswered, errors: [] })
    const { paint } = this.output
    if (!first) this.output.plain(noResultsMessage(flags.status, flags.invalid))
    else if (id !== undefined && others.length === 0)
      this.printLines(recordLines(first, paint, widthOf(process.stdout)))
    else this.printLines(failureTable(requests, paint))
    for (const notice of [truncationNotice(data), noResponseWarning])
      if (notice) this.printer.line('warn', notice)
  }
}

function noResultsMessage(status: string | undefined, onlyInvalid: boolean): string {
  if (onlyInvalid) return 'Found no request that failed validation.'
  if (status === undefined) return 'Found no failed request. Use --status 4xx to list rejected requests.'
  return `Found no failed or refused request with the status ${status}. Use troop tail to watch live requests.`
}
