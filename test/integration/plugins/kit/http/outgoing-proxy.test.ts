// The calls of plugins through the proxy of the setting `outgoing_proxy`.
import { once } from 'node:events'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { HttpClient } from '../../../../../src/plugins/kit/http/http-client.ts'
import { OutgoingProxy } from '../../../../../src/plugins/kit/http/outgoing-proxy.ts'
import { Upstream } from '../../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../../support/base/manual-clock.ts'
import { sitesCertificate, sitesCertificateKey } from '../../../../support/network/certificate.ts'
import { ForwardProxy } from '../../../../support/network/forward-proxy.ts'
import { freePort } from '../../../../support/network/free-port.ts'
import { TestGateway } from '../../../../support/proxy/gateway.ts'
import { route as routeModel } from '../../../../support/proxy/models.ts'
import { ask } from '../../../../support/proxy/raw-http.ts'
import { eventually } from '../../../../support/wait.ts'

describe('an outgoing proxy', () => {
  const clock = new ManualClock()
  const host = { clock, authorities: sitesCertificate }
  let proxy: ForwardProxy
  let plain: Upstream
  let secure: Server
  let port: number
  let client: HttpClient | undefined

  beforeEach(async () => {
    proxy = await new ForwardProxy().start()
    plain = await new Upstream().start()
    secure = createServer(
      { cert: sitesCertificate, key: sitesCertificateKey },
      ({ socket, headers }, response) =>
        response.end(`${(socket as TLSSocket).servername} ${headers['proxy-authorization']}`),
    )
    await once(secure.listen(0, '127.0.0.1'), 'listening')
    port = (secure.address() as AddressInfo).port
  })
  afterEach(async () => {
    client?.close()
    client = undefined
    secure.close().closeAllConnections()
    await Promise.all([proxy.stop(), plain.stop()])
  })

  function use(url: string, exceptions: readonly string[] = []): void {
    client = new HttpClient(host, { url, exceptions })
  }
  const withLogin = (url: string) => url.replace('//', '//me:p%40ss@')
  const basic = (login: string) => `Basic ${btoa(login)}`

  /** Resolves with the body, or with the message of the error. */
  const get = (url: string) =>
    (client as HttpClient).send({ url: new URL(url), timeoutMs: 1000 }).then(
      ({ body }) => body.toString(),
      ({ message }) => String(message),
    )

  it('carries HTTPS in one tunnel for several calls, and its password does not reach the server', async () => {
    use(withLogin(proxy.url))
    for (let i = 0; i < 2; i++)
      expect(await get(`https://shop.example:${port}/`)).to.equal('shop.example undefined')
    expect(proxy.lines).to.deep.equal([`CONNECT shop.example:${port}`])
    expect(proxy.seen[0]?.headers['proxy-authorization']).to.equal(basic('me:p@ss'))
  })

  it("still lets the server's certificate be verified", async () => {
    use(proxy.url)
    expect(await get(`https://other.test:${port}/`)).to.match(/does not match certificate/)
    expect(await get(`https://127.0.0.9:${port}/`)).to.match(/does not match certificate/)
  })

  it("gets the whole URL of a plain request, with that URL's credentials as a header", async () => {
    use(withLogin(proxy.url))
    const authority = `issuer.test:${plain.port}`
    await get(`http://id:secret@${authority}/a?b`)
    expect(proxy.lines).to.deep.equal([`GET http://${authority}/a?b`])
    expect(proxy.seen[0]?.headers).to.include({
      host: authority,
      authorization: basic('id:secret'),
      'proxy-authorization': basic('me:p@ss'),
    })
  })

  it('is bypassed only for the configured exceptions', async () => {
    use(proxy.url, ['127.0.0.0/8'])
    await get(plain.url)
    expect([plain.seen.length, proxy.lines]).to.deep.equal([1, []])
    const choice = new OutgoingProxy({ url: proxy.url, exceptions: ['corp.test', '10.0.0.0/8', 'fd00::1'] })
    const direct = ['corp.test', 'ID.Corp.test.:8443', '10.1.2.3', '[fd00::1]']
    const others = ['xcorp.test', 'corp.test.example', '11.1.2.3', '[fd00::2]', 'localhost']
    expect([...direct, ...others].filter((name) => choice.serves(new URL(`https://${name}`)))).to.deep.equal(
      others,
    )
  })

  it('is mentioned in the error, without its password, if it rejects a tunnel or is unreachable', async () => {
    use(withLogin(proxy.url))
    proxy.onConnect = (_request, socket) => void socket.end('HTTP/1.1 407 No\r\n\r\n')
    expect(await get('https://[::1]/')).to.match(
      /^the outgoing proxy at 127.0.0.1:\d+ refused a connection to \[::1\]:443 with status 407$/,
    )
    use(withLogin(`http://127.0.0.1:${await freePort()}`))
    expect(await get('https://shop.example/')).to.match(/^the outgoing proxy at 127.0.0.1:\d+ failed/)
  })

  it("cannot keep a call open beyond its timeout or the client's shutdown by staying silent", async () => {
    use(proxy.url)
    proxy.onConnect = () => {}
    const late = get('https://shop.example/')
    await eventually(() => expect(proxy.seen.length).to.equal(1))
    clock.advance(1000)
    expect(await late).to.equal('no response within 1000 ms')
    const cut = get('https://shop.example/')
    await eventually(() => expect(proxy.seen.length).to.equal(2))
    client?.close()
    expect(await cut).to.match(/^the outgoing proxy/)
  })

  it('gets the calls of openid-connect, but neither those of forward-auth nor the requests to services', async () => {
    const gateway = await new TestGateway({
      trust: { outgoingProxy: { url: proxy.url, exceptions: [] } },
    }).start()
    const service = gateway.add('services', { host: '127.0.0.1', port: plain.port }).id as string
    const issuer = `http://issuer.test:${plain.port}`
    try {
      for (const [name, given] of Object.entries({
        'forward-auth': { uri: plain.url },
        'openid-connect': { issuer, client_id: ['id'], client_secret: ['secret'] },
      })) {
        const route = gateway.add('routes', { paths: [`/${name}`], service }).id as string
        gateway.add('plugins', { name, route, config: await routeModel.complete(name, given) })
      }
      expect((await ask(gateway.port, '/forward-auth')).status).to.equal(200)
      await ask(gateway.port, '/openid-connect')
      expect(proxy.lines).to.deep.equal([`GET ${issuer}/.well-known/openid-configuration`])
    } finally {
      await gateway.stop()
    }
  })
})
