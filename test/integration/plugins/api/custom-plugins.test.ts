// Tests a custom plugin, for APIs and for routes.
import { expect } from 'chai'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { type Seen, Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { forEachModel, ModelSetup } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

describe('a custom plugin', () => {
  let upstream: Upstream
  let configs: JsonObject[]
  let open: number

  const noting = (name: string) =>
    definePlugin({
      name,
      config: { mark: { type: 'string' }, words: { type: 'array' }, more: { type: 'table' } },
      open: () => {
        open++
        return {
          access({ headers, api, route }, config) {
            configs.push(config)
            headers.set('X-Place', JSON.stringify([api.request_host ?? null, route?.hosts ?? null]))
            return undefined
          },
          stop: () => void open--,
        }
      },
    })

  beforeEach(async () => {
    upstream = await new Upstream().start()
    configs = []
    open = 0
  })
  afterEach(() => upstream.stop())

  forEachModel((model) => {
    it('is opened only once, and gets no unset fields', async () => {
      const gateway = await new TestGateway({ plugins: [noting('noting')] }).start()
      const setup = new ModelSetup(model, gateway, upstream)
      setup.configure('noting', { mark: null, words: ['a ', ''], more: { a: null } })
      const { body } = await ask(gateway.port, '/', { headers: ['Host', 'test'] })
      const place: Json = JSON.parse((JSON.parse(body) as Seen).headers['x-place'] as string)
      expect(place).deep.equal(['test', model.isApi ? null : ['test']])
      expect(configs).deep.equal([{ words: ['a'], more: { a: null } }])
      expect(open).equal(1)
      await gateway.stop()
      expect(open).equal(0)
    })

    it('works only for APIs if it has the name of a shipped plugin for routes', async () => {
      const gateway = await new TestGateway({ plugins: [noting('request-termination')] }).start()
      new ModelSetup(model, gateway, upstream).configure('request-termination', { status_code: 418 })
      const { status } = await ask(gateway.port, '/', { headers: ['Host', 'test'] })
      expect([status, configs.length]).deep.equal(model.isApi ? [200, 1] : [418, 0])
      await gateway.stop()
    })
  })
})
