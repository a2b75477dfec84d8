// The TLS context with which plugins verify the servers that they connect to.
import { createSecureContext, type SecureContext } from 'node:tls'
import { memoize } from '../../../base/memoize.ts'
import { trustedAuthorities } from '../../../base/net/authorities.ts'
import type { PluginHost } from '../../api/host.ts'

/**
 * All plugins of a thread share one, created at its first use: parsing about 100 certificates takes 100 ms.
 */
export const trustedContext = memoize(
  ({ authorities }: Pick<PluginHost, 'authorities'>): SecureContext =>
    createSecureContext({ ca: trustedAuthorities(authorities) }),
)
