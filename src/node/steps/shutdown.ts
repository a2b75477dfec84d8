import type { WithWorkers } from './workers.ts'

/**
 * Leaves the cluster, aborts open requests, and releases all parts. `quit` lets the requests finish first.
 */
export async function shutDown(node: WithWorkers, how: 'stop' | 'quit'): Promise<void> {
  const { lifecycle, workers } = node
  const logger = node.services.logger.scope('node')
  logger.info('stopping', { how })
  if (how === 'quit') await lifecycle.drainDelay.wait(node.setup.config['proxy.drain_delay'], workers, logger)
  // Announced before requests finish, so that other nodes stop waiting for this one.
  const announced = node.agent.cluster.registration.announceLeave()
  await (how === 'quit' ? workers.drain() : workers.stop())
  await announced
  logger.info('stopped')
  await lifecycle.resources.release()
}
