import { expect } from 'chai'
import { poolLimitsOf } from '../../../src/node/host/network-options.ts'
import type { PublicConfig } from '../../../src/settings/config.ts'

describe('the limits of connections to a service', () => {
  const limitsOf = (config: Partial<PublicConfig>) => poolLimitsOf(config as PublicConfig)

  it('allow a connection for each client, and 4,096 at least, unless a setting overrides that', () => {
    expect(limitsOf({ 'proxy.connections_max': 16_384 }).socketsMax).to.equal(16_384)
    expect(limitsOf({ 'proxy.connections_max': 300 }).socketsMax).to.equal(4096)
    const config = { 'proxy.connections_max': 300, 'proxy.upstream_connections_max': 10 }
    expect(limitsOf(config).socketsMax).to.equal(10)
  })

  it('allow any number of requests on a connection with a limit of 0', () => {
    expect(limitsOf({ 'proxy.upstream_requests_max': 0 }).requestsMax).to.equal(Number.POSITIVE_INFINITY)
  })
})
