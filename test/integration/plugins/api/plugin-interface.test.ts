// What the package offers to custom plugins: calls to other services, and the members that earlier versions
// exported.
import { once } from 'node:events'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { definePlugin } from '../../../../src/index.ts'
import { shippedParts } from '../../../../src/node/host/plugins.ts'
import { loadPlugins } from '../../../../src/plugins/api/plugin-loader.ts'
import { startBench } from '../../../../src/testing/testing.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { root } from '../../../support/sources.ts'

describe('the plugin interface', () => {
  describe('the example plugin "regions"', () => {
    const service = createServer({ key: certificateKey, cert: certificate }, (request, response) =>
      response.end(request.url === '/?address=127.0.0.1' ? 'north\n' : 'elsewhere'),
    )
    before(() => once(service.listen(0, '127.0.0.1'), 'listening'))
    after(() => once(service.close(), 'close'))

    async function regionsWith(authorities: string | undefined) {
      const plugins = await loadPlugins(shippedParts, [join(root, 'docs/examples/regions/regions.ts')], root)
      const url = `https://localhost:${(service.address() as AddressInfo).port}/`
      const custom = plugins.filter(({ name }) => name === 'regions')
      const upstream = await new Upstream().start()
      const gateway = await new TestGateway({ plugins: custom, trust: { authorities } }).start()
      try {
        new ModelSetup(route, gateway, upstream).configure('regions', { url })
        const { status, headers } = await ask(gateway.port, '/', { headers: ['Host', 'test'] })
        return { status, forClient: headers['x-region'], forUpstream: upstream.seen[0]?.headers['x-region'] }
      } finally {
        await gateway.stop()
        await upstream.stop()
      }
    }

    it("calls a service whose certificate the node's CA has signed, and keeps the result for a later phase", async () => {
      expect(await regionsWith(certificate)).to.deep.equal({
        status: 200,
        forClient: 'north',
        forUpstream: 'north',
      })
    })

    it('does not trust a service with an unknown CA', async () => {
      expect(await regionsWith(undefined)).to.deep.equal({
        status: 503,
        forClient: undefined,
        forUpstream: undefined,
      })
    })
  })

  it('compiles and runs a plugin with the deprecated members of 0.3.0', async () => {
    const veteran = definePlugin({
      name: 'veteran',
      schema: {
        fields: { config: { type: 'record', fields: { word: { type: 'string', default: 'old' } } } },
      },
      example: { word: 'example' },
      isLua: false,
      addsToRecord: true,
      gatewayEntities: [],
      checkFiles: async () => undefined,
      configOfRow: (config, row) => ({ word: `${config.word} ${row.name}` }),
      open: (host) => ({
        access(request, config) {
          request.verifiedJwt = 'token'
          request.recordEdits = [(record) => Object.assign(record, { edited: true })]
          // The plugin test bench lacks these members, so only the compiler checks them.
          void [host.responseCache?.clear, host.writeLines, host.hasUpstream?.('a'), host.lua?.isEnabled]
          void [host.verifiesLogReceivers, host.traceSamplingRate]
          return { status: 200, body: { word: config.word, hasTables: Array.isArray(host.tables) } }
        },
      }),
      adminRoutes: [
        {
          method: 'delete',
          path: '/veteran',
          summary: 'Deletes a stored response',
          handle: (_request, host) => ({ status: 200, body: { isFound: host.responseCache.delete('a') } }),
        },
      ],
    })
    await using bench = await startBench({ plugins: [veteran], routes: true })
    await bench.configure('veteran')
    expect(await (await bench.fetch('/')).json()).to.deep.equal({ word: 'old veteran', hasTables: true })
    expect(await bench.record(1)).to.include({ edited: true })
    expect((await bench.admin('DELETE', '/veteran')).body).to.deep.equal({ isFound: false })
  })
})
