// `kong health`: asks the node whether it serves.
import { loadConfig } from '../../config/config.ts'
import { NodeClient } from '../../node/host/node-client.ts'
import { NotRunning, NotServing } from '../errors.ts'

/**
 * @returns  the node's working directory
 * @throws {NotRunning} {NotServing}
 */
export async function requireHealthy(): Promise<string> {
  const { working_dir } = (await loadConfig()).config
  const node = await NodeClient.find(working_dir)
  if (!node) throw new NotRunning(working_dir, '--prefix')
  const { ready, workers } = await node.ask((client) => client.status())
  if (!ready || workers.running === 0) throw new NotServing(working_dir)
  return working_dir
}

export async function isRunning(): Promise<boolean> {
  return (await NodeClient.find((await loadConfig()).config.working_dir)) !== undefined
}
