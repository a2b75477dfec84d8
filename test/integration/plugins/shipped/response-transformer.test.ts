import { expect } from 'chai'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

const json = { 'Content-Type': 'application/json' }

describe('response-transformer for a route', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup

  before(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    setup = new ModelSetup(route, gateway, upstream)
  })
  after(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  it('renames, and gives new JSON values their types', async () => {
    await setup.add('response-transformer', {
      remove: { headers: ['x-part:b'] },
      rename: { headers: ['x-old:X-New'], json: ['old:new'] },
      replace: { json: ['a:7', 'none:1'], json_types: ['number', 'number'] },
      add: { headers: ['x-a:1', 'X-A:2', 'Upgrade:h2c'], json: ['b:true', 'c:2'], json_types: ['boolean'] },
      append: { json: ['list:3'], json_types: ['number'] },
    })
    upstream.answer = (_, response) => {
      const headers = { ...json, 'X-Old': ['1', '2'], 'X-Part': 'a, b' }
      response.writeHead(200, headers).end('{"old":12345678901234567890,"a":"x","list":[1.0]}')
    }
    const { headers, body } = await ask(gateway.port, '/', { headers: ['Host', 'test'] })
    expect(headers).include({ 'x-new': '1, 2', 'x-a': '2' }).not.have.any.keys('x-old', 'x-part', 'upgrade')
    expect(body).equal('{"new":12345678901234567890,"a":7,"list":[1.0,3],"b":true,"c":"2"}')
  })

  it('rejects a value of type number that is not a number', async () => {
    const config = { add: { json: ['a:x'], json_types: ['number'] } }
    const refusal = await setup.add('response-transformer', config).catch(String)
    expect(refusal).contain("the value of 'a' is not a number")
  })
})

describe('response-transformer, as in Kong 3,', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('response-transformer')
  })
  after(() => plugin?.stop())

  it('finds headers by names with _ in place of -, but keeps the length', async () => {
    await plugin.configure({
      remove: { headers: ['x_a'] },
      rename: { headers: ['x_b:X-New'] },
      replace: { headers: ['x_c:new', 'content_length:1'] },
    })
    plugin.upstream.answer = (_, response) =>
      response.writeHead(200, { 'X-A': 'a', 'X-B': 'b', 'X-C': 'c', 'Content-Length': 2 }).end('ok')
    const { headers } = await plugin.send('/')
    expect(headers)
      .include({ 'x-new': 'b', 'x-c': 'new', 'content-length': '2' })
      .and.not.have.any.keys('x-a', 'x-b')
  })

  it('adds no members to an empty body', async () => {
    await plugin.configure({ add: { json: ['a:1'] } })
    plugin.upstream.answer = (_, response) =>
      response.writeHead(202, { 'Content-Type': 'application/json' }).end()
    expect(await plugin.send('/')).include({ status: 202, body: '' })
  })
})
