// Creates a data plane's link to its control planes (the uplink) from its settings.
import { type Address, parseAddress } from '../../base/net/address.ts'
import { LinkDialer } from '../../hybrid/tls/link-dialer.ts'
import type { Trust } from '../../hybrid/tls/trust.ts'
import { Uplink } from '../../hybrid/uplink.ts'
import { OutgoingProxy } from '../../plugins/kit/http/outgoing-proxy.ts'
import type { Config } from '../../settings/config.ts'
import type { SystemServices } from './datastore.ts'

/** The uplink is not started yet. */
export function createUplink(
  config: Config,
  trust: Trust,
  services: SystemServices,
): { uplink: Uplink; dialer: LinkDialer } {
  const { outgoing_proxy: url, cluster_server_name: serverName } = config
  const proxy = config.cluster_use_proxy && url ? new OutgoingProxy({ url, exceptions: [] }) : undefined
  const dialer = new LinkDialer({ trust, serverName, proxy, clock: services.clock })
  const addresses = config.cluster_control_plane.map((text) => parseAddress(text) as Address)
  const logger = services.logger.scope('cluster')
  return { uplink: new Uplink({ ...services, logger, streams: dialer, addresses }), dialer }
}
