// Opens `status_listen` before anything that can take long, so that probes learn why the node is not ready.
import { StatusListener } from '../admin/status-listener.ts'
import type { Host } from './host.ts'
import type { ListenerSetup } from './node-setup.ts'

export interface WithStatus extends Host {
  readonly setup: ListenerSetup
  readonly statusListener: StatusListener
}

export async function openStatusListener(host: Host, setup: ListenerSetup): Promise<WithStatus> {
  const { services, version, life, later, listeners } = host
  const delay = () => later.waitingRoom?.publicReason
  const statusListener = new StatusListener({ ...services, config: setup.config, version, delay })
  await life.resources.use('status listener', statusListener).start(setup.adminPair, listeners.add)
  return { ...host, setup, statusListener }
}
