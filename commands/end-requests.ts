import { Args } from '@oclif/core'
import { shortNodeName } from '../src/base/node-name.ts'
import { callAdmin } from '../src/cli/admin-client.ts'
import { laggingExitCode } from '../src/cli/config/applying-command.ts'
import { Printer } from '../src/cli/printer.ts'
import { timeoutFlag } from '../src/cli/timeout-flag.ts'
import { adminFlag, configFlag, jsonFlag, TroopCommand } from '../src/cli/troop-command.ts'
import { type EndedReport, endedReport, endTimeoutsMs, ownerKinds } from '../src/reports/ended-requests.ts'

export class EndRequests extends TroopCommand {
  static override summary = 'Terminate in-flight requests for a consumer or route'
  static override description =
    'Terminates in-flight responses, gRPC calls, WebSockets and TCP connections on all nodes. Clients ' +
    'can reconnect, so delete the key, consumer or route first.'
  static override examples = ['troop end-requests consumer acme-mobile', 'troop end-requests route events']
  static override args = {
    kind: Args.string({ required: true, ignoreStdin: true, options: [...ownerKinds] }),
    name: Args.string({
      required: true,
      ignoreStdin: true,
      description: 'name or ID of the consumer or route, which may already have been deleted',
    }),
  }
  static override flags = {
    timeout: timeoutFlag('how long to wait for the nodes to confirm', endTimeoutsMs.default),
    admin: adminFlag,
    config: configFlag,
    json: jsonFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(EndRequests)
    const timeout_ms = Math.min(Math.max(flags.timeout, endTimeoutsMs.min), endTimeoutsMs.max)
    const body = { [args.kind]: args.name, timeout_ms }
    const reply = await callAdmin(await this.findAdmin(flags), '/end-requests', { body })
    const report = endedReport.parse(reply.body)
    if (report.lagging.length > 0) process.exitCode = laggingExitCode
    if (flags.json) this.printJson({ ...report, errors: [] })
    else this.#print(report, `${args.kind} ${args.name}`)
  }

  #print(report: EndedReport, subject: string): void {
    const ended = formatCounts(report)
    const result = ended ? `Ended ${ended} of ${subject}` : `Found no open request of ${subject}`
    this.output.plain(`${result}, on ${report.applied} of ${report.nodes} nodes.`)
    if (report.lagging.length === 0) return
    this.printer.line('error', `Not yet on ${report.lagging.map(shortNodeName).join(', ')}.`, [
      'Requests may still be open there. Run the command again, or stop those nodes.',
    ])
  }
}

/** Formats the counts, e.g. `2 requests and 1 WebSocket`. */
function formatCounts({ requests, websockets, connections }: EndedReport): string {
  const parts = Object.entries({ request: requests, WebSocket: websockets, connection: connections })
    .filter(([, count]) => count > 0)
    .map(([noun, count]) => `${count} ${noun}${count === 1 ? '' : 's'}`)
  return new Intl.ListFormat('en-GB').format(parts)
}
