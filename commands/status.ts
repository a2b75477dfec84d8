import { codeOf, describeError } from '../src/base/errors.ts'
import { describeCopy, describeDatastore, describeFreshness } from '../src/cli/copy-descriptions.ts'
import { sponsorDetails, statusReport, viewNode } from '../src/cli/node-report.ts'
import { isTerminal } from '../src/cli/printer.ts'
import { describeJumps } from '../src/cli/requests/jump-lines.ts'
import { configFlag, jsonFlag, TroopCommand } from '../src/cli/troop-command.ts'
import type { NodeStatus } from '../src/node/control/control.ts'
import type { NodeClient } from '../src/node/host/node-client.ts'
import { listProblems } from '../src/node/host/status-problems.ts'
import { workingDirAt } from '../src/node/host/working-dir.ts'
import { describeLogReach } from '../src/reports/log-reach.ts'

/**
 * `degraded`: the process is running, but is not responding or not serving traffic. `waiting`: startup is
 * waiting for Postgres or a control plane.
 */
type State =
  | { state: 'running'; status: NodeStatus }
  | { state: 'degraded'; pid: number; reason: string; status?: NodeStatus }
  | { state: 'waiting'; pid: number; reason: string; status: NodeStatus }
  | { state: 'stopped' }

export class Status extends TroopCommand {
  static override summary = 'Show the status of the node'
  static override description =
    'The state is running, waiting (for Postgres at startup), stopped, elsewhere (in another container) ' +
    'or degraded (not serving, or serving after a start from the local copy). Exits with code 0 only if ' +
    'the node is serving traffic. Also lists problems, and routes whose rejections have jumped.'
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
    const nodeState = await stateOf(node)
    process.exitCode = nodeState.state === 'running' ? 0 : 1
    if (flags.json) this.printJson(toJsonState(nodeState))
    else if (nodeState.state === 'waiting')
      this.printer.line(
        'error',
        `process ${nodeState.pid} waits for ${awaitedDependency(nodeState.status)}: ${nodeState.reason}`,
      )
    else if (nodeState.state === 'degraded' && nodeState.status?.excluded) {
      const { hint } = nodeState.status.excluded
      const reason = `process ${nodeState.pid} runs and does not serve: ${nodeState.reason}`
      this.printer.line('error', reason, hint === undefined ? [] : [hint])
    } else if (!isTerminal(process.stdout)) this.#print(nodeState)
    else if (nodeState.state === 'stopped') {
      this.printer.line('error', 'No node is running on this machine.', ['troop start'])
    } else if (nodeState.state === 'degraded') {
      const reason = `process ${nodeState.pid} runs and does not serve: ${nodeState.reason}`
      this.printer.line('error', reason, ['troop restart'])
    } else {
      const defaultLogFile = nodeState.status.foreground
        ? undefined
        : workingDirAt((node as NodeClient).workingDir).logFile
      const logFile = config.log_output ?? defaultLogFile
      this.printLines(
        statusReport(await viewNode(node as NodeClient), path, logFile === 'off' ? undefined : logFile),
      )
    }
    if (!flags.json && nodeState.state === 'running') this.#printProblems(nodeState.status)
  }

  #printProblems(status: NodeStatus): void {
    for (const { message, hint } of listProblems(status))
      if (message !== undefined) this.printer.line('warn', message, hint === undefined ? [] : [hint])
    if (status.rejectionJumps)
      for (const line of describeJumps(status.rejectionJumps)) this.printer.line('info', ...line)
  }

  #print(nodeState: Exclude<State, { state: 'waiting' }>): void {
    if (nodeState.state === 'stopped') {
      this.printer.line('error', 'Troop is not running')
    } else if (nodeState.state === 'degraded') {
      this.printer.line('info', `process ${nodeState.pid}: ${nodeState.reason}`)
      const advice = 'Some services required by Troop are not running. Please execute "troop restart"!'
      this.printer.line('error', advice)
    } else {
      this.printer.line(
        'info',
        `Troop is running${isServingFromLocalCopy(nodeState) ? `, degraded: ${localCopyReason}` : ''}`,
      )
      for (const [name, value] of details(nodeState.status)) {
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

function awaitedDependency({ link }: NodeStatus): string {
  return link ? 'a control plane' : 'Postgres'
}

const localCopyReason = 'it runs from its local copy'

function isServingFromLocalCopy(nodeState: State): boolean {
  return nodeState.state === 'running' && nodeState.status.copy?.resumedMs !== undefined
}

/**
 * Reports a node as `degraded` if it runs from its local copy (its on-disk replica of the configuration). It
 * still serves traffic, so the exit code stays 0 and no restart is advised.
 */
function toJsonState(nodeState: State): State {
  if (nodeState.state !== 'running' || !isServingFromLocalCopy(nodeState)) return nodeState
  return { ...nodeState, state: 'degraded', pid: nodeState.status.pid, reason: localCopyReason }
}

function details(status: NodeStatus): [string, string][] {
  return [
    ['name', status.name],
    ['version', status.version],
    ['pid', String(status.pid)],
    ['up for', `${Math.round(status.uptimeMs / 1000)} s`],
    ['position', String(status.position ?? 'not loaded')],
    ['workers', describeWorkers(status.workers)],
    ['datastore', describeDatastore(status)],
    ...(status.link?.carrier ? [['linked to', status.link.carrier] as [string, string]] : []),
    ...sponsorDetails(status),
    ...freshnessDetails(status),
    ...Object.entries(status.listeners),
  ]
}

/** Nodes of older versions report none of these fields. */
function freshnessDetails({ datastoreAnswers, freshnessMs, copy, history }: NodeStatus): [string, string][] {
  const lines: [string, string][] = []
  if (!datastoreAnswers && freshnessMs !== undefined)
    lines.push(['up to date', describeFreshness(freshnessMs)])
  if (copy) lines.push(['copy', describeCopy(copy)])
  if (history) lines.push(['history', describeLogReach(history)])
  return lines
}

function describeWorkers({ running, wanted, hanging = 0 }: NodeStatus['workers']): string {
  return `${running} of ${wanted}${hanging > 0 ? `, and ${hanging} that hang${hanging === 1 ? 's' : ''}` : ''}`
}
