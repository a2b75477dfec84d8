// Starts a node. Each step takes the parts that earlier steps have returned and adds its own, so the compiler
// checks the order. A step registers the release of each part that it opens, and a stop releases them in
// reverse.

import { systemClock } from '../base/clock.ts'
import { MemoryRelease } from '../base/threads/memory-release.ts'
import { trimRegularly } from './host/memory-watch.ts'
import { adminUiUrl } from './listeners/admin-apis.ts'
import { openAdmin } from './steps/admin.ts'
import { createAgent } from './steps/agent.ts'
import { openControl } from './steps/control.ts'
import { openDatastore } from './steps/datastore.ts'
import type { FeatureList } from './steps/feature.ts'
import { createFeatures } from './steps/features.ts'
import { type NodeOptions, openHost } from './steps/host.ts'
import { joinCluster } from './steps/joining.ts'
import { NodeLifecycle } from './steps/node-lifecycle.ts'
import { readListenerSetup } from './steps/node-setup.ts'
import { openProxy } from './steps/proxy.ts'
import { statusSourcesOf } from './steps/readiness.ts'
import { Reloader } from './steps/reloader.ts'
import { enforceTimeout, shutDown } from './steps/shutdown.ts'
import { openStatusListener } from './steps/status.ts'
import { launchWorkers } from './steps/workers.ts'

export interface RunningNode {
  /** Bound addresses by setting. */
  readonly listeners: Readonly<Record<string, string>>
  /** Description without secrets. */
  readonly datastore: string
  /** Rejects if a resource could not be released. */
  readonly stopped: Promise<void>
  /** True if a thread that can't be terminated keeps the process alive after `stopped`. */
  readonly hasHangingThreads: boolean
  /** `stop` aborts open requests after a short grace period, `quit` drains and waits for them. */
  stop(how: 'stop' | 'quit'): void
}

/**
 * Resolves once the node serves.
 * @throws the reason why it could not start, after releasing everything
 */
export async function startNode(options: NodeOptions, features: FeatureList): Promise<RunningNode> {
  const lifecycle = new NodeLifecycle()
  const node = await runSteps(options, features, lifecycle).catch(async (error) => {
    await lifecycle.abandon()
    throw error
  })
  const { workers, listeners, version } = node
  node.laterParts.reloader = new Reloader(node)
  lifecycle.begin({
    shutDown: (how, defaultTimeoutMs) => shutDown(node, how, defaultTimeoutMs, node.closeServices),
    limitQuit(defaultTimeoutMs) {
      if (node.setup.config.stop_timeout == null) enforceTimeout(node, defaultTimeoutMs, node.closeServices)
    },
    abortRequests: () => void workers.stop(),
  })
  node.services.logger.scope('node').info('started', { version, listeners: listeners.bound })
  // The person who starts a node is on its machine.
  const page = adminUiUrl(listeners.bound, '127.0.0.1:7946')
  if (page) options.report(`The Admin UI is at ${page}. "troop config apply kong.yml" applies a file`)
  new MemoryRelease({ clock: systemClock })
  trimRegularly(systemClock)
  return {
    listeners: listeners.bound,
    datastore: node.datastore.description,
    stopped: lifecycle.stopped,
    get hasHangingThreads() {
      return workers.state.hanging > 0
    },
    stop: (how) => lifecycle.stop(how),
  }
}

async function runSteps(options: NodeOptions, features: FeatureList, lifecycle: NodeLifecycle) {
  const step = <T>(work: Promise<T>) => lifecycle.unlessInterrupted(work)
  const host = await openHost(options, lifecycle)
  const setup = await readListenerSetup(options.config, host)
  const withStatus = await step(openStatusListener(host, setup))
  const withDatastore = await step(openDatastore(withStatus))
  const withAgent = await step(createAgent(withDatastore))
  // The workers receive the preloaded tables while the agent loads them.
  const withWorkers = await step(launchWorkers(withAgent))
  const node = createFeatures(withWorkers, features)
  await step(joinCluster(node))
  const closeServices = lifecycle.resources.mark()
  for (const part of node.features.parts) await step(Promise.resolve(part.start?.()))
  await step(openProxy(node))
  node.statusListener.serve(statusSourcesOf(node))
  const { database, links } = node.datastore
  if (links) await step((await import('./steps/control-plane.ts')).openControlPlane(node))
  for (const part of node.features.parts) part.onProxyOpen?.()
  if (database) await step(openAdmin(node, database))
  // Commands reach a node that serves. Only a node that has to wait for Postgres has opened this port
  // earlier.
  await step(openControl(node))
  return { ...node, closeServices }
}
