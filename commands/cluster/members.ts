import { Flags } from '@oclif/core'
import { systemClock } from '../../src/base/clock.ts'
import { MemberDiff, memberLines, memberReport } from '../../src/cli/cluster/member-list.ts'
import { untilInterrupted } from '../../src/cli/interrupt.ts'
import { LiveLines } from '../../src/cli/live-lines.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import { widthOf } from '../../src/cli/wrap.ts'
import type { ControlClient } from '../../src/node/control/control.ts'
import { describeDegradedNodes } from '../../src/reports/node-messages.ts'
import { findDegradedNodes, type MemberPosition } from '../../src/reports/node-reports.ts'

/** Refresh interval of `--watch`. */
const watchIntervalMs = 1000

const notAliveExitCode = 2

export class ClusterMembers extends TroopCommand {
  static override summary = 'List the nodes, with advice for any that have failed'
  static override description =
    "Shows each node's name, address, status, latest change number, number of missing changes and last " +
    'heartbeat. If stdout is not a terminal, the header row is omitted, and --watch prints a line ' +
    'whenever a status or address changes.'
  static override flags = {
    config: configFlag,
    json: jsonFlag,
    status: Flags.string({
      description: 'only list nodes with this status',
      options: ['alive', 'active', 'leaving', 'left', 'failed'],
    }),
    'exit-code': Flags.boolean({ description: 'exit with code 2 if a node has failed or is leaving' }),
    watch: Flags.boolean({ description: 'keep watching until you press Ctrl-C', exclusive: ['json'] }),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(ClusterMembers)
    this.printToStderr()
    const node = await this.findAnyNode(await this.loadNodeSettings(flags.config))
    const statusFilter = flags.status === 'active' ? 'alive' : flags.status
    if (flags.watch) {
      await node.withConnection((client) =>
        untilInterrupted((signal) => this.#watch(client, statusFilter, signal)),
      )
      // Moves past the `^C` that the terminal prints.
      if (process.stdout.isTTY) this.output.plain('')
      return
    }
    const { members } = await node.withConnection((client) => client.positions())
    const listed = filterByStatus(members, statusFilter)
    if (flags['exit-code'] && members.some(({ status }) => status !== 'alive' && status !== 'left'))
      process.exitCode = notAliveExitCode
    if (flags.json) return this.printJson(listed)
    this.printLines(this.#lines(listed))
    // The terminal report already includes these warnings.
    if (!process.stdout.isTTY)
      for (const warning of describeDegradedNodes(findDegradedNodes(listed)))
        this.printer.line('warn', warning)
  }

  async #watch(client: ControlClient, statusFilter: string | undefined, signal: AbortSignal): Promise<void> {
    const live = new LiveLines(process.stdout)
    const memberDiff = new MemberDiff()
    while (!signal.aborted) {
      const { members } = await client.positions()
      if (process.stdout.isTTY) live.show(this.#lines(filterByStatus(members, statusFilter)))
      else this.printLines(this.#lines(memberDiff.of(members, statusFilter)))
      await systemClock.sleep(watchIntervalMs, signal)
    }
  }

  #lines(members: readonly MemberPosition[]): string[] {
    const { stdout } = process
    if (!stdout.isTTY) return memberLines(members)
    return memberReport(members, { paint: this.output.paint, width: widthOf(stdout) })
  }
}

function filterByStatus(
  members: readonly MemberPosition[],
  statusFilter: string | undefined,
): readonly MemberPosition[] {
  return members.filter(({ status }) => statusFilter === undefined || status === statusFilter)
}
