// Opens `status_listen` before anything that can take long, so that probes learn why the node is not ready.
import { StatusListener } from '../listeners/status-listener.ts'
import type { Host } from './host.ts'
import type { ListenerSetup } from './node-setup.ts'

export interface WithStatus extends Host {
  readonly setup: ListenerSetup
  readonly statusListener: StatusListener
}

export async function openStatusListener(host: Host, setup: ListenerSetup): Promise<WithStatus> {
  const { services, version, life, later, listeners } = host
  const delay = () => later.waitingRoom?.publicReason
  const { config } = setup
  // Kong's chart kills a pod whose `/status` fails, and no init container waits for a control plane.
  const hasEarlyStatus = config.role === 'data_plane'
  const statusListener = new StatusListener({ ...services, config, version, delay, hasEarlyStatus })
  await life.resources.use('status listener', statusListener).start(setup.adminPair, listeners.add)
  return { ...host, setup, statusListener }
}
