// The first startup step: the working directory, the pid file, the log and the signals. It also checks
// that the ports are free.

import { systemClock } from '../../base/clock.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import type { Listener } from '../../base/net/listener.ts'
import { packageVersion } from '../../base/os/version.ts'
import { systemRandom } from '../../base/random.ts'
import type { MemoryBudget } from '../../base/threads/memory-budget.ts'
import { MemoryLedger, memoryLedgerBuffer } from '../../base/threads/memory-ledger.ts'
import { PluginCounters } from '../../plugins/api/plugin-counters.ts'
import type { Config } from '../../settings/config.ts'
import { generateToken } from '../control/token.ts'
import type { SystemServices } from '../host/datastore.ts'
import { limitWatch, startMemoryBudget } from '../host/memory-watch.ts'
import { quitTimeoutMs } from '../host/node-client.ts'
import { NodeFiles } from '../host/node-files.ts'
import { NodeLogs } from '../host/node-logs.ts'
import { freeUdpListeners, requiredListeners, requireFreePorts } from '../host/ports.ts'
import { handleSignals } from '../host/signals.ts'
import { unhandledErrorListener } from '../host/unhandled-errors.ts'
import { prepareWorkingDir, type WorkingDir, workingDirAt } from '../host/working-dir.ts'
import { isInMemory } from '../workers/body-capacity.ts'
import type { LaterParts } from './later-parts.ts'
import type { NodeLifecycle } from './node-lifecycle.ts'

export interface NodeOptions {
  readonly config: Config
  /** Read again by a reload; undefined without a file. */
  readonly configPath: string | undefined
  /** Environment for reloads. Default: that of the process. */
  readonly env?: Readonly<Record<string, string | undefined>>
  /** Called with a line for each step of the start. */
  readonly report: (line: string) => void
  /** True to log to standard output, false for a file in the working directory. */
  readonly foreground: boolean
}

export interface Host {
  readonly options: NodeOptions
  readonly version: string
  readonly lifecycle: NodeLifecycle
  /** Parts that later startup steps create. */
  readonly laterParts: LaterParts
  /** The memory budget, as measured by the main thread. */
  readonly memory: MemoryBudget
  readonly dir: WorkingDir
  readonly nodeFiles: NodeFiles
  /** Commands on this machine read it from the working directory. */
  readonly controlToken: string
  readonly logs: NodeLogs
  readonly services: SystemServices
  readonly listeners: Listeners
  /** The `udp` entries of `stream_listen` that can be bound. */
  readonly udpListeners: readonly Listener[]
  /** Counters for plugin code that runs in the main thread. */
  readonly pluginCounters: PluginCounters
}

interface Listeners {
  /** Addresses by setting. */
  readonly bound: Readonly<Record<string, string>>
  /** Records an address, and reports it as a step of the start. */
  readonly add: (setting: string, address: Address) => void
}

export async function openHost(options: NodeOptions, lifecycle: NodeLifecycle): Promise<Host> {
  const { config, report, foreground } = options
  const dir = workingDirAt(config.working_dir)
  if (await prepareWorkingDir(dir.path, systemRandom)) report(`Creating working directory at ${dir.path}`)
  report(`Setting working directory to ${dir.path}`)
  const nodeFiles = await NodeFiles.acquire(dir, systemRandom)
  // A command may send a signal for as long as it finds the pid file, so the handlers are removed last.
  let removeHandlers = () => {}
  lifecycle.resources.defer('signals', () => removeHandlers())
  lifecycle.resources.defer('pid file', () => nodeFiles.release())
  await nodeFiles.takeOver()
  const logs = new NodeLogs(config, foreground ? '/dev/stdout' : dir.logFile)
  lifecycle.logger = logs.logger
  await lifecycle.resources.use('logs', logs).start()
  const laterParts: LaterParts = {}
  const memory = startMemoryBudget(
    {
      clock: systemClock,
      ledger: new MemoryLedger(memoryLedgerBuffer(config.workers)),
      counters: () => laterParts.workers?.workerCounters ?? [],
      hasFilesInMemory: isInMemory(dir.path),
    },
    limitWatch({ clock: systemClock, logger: logs.logger.scope('node') }),
  )
  logs.countAgainst(memory)
  const host: Host = {
    options,
    version: packageVersion(),
    lifecycle,
    laterParts,
    memory,
    dir,
    nodeFiles,
    controlToken: generateToken(systemRandom),
    logs,
    services: { clock: systemClock, random: systemRandom, logger: logs.logger },
    listeners: createListeners(report),
    udpListeners: [],
    pluginCounters: new PluginCounters(),
  }
  removeHandlers = installSignalHandlers(host)
  await requireFreePorts(requiredListeners(config))
  return { ...host, udpListeners: await freeUdpListeners(config, logs.logger.scope('node')) }
}

function createListeners(report: NodeOptions['report']): Listeners {
  const bound: Record<string, string> = {}
  return {
    bound,
    add(setting, address) {
      bound[setting] = formatAddress(address)
      report(`${`${setting}.`.padEnd(19, '.')}${formatAddress(address)}`)
    },
  }
}

/** Returns a function that removes the handlers. */
function installSignalHandlers({ options, lifecycle, laterParts, logs, pluginCounters }: Host): () => void {
  const logger = logs.logger.scope('node')
  return handleSignals({
    terminate() {
      const { config } = laterParts.reloader ?? options
      lifecycle.stop(config.stop_on_sigterm, config['proxy.drain_delay'] + quitTimeoutMs)
    },
    stop: () => lifecycle.stop('stop'),
    quit: () => lifecycle.stop('quit'),
    reload: () => {
      if (lifecycle.state === 'serving')
        laterParts.reloader?.reload().catch((error) => logger.error('reload refused', { error }))
    },
    reopenLog: () => logs.reopen(),
    failed: unhandledErrorListener({
      clock: systemClock,
      logger,
      counters: pluginCounters,
      fail: (error) => lifecycle.fail(error),
    }),
  })
}
