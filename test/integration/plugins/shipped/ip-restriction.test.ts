import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

describe('ip-restriction for a route', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('ip-restriction', { trustedIps: ['127.0.0.1'] })
  })
  after(() => plugin?.stop())

  const cases: [config: JsonObject, passes: string[], refused: string[]][] = [
    [{ deny: ['5.5.5.0/24'] }, ['5.5.6.1'], ['5.5.5.5', '::ffff:5.5.5.5']],
    [{ allow: ['5.5.5.5', 'fd00::/8'], deny: [] }, ['5.5.5.5', 'fd01::1'], ['5.5.5.6', 'fe00::1']],
    [{ allow: ['5.5.5.0/24'], deny: ['5.5.5.5'] }, ['5.5.5.6'], ['5.5.5.5', '6.6.6.6']],
  ]
  for (const [config, passes, refused] of cases)
    it(`with ${JSON.stringify(config)} lets ${passes.join(', ')} pass, and not ${refused.join(', ')}`, async () => {
      await plugin.configure(config)
      for (const [address, status] of [
        ...passes.map((address) => [address, 200] as const),
        ...refused.map((address) => [address, 403] as const),
      ])
        expect((await plugin.send('/', ['X-Forwarded-For', address])).status, address).equal(status)
    })

  it("reports the client's address in the rejection, or the configured message", async () => {
    await plugin.configure({ deny: ['5.5.5.5'] })
    const send = async () => {
      const { status, body } = await plugin.send('/', ['X-Forwarded-For', '5.5.5.5'])
      return [status, JSON.parse(body).message]
    }
    expect(await send()).deep.equal([403, 'IP address not allowed: 5.5.5.5'])
    await plugin.configure({ deny: ['5.5.5.5'], status: 404, message: 'Nothing here' })
    expect(await send()).deep.equal([404, 'Nothing here'])
  })

  it('rejects lists without a valid address, and a status that is not an error', async () => {
    expect(await plugin.refusalOf({})).contain("non-empty: 'config.allow', 'config.deny'")
    expect(await plugin.refusalOf({ allow: ['1.2.3.400'] })).contain("invalid ip or cidr range: '1.2.3.400'")
    expect(await plugin.refusalOf({ allow: ['::1'], status: 200 })).contain('between 400 and 599')
  })
})
