// Upstreams that authenticate a connection instead of a request, as IIS does by NTLM.
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { connectHttp2, requestHttp2 } from '../../support/proxy/http2-client.ts'
import { forEachParserPathAndModel } from '../../support/proxy/parser-paths.ts'
import { ask } from '../../support/proxy/raw-http.ts'

/** Logs in a connection in three steps: 401, a challenge, the user's response to it. */
function authenticate(scheme: string) {
  const steps = new WeakMap<object, string>()
  return ({ headers, socket }: IncomingMessage, response: ServerResponse) => {
    const step = steps.get(socket)
    const message = headers.authorization?.replace(`${scheme} `, '')
    if (message === 'hello') steps.set(socket, 'challenged')
    if (step === 'challenged' && message?.startsWith('user ')) steps.set(socket, message)
    const user = steps.get(socket)
    if (user?.startsWith('user ')) response.end(user)
    else {
      const challenge = message === 'hello' ? `${scheme} challenge` : `Basic realm="a", ${scheme}`
      response.writeHead(401, { 'WWW-Authenticate': challenge }).end()
    }
  }
}

forEachParserPathAndModel('connection-based logins', (lane, model) => {
  let gateway: TestGateway
  let upstream: Upstream
  let agents: http.Agent[]

  beforeEach(async () => {
    agents = []
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ lane, trustedIps: ['127.0.0.1'] }).start()
    model.forward(gateway, { host: 'test', url: upstream.url })
  })
  afterEach(async () => {
    for (const agent of agents) agent.destroy()
    await gateway.stop()
    await upstream.stop()
  })

  /** Sends its requests on one connection. */
  function newClient() {
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
    agents.push(agent)
    return async (authorization?: string, more: string[] = []) => {
      const login = authorization === undefined ? [] : ['Authorization', authorization]
      const { status, body } = await ask(gateway.port, '/', {
        agent,
        headers: ['Host', 'test', ...login, ...more],
      })
      return `${status} ${body}`.trim()
    }
  }

  for (const scheme of ['NTLM', 'Negotiate']) {
    it(`keeps the connection of a ${scheme} login for its client`, async () => {
      upstream.answer = authenticate(scheme)
      const [anna, ben] = [newClient(), newClient()]
      expect(await anna()).equal('401')
      expect(await anna(`${scheme} hello`)).equal('401')
      expect(await ben(`${scheme} hello`)).equal('401')
      expect(await anna(`${scheme} user anna`)).equal('200 user anna')
      expect(await ben()).equal('401')
      expect(await ben(`${scheme} hello`)).equal('401')
      expect(await ben(`${scheme} user ben`)).equal('200 user ben')
      expect(await newClient()()).equal('401')
      for (let i = 0; i < 3; i++)
        expect([await anna(), await ben()]).deep.equal(['200 user anna', '200 user ben'])
    })
  }

  it('separates connection logins by client address behind a trusted proxy', async () => {
    upstream.answer = authenticate('NTLM')
    const proxy = newClient()
    const [anna, ben] = [
      ['X-Forwarded-For', '10.0.0.1'],
      ['X-Forwarded-For', '10.0.0.2'],
    ]
    for (const message of ['hello', 'user anna']) await proxy(`NTLM ${message}`, anna)
    expect(await proxy(undefined, anna)).equal('200 user anna')
    expect(await proxy(undefined, ben)).equal('401')
  })

  it('shares connections that carry no connection-based login', async () => {
    upstream.answer = (_request, response) =>
      response.writeHead(401, { 'WWW-Authenticate': 'Basic realm="NTLM"' }).end()
    for (const login of [undefined, 'Basic abc', 'Bearer negotiate'])
      expect(await newClient()(login)).equal('401')
    expect(upstream.connections).equal(1)
  })

  it('closes the connection of a login when another client needs it', async () => {
    await gateway.stop()
    gateway = await new TestGateway({ lane, outbound: { socketsMax: 1 } }).start()
    model.forward(gateway, { host: 'test', url: upstream.url })
    upstream.answer = authenticate('NTLM')
    const anna = newClient()
    for (const message of ['hello', 'user anna']) await anna(`NTLM ${message}`)
    expect(await newClient()()).equal('401')
    expect(await anna()).equal('401')
  })

  it('separates connection logins of HTTP/2 clients by their connection @slow', async () => {
    upstream.answer = authenticate('NTLM')
    const [anna, ben] = [await connectHttp2(gateway.tlsPort), await connectHttp2(gateway.tlsPort)]
    for (const authorization of ['NTLM hello', 'NTLM user anna']) await requestHttp2(anna, { authorization })
    expect((await requestHttp2(ben)).status).equal(401)
    expect(await newClient()()).equal('401')
    expect(await requestHttp2(anna)).include({ status: 200, body: 'user anna' })
    for (const client of [anna, ben]) client.close()
  })
})
