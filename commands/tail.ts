import { Flags } from '@oclif/core'
import { systemClock } from '../src/base/clock.ts'
import { type AdminAccess, streamFromAdmin, withQuery } from '../src/cli/admin-client.ts'
import { AdminCommand, adminFlags } from '../src/cli/admin-command.ts'
import { untilInterrupted } from '../src/cli/interrupt.ts'
import { filterFlags, filterQuery } from '../src/cli/requests/filter-flags.ts'
import { nodeCell, tailLine } from '../src/cli/requests/request-lines.ts'
import { nodeStateText, type TailEvent } from '../src/reports/request-record.ts'

export class Tail extends AdminCommand {
  static override summary = 'Stream live requests from all nodes'
  static override description =
    'Prints each request as it completes, until you press Ctrl-C. Each line shows the time, node, ' +
    'change number, status, request, consumer, target and duration, plus the reason and request ID for ' +
    'errors. A request must match all filters. Requires a token with write access.'
  static override examples = [
    'troop tail --route orders --consumer anna --status 5xx',
    'troop tail --slower-than 2s --count 10 --json',
  ]
  static override flags = {
    ...filterFlags,
    count: Flags.integer({ min: 1, description: 'exit after this many requests' }),
    ...adminFlags,
    json: Flags.boolean({ description: 'print one line of JSON per request' }),
  }
  /** Errors go to stderr even with --json, so that stdout contains only requests. */
  protected override printsJsonErrors = false

  override async run(): Promise<void> {
    const { flags } = await this.parse(Tail)
    const admin = await this.findAdmin(flags)
    const path = withQuery('/cluster/requests', filterQuery(flags))
    await untilInterrupted((signal) => this.#follow(admin, path, signal, flags))
  }

  async #follow(
    admin: AdminAccess,
    path: string,
    interrupt: AbortSignal,
    { json, count = Number.POSITIVE_INFINITY }: { json: boolean; count: number | undefined },
  ): Promise<void> {
    const streamOptions = { signal: interrupt }
    let shown = 0
    for await (const received of streamFromAdmin(admin, path, streamOptions, systemClock)) {
      const event = received as TailEvent
      if (event[0] !== 'request') {
        this.#printNotice(event)
        continue
      }
      this.output.plain(json ? JSON.stringify(event[1]) : tailLine(event[1], this.output.paint))
      if (++shown >= count) return
    }
  }

  #printNotice([name, data]: TailEvent): void {
    if (name === 'ready') this.printer.line('info', `Watching ${data.watched} of ${data.nodes} nodes.`)
    if (name === 'gap')
      this.printer.line('warn', `Skipped ${data.left_out} ${data.left_out === 1 ? 'request' : 'requests'}.`)
    if (name === 'node')
      this.printer.line(
        data.state === 'watched' ? 'info' : 'warn',
        `${nodeCell(data.node)} ${nodeStateText[data.state] ?? data.state}.`,
      )
  }
}
