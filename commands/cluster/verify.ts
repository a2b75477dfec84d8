import { systemClock } from '../../src/base/clock.ts'
import { compareCaches } from '../../src/cli/cluster/cache-reports.ts'
import { compareCopies } from '../../src/cli/cluster/copy-results.ts'
import { describeVerifyReport, isConsistent, withCopyResult } from '../../src/cli/cluster/verify-report.ts'
import { isTerminal, Printer } from '../../src/cli/printer.ts'
import { Progress } from '../../src/cli/progress.ts'
import { timeoutFlag } from '../../src/cli/timeout-flag.ts'
import { configFlag, jsonFlag, TroopCommand } from '../../src/cli/troop-command.ts'
import type { ControlClient } from '../../src/node/control/control.ts'

const verifyTimeoutMs = 60_000

/** How often a progress line is printed if stderr is not a terminal. */
const progressIntervalMs = 10_000

export class ClusterVerify extends TroopCommand {
  static override summary = "Verify each node's configuration against Postgres"
  static override description =
    'Every node that has not left the cluster compares its local copy and its in-memory configuration with Postgres. ' +
    'Exits with code 0 only if all nodes respond and find no differences. Nodes repair any differences ' +
    'automatically, but please report them as bugs.'
  static override flags = {
    config: configFlag,
    json: jsonFlag,
    timeout: timeoutFlag('how long to wait for a node that makes no progress', verifyTimeoutMs),
  }

  override async run(): Promise<void> {
    const { flags } = await this.parse(ClusterVerify)
    if (flags.json) this.printToStderr()
    const node = await this.findAnyNode(await this.loadNodeSettings(flags.config))
    const reportsByNode = await node.withConnection(async (client) => {
      const copyResultOf = await compareWithProgress(client, flags.timeout)
      const reports = [...(await compareCaches(client.verify, flags.timeout))]
      return Object.fromEntries(
        reports.map(([name, report]) => [name, withCopyResult(report, copyResultOf(name))]),
      )
    })
    process.exitCode = Object.values(reportsByNode).every(isConsistent) ? 0 : 1
    if (flags.json) return this.printJson(reportsByNode)
    for (const [name, nodeReport] of Object.entries(reportsByNode)) {
      const { text, details } = describeVerifyReport(nodeReport)
      this.printer.line(isConsistent(nodeReport) ? 'ok' : 'error', `${name}: ${text}`, details)
    }
  }
}

function compareWithProgress(client: ControlClient, limitMs: number): ReturnType<typeof compareCopies> {
  const label = 'Comparing local copies'
  const live = isTerminal(process.stderr) ? new Progress(process.stderr, label) : undefined
  let nextLineAtMs = systemClock.monotonic() + progressIntervalMs
  const show = (rows: number) => {
    live?.advance(`${rows} entities`)
    if (systemClock.monotonic() < nextLineAtMs) return
    nextLineAtMs = systemClock.monotonic() + progressIntervalMs
    new Printer(process.stderr).step(`${label}: ${rows} entities`)
  }
  return compareCopies(client.compareCopies, limitMs, show).finally(() => live?.stop())
}
