import { expect } from 'chai'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import type { PluginResponse } from '../../../../src/plugins/api/response.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../../support/proxy/http2-client.ts'
import { route } from '../../../support/proxy/models.ts'

describe('trailers of a response that a plugin changes', () => {
  async function trailersAfter(headers: (response: PluginResponse) => void) {
    const upstream = await new Upstream().start()
    upstream.answer = (_request, response) => {
      response.write('some')
      response.addTrailers({ 'X-Rows': '3', 'Content-Digest': 'sha-256=:AA==:' })
      response.end()
    }
    const plugins = [definePlugin({ name: 'changing', phases: { headers } })]
    const gateway = await new TestGateway({ plugins }).start()
    route.forward(gateway, { host: 'test', url: upstream.url }).addPlugin('changing')
    const session = await connectHttp2(gateway.port, null)
    try {
      return (await requestHttp2(session)).trailers
    } finally {
      session.destroy()
      await gateway.stop()
      await upstream.stop()
    }
  }

  async function* same(body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    yield* body
  }

  it('pass, except for those that describe the previous body', async () => {
    const rest = { 'x-rows': '3' }
    expect(await trailersAfter((response) => response.pipeBody(same))).deep.equal(rest)
    expect(await trailersAfter((response) => response.changeBody(() => Buffer.from('a')))).deep.equal(rest)
  })

  it('are dropped if the plugin requests that', async () => {
    const drop = (response: PluginResponse) => response.pipeBody(same, { dropsTrailers: true })
    expect(await trailersAfter(drop)).equal(undefined)
  })
})
