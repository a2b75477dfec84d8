// Runs basic tests of the node:http parser path and of HTTP/2 without TLS in `npm test`. .ci/run runs all
// proxy tests in these variants.
import { expect } from 'chai'
import { type Seen, Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { rareVariants } from '../../../support/proxy/protocol-variants.ts'

for (const way of rareVariants()) {
  describe(`basics of the proxy, ${way.title}`, () => {
    let upstream: Upstream
    let gateway: TestGateway

    before(async () => {
      upstream = await new Upstream().start()
      gateway = await new TestGateway({ lane: way.lane }).start()
      route.forward(gateway, { host: 'test', url: upstream.url })
      route.forward(gateway, { host: 'keyed', url: upstream.url }).addPlugin('key-auth')
    })
    after(async () => {
      await gateway.stop()
      await upstream.stop()
    })

    it('forwards target and headers of a request, and reports its client and scheme', async () => {
      const { status, headers, body } = await way.ask(gateway, '/a?b', {
        headers: ['Host', 'test', 'X-Own', 'y'],
      })
      const seen = JSON.parse(body) as Seen
      expect([status, headers.server, seen.url]).deep.equal([200, 'upstream/1', '/a?b'])
      expect(seen.headers).include({ 'x-own': 'y', 'x-real-ip': '127.0.0.1', 'x-forwarded-proto': 'http' })
    })

    it('forwards a request body that arrives at once or in pieces', async () => {
      for (const sent of ['abcde', ['abc', 'de']]) {
        const { body } = await way.ask(gateway, '/', { method: 'POST', body: sent })
        expect(JSON.parse(body)).include({ method: 'POST', body: 'abcde' })
      }
    })

    it('responds itself to a request without a route, and to one that a plugin rejects', async () => {
      const statusOf = async (host: string) =>
        (await way.ask(gateway, '/', { headers: ['Host', host] })).status
      expect([await statusOf('nobody'), await statusOf('keyed')]).deep.equal([404, 401])
    })
  })
}
