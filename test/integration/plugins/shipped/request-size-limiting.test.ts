import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

const mebibyte = 1024 * 1024

describe('request-size-limiting for a route', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup

  beforeEach(async () => {
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    setup = new ModelSetup(route, gateway, upstream)
  })
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const send = (body: string | readonly string[] | undefined, ...headers: string[]) =>
    ask(gateway.port, '/', {
      method: 'POST',
      headers: ['Host', 'test', 'Accept', 'text/plain', ...headers],
      ...(body !== undefined && { body }),
    })
  const statuses = async (...bodies: (string | readonly string[])[]) => {
    const found: number[] = []
    for (const body of bodies) found.push((await send(body)).status)
    return found
  }

  const units: [config: JsonObject, bytes: number][] = [
    [{ allowed_payload_size: 1 }, mebibyte],
    [{ allowed_payload_size: 2, size_unit: 'kilobytes' }, 2048],
    [{ allowed_payload_size: 5, size_unit: 'bytes' }, 5],
  ]
  for (const [config, bytes] of units)
    it(`accepts ${bytes} bytes and no more with ${JSON.stringify(config)}`, async () => {
      await setup.add('request-size-limiting', config)
      expect(await statuses('x'.repeat(bytes), 'x'.repeat(bytes + 1))).deep.equal([200, 413])
    })

  it("formats the rejection according to the client's Accept header, also in the middle of a body", async () => {
    await setup.add('request-size-limiting', { allowed_payload_size: 5, size_unit: 'bytes' })
    for (const body of ['123456', ['123', '456']]) {
      const response = await send(body)
      expect(response.status).equal(413)
      expect(response.headers['content-type']).equal('text/plain; charset=utf-8')
      expect(response.body).match(/^Request size limit exceeded\nrequest_id: [0-9a-f]{32}\n$/)
    }
  })

  it('responds with 413 to a client that expects 100 Continue, too', async () => {
    await setup.add('request-size-limiting', { allowed_payload_size: 5, size_unit: 'bytes' })
    expect((await send('123456', 'Expect', '100-continue')).status).equal(413)
  })

  it('requires a length with require_content_length, unless the body comes in chunks', async () => {
    await setup.add('request-size-limiting', { require_content_length: true })
    const without = await ask(gateway.port, '/', { headers: ['Host', 'test'] })
    expect(without.status).equal(411)
    expect(JSON.parse(without.body).message).equal('A valid Content-Length header is required')
    expect(await statuses('x', ['x'])).deep.equal([200, 200])
  })
})
