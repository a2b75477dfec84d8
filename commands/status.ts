import { codeOf, describeError } from '../src/base/errors.ts'
import { describeCopy, describeDatastore, describeFreshness } from '../src/cli/copy-descriptions.ts'
import { sponsorDetails, statusReport, viewNode } from '../src/cli/node-report.ts'
import { isTerminal } from '../src/cli/printer.ts'
import { configFlag, jsonFlag, TroopCommand } from '../src/cli/troop-command.ts'
import type { NodeStatus } from '../src/node/control/control.ts'
import type { NodeClient } from '../src/node/host/node-client.ts'
import { listProblems } from '../src/node/host/status-problems.ts'
import { workingDirAt } from '../src/node/host/working-dir.ts'
import { describeLogReach } from '../src/reports/log-reach.ts'

/**
 * `degraded`: the process runs, but does not respond or does not serve. `waiting`: its start waits for
 * Postgres.
 */
type State =
  | { state: 'running'; status: NodeStatus }
  | { state: 'degraded'; pid: number; reason: string; status?: NodeStatus }
  | { state: 'waiting'; pid: number; reason: string; status: NodeStatus }
  | { state: 'stopped' }

export class Status extends TroopCommand {
  static override summary = 'Show the status of the node'
  static override description = 'Exits with code 0 only if the node is serving traffic.'
  static override flags = { config: configFlag, json: jsonFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Status)
    if (flags.json) this.printToStderr()
    const loaded = await this.loadNodeSettings(flags.config)
    const { config, path } = loaded
    const node = await this.lookForNode(loaded).catch((error) => {
      if (flags.json && codeOf(error) === 'node-elsewhere')
        this.printJson({ state: 'elsewhere', reason: describeError(error) })
      throw error
    })
    const found = await stateOf(node)
    process.exitCode = found.state === 'running' ? 0 : 1
    if (flags.json) this.printJson(reported(found))
    else if (found.state === 'waiting')
      this.printer.line('error', `process ${found.pid} waits for ${awaitedBy(found.status)}: ${found.reason}`)
    else if (found.state === 'degraded' && found.status?.excluded) {
      const { hint } = found.status.excluded
      const reason = `process ${found.pid} runs and does not serve: ${found.reason}`
      this.printer.line('error', reason, hint === undefined ? [] : [hint])
    } else if (!isTerminal(process.stdout)) this.#print(found)
    else if (found.state === 'stopped') {
      this.printer.line('error', 'No node is running on this machine.', ['troop start'])
    } else if (found.state === 'degraded') {
      const reason = `process ${found.pid} runs and does not serve: ${found.reason}`
      this.printer.line('error', reason, ['troop restart'])
    } else {
      const usualLog = found.status.foreground
        ? undefined
        : workingDirAt((node as NodeClient).workingDir).logFile
      const logFile = config.log_output ?? usualLog
      this.printLines(
        statusReport(await viewNode(node as NodeClient), path, logFile === 'off' ? undefined : logFile),
      )
    }
    if (!flags.json && found.state === 'running') this.#printProblems(found.status)
  }

  #printProblems(status: NodeStatus): void {
    for (const { message, hint } of listProblems(status))
      if (message !== undefined) this.printer.line('warn', message, hint === undefined ? [] : [hint])
  }

  #print(found: Exclude<State, { state: 'waiting' }>): void {
    if (found.state === 'stopped') {
      this.printer.line('error', 'Troop is not running')
    } else if (found.state === 'degraded') {
      this.printer.line('info', `process ${found.pid}: ${found.reason}`)
      const advice = 'Some services required by Troop are not running. Please execute "troop restart"!'
      this.printer.line('error', advice)
    } else {
      this.printer.line('info', `Troop is running${isOnCopy(found) ? `, degraded: ${onCopyReason}` : ''}`)
      for (const [name, value] of details(found.status)) {
        this.printer.plain(`       ${name.padEnd(18)} ${value}`)
      }
    }
  }
}

async function stateOf(node: NodeClient | undefined): Promise<State> {
  if (!node) return { state: 'stopped' }
  const { pid } = node
  let status: NodeStatus
  try {
    status = await node.withConnection((client) => client.status({ triesLogin: true, comparesAccess: true }))
  } catch (error) {
    // The node may be healthy, but this user has no access.
    if (codeOf(error) === 'control-refused') throw error
    return { state: 'degraded', pid, reason: describeError(error) }
  }
  if (status.waitsFor) return { state: 'waiting', pid, reason: status.waitsFor, status }
  if (status.excluded) return { state: 'degraded', pid, reason: status.excluded.message, status }
  if (!status.ready) return { state: 'degraded', pid, reason: 'it does not serve', status }
  if (status.workers.running === 0) return { state: 'degraded', pid, reason: 'no worker runs', status }
  return { state: 'running', status }
}

function awaitedBy({ link }: NodeStatus): string {
  return link ? 'a control plane' : 'Postgres'
}

const onCopyReason = 'it runs from its local copy'

function isOnCopy(found: State): boolean {
  return found.state === 'running' && found.status.copy?.resumedMs !== undefined
}

/**
 * A node that runs from its copy reports `degraded`. It serves, so the exit code stays 0 and no restart is
 * advised.
 */
function reported(found: State): State {
  if (found.state !== 'running' || !isOnCopy(found)) return found
  return { ...found, state: 'degraded', pid: found.status.pid, reason: onCopyReason }
}

function details(status: NodeStatus): [string, string][] {
  return [
    ['name', status.name],
    ['version', status.version],
    ['pid', String(status.pid)],
    ['up for', `${Math.round(status.uptimeMs / 1000)} s`],
    ['position', String(status.position ?? 'not loaded')],
    ['workers', workersInWords(status.workers)],
    ['datastore', describeDatastore(status)],
    ...(status.link?.carrier ? [['linked to', status.link.carrier] as [string, string]] : []),
    ...sponsorDetails(status),
    ...certaintyDetails(status),
    ...Object.entries(status.listeners),
  ]
}

/** Nodes of older versions report none of these. */
function certaintyDetails({ datastoreAnswers, freshnessMs, copy, history }: NodeStatus): [string, string][] {
  const lines: [string, string][] = []
  if (!datastoreAnswers && freshnessMs !== undefined)
    lines.push(['up to date', describeFreshness(freshnessMs)])
  if (copy) lines.push(['copy', describeCopy(copy)])
  if (history) lines.push(['history', describeLogReach(history)])
  return lines
}

function workersInWords({ running, wanted, hanging = 0 }: NodeStatus['workers']): string {
  return `${running} of ${wanted}${hanging > 0 ? `, and ${hanging} that hang${hanging === 1 ? 's' : ''}` : ''}`
}
