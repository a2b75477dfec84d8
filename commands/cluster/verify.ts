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

/** Without a terminal, a line reports the progress this often. */
const progressGapMs = 10_000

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
    const audits = await node.withConnection(async (client) => {
      const verdictOf = await compareWithProgress(client, flags.timeout)
      const reports = [...(await compareCaches(client.verify, flags.timeout))]
      return Object.fromEntries(
        reports.map(([name, report]) => [name, withCopyResult(report, verdictOf(name))]),
      )
    })
    process.exitCode = Object.values(audits).every(isConsistent) ? 0 : 1
    if (flags.json) return this.printJson(audits)
    for (const [name, answer] of Object.entries(audits)) {
      const { text, details } = describeVerifyReport(answer)
      this.printer.line(isConsistent(answer) ? 'ok' : 'error', `${name}: ${text}`, details)
    }
  }
}

function compareWithProgress(client: ControlClient, limitMs: number): ReturnType<typeof compareCopies> {
  const act = 'Comparing local copies'
  const live = isTerminal(process.stderr) ? new Progress(process.stderr, act) : undefined
  let dueMs = systemClock.monotonic() + progressGapMs
  const show = (rows: number) => {
    live?.advance(`${rows} entities`)
    if (systemClock.monotonic() < dueMs) return
    dueMs = systemClock.monotonic() + progressGapMs
    new Printer(process.stderr).step(`${act}: ${rows} entities`)
  }
  return compareCopies(client.compareCopies, limitMs, show).finally(() => live?.stop())
}
