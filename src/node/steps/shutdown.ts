// Shuts down a running node. Its listeners and connections close before its row is marked `left`, because
// writes do not wait for such a node. "Stopping" in cluster/DESIGN.md lists the connections and jobs.
import type { WithWorkers } from './workers.ts'

/** Supervisors are set to kill the node five seconds after `stop_timeout`. */
const exitLimitMs = 4500

/**
 * Leaves the cluster, aborts open requests, and releases all parts. `quit` lets the requests finish first.
 * @param closeServices  starts to release all parts that were opened after the node joined the cluster
 */
export async function shutDown(
  node: WithWorkers,
  how: 'stop' | 'quit',
  defaultTimeoutMs: number,
  closeServices: () => void,
): Promise<void> {
  const { lifecycle, workers } = node
  const logger = node.services.logger.scope('node')
  const timeoutMs = node.setup.config.stop_timeout ?? defaultTimeoutMs
  logger.info('stopping', { how, ...(timeoutMs > 0 && { timeoutMs }) })
  enforceTimeout(node, timeoutMs, closeServices)
  if (how === 'quit') await lifecycle.drainDelay.wait(node.setup.config['proxy.drain_delay'], workers, logger)
  // Announced before requests finish, so that other nodes do not report a failure when this one exits.
  const { registration } = node.agent.cluster
  const announced = registration.announceLeave()
  void registration.dropped.then(() => {
    logger.warn('writes no longer count this node: aborting open connections')
    lifecycle.stop('stop')
  })
  await Promise.race([how === 'quit' ? workers.drain() : workers.stop(), workers.halted])
  await announced
  logger.info('stopped')
  await lifecycle.resources.release()
}

/** @param timeoutMs  0 means no limit */
export function enforceTimeout(
  { lifecycle, services }: WithWorkers,
  timeoutMs: number,
  closeServices: () => void,
): void {
  if (timeoutMs === 0) return
  const logger = services.logger.scope('node')
  services.clock.after(timeoutMs, () => {
    logger.warn('stop_timeout has passed: aborting open connections', { timeoutMs })
    lifecycle.stop('stop')
    // Each service has a grace period of its own, and their sum would outlast the supervisor's timeout.
    closeServices()
    services.clock.after(exitLimitMs, () => {
      logger.error('the node did not stop in time, and exits: it may stay registered')
      process.exit()
    })
  })
}
