// Decides whether log plugins verify the certificates of their receivers.
import type { ConnectionOptions } from 'node:tls'
import type { NodeHost } from '../../api/node-host.ts'
import { trustedContext } from '../http/trusted-context.ts'

export function receiverTls(host: NodeHost): ConnectionOptions {
  return host.verifiesLogReceivers ? { secureContext: trustedContext(host) } : { rejectUnauthorized: false }
}
