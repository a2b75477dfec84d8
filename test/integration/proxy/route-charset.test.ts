// The expected types are those that nginx 1.22 sends with `charset UTF-8`, as Kong sets it.
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { api, ModelSetup, route } from '../../support/proxy/models.ts'
import { ask } from '../../support/proxy/raw-http.ts'

describe('the charset of a response', () => {
  let upstream: Upstream
  let gateway: TestGateway

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
  })

  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  async function typeOf(type: string, status = 200) {
    upstream.answer = (_request, response) => void response.writeHead(status, { 'Content-Type': type }).end()
    return (await ask(gateway.port, '/', { headers: ['Host', 'test'] })).headers['content-type']
  }

  it("is UTF-8 for a service's text responses that specify no charset", async () => {
    new ModelSetup(route, gateway, upstream)
    for (const type of ['text/plain', 'TEXT/Html', 'text/xml', 'application/javascript'])
      expect(await typeOf(type)).equal(`${type}; charset=UTF-8`)
    for (const type of ['text/plain; charset=latin1', 'text/plain; format=flowed', 'text/css', 'image/png'])
      expect(await typeOf(type)).equal(type)
    expect(await typeOf('text/html', 302)).equal('text/html')
  })

  it("is the upstream's for an API", async () => {
    new ModelSetup(api, gateway, upstream)
    expect(await typeOf('text/plain')).equal('text/plain')
  })
})
