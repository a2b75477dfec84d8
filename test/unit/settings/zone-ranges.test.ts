import { expect } from 'chai'
import { findZones } from '../../../src/node/host/identity.ts'
import { loadConfigWithErrors } from '../../../src/settings/config.ts'

const load = (env: Record<string, string>) =>
  loadConfigWithErrors({ path: '/dev/null', env, openFilesMax: undefined })

describe('the settings of zones', () => {
  const TROOP_ZONES = '{ams: [10.1.0.0/16], fra: [10.2.0.0/16, "fd00:2::/32"]}'

  for (const text of [TROOP_ZONES, '{"ams":["10.1.0.0/16"],"FRA":"10.2.0.0/16, fd00:2::/32"}'])
    it(`reads ${text}`, async () => {
      const { config, faults } = await load({ TROOP_ZONES: text })
      expect([config.zones, faults]).to.deep.equal([
        { ams: ['10.1.0.0/16'], fra: ['10.2.0.0/16', 'fd00:2::/32'] },
        [],
      ])
    })

  for (const [address, zone, expected] of [
    ['10.1.0.7:7946', '', 'ams'],
    ['[fd00:2::7]:7946', '', 'fra'],
    ['10.3.0.7:7946', '', undefined],
    ['10.1.0.7:7946', ' FRA ', 'fra'],
  ] as const)
    it(`puts a node at ${address} with the zone "${zone}" into ${expected}`, async () => {
      const { config } = await load({ TROOP_ZONES, TROOP_ZONE: zone, TROOP_CLUSTER_ADVERTISE: address })
      expect(findZones(config).own).to.equal(expected)
    })

  it('warns of a zone that the ranges lack', async () => {
    const warned = async (env: Record<string, string>) =>
      (await load(env)).warnings.map(({ property }) => property)
    expect(await warned({ TROOP_ZONES, TROOP_ZONE: 'amz' })).to.deep.equal(['zone'])
    expect(await warned({ TROOP_ZONES, TROOP_ZONE: 'AMS' })).to.deep.equal([])
    expect(await warned({ TROOP_ZONE: 'amz' })).to.deep.equal([])
  })

  for (const [text, reason] of [
    ['{ams: [10.0.0.0/8], fra: [10.2.0.0/16]}', '10.2.0.0/16 of fra overlaps 10.0.0.0/8 of ams'],
    ['{ams: [10.2.0.1], fra: [10.2.0.0/16]}', 'overlaps 10.2.0.1 of ams'],
    ['{ams: [10.1.0.0/33]}', 'not a valid IP address'],
    ['{ams: []}', 'has no addresses'],
    ['{ams: 10.1.0.1, AMS: 10.1.0.2}', 'twice'],
    ['{a b: 10.1.0.1}', 'not a valid zone name: use'],
    ['{ams: [{cidr: 10.1.0.0/16}]}', 'must map'],
    ['ams, fra', 'must map'],
    ['{ams: [', 'must map'],
    ['{ams: *a}', 'must map'],
  ] as const)
    it(`rejects ${text}`, async () => {
      expect((await load({ TROOP_ZONES: text })).faults[0]?.reason).to.include(reason)
    })
})
