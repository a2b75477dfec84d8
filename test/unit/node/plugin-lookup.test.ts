import type { LookupFunction } from 'node:net'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { pluginLookupOf } from '../../../src/node/host/network-options.ts'
import { lookupBy } from '../../../src/proxy/outbound/host-resolver.ts'
import type { PublicConfig } from '../../../src/settings/config.ts'

describe('the DNS lookup for the servers of plugins', () => {
  const own = lookupBy(async (name) => {
    if (name !== 'known.test') throw new Error('not found')
    return [{ address: '127.0.0.2', family: 4 }]
  })
  const system = lookupBy(async () => [{ address: '127.0.0.3', family: 4 }])
  const lookupWith = (servers: string[]) =>
    pluginLookupOf({ 'dns.servers': servers } as unknown as PublicConfig, { lookup: own }, system)

  it('uses the system resolver if no DNS server is configured', () => {
    expect(lookupWith([])).to.equal(undefined)
  })

  it('queries the system resolver only for the names that the configured servers lack', async () => {
    const lookup = promisify(lookupWith(['127.0.0.1']) as LookupFunction)
    expect([await lookup('known.test', {}), await lookup('other.test', {})]).to.deep.equal([
      '127.0.0.2',
      '127.0.0.3',
    ])
  })
})
