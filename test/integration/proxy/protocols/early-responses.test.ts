// Upstreams that respond before they have read a whole upload.

import { once } from 'node:events'
import net, { type AddressInfo, type Server, type Socket } from 'node:net'
import tls from 'node:tls'
import { expect } from 'chai'
import type { Timeouts } from '../../../../src/proxy/outbound/timeouts.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { fairClock } from '../../../support/base/fair-clock.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { forEachProtocol } from '../../../support/proxy/protocol-variants.ts'
import { readFullResponse } from '../../../support/proxy/raw-http.ts'

forEachProtocol('early responses', (way) => {
  let gateway: TestGateway
  let server: Server

  async function start(
    scheme: 'http' | 'https',
    serve: (socket: Socket) => void,
    timeouts: Partial<Timeouts> = {},
  ): Promise<void> {
    const outbound = {
      tlsContext: new UpstreamTlsContext({ authorities: certificate, verify: true }),
      timeouts,
    }
    const pair = { cert: certificate, key: certificateKey }
    server = scheme === 'http' ? net.createServer(serve) : tls.createServer(pair, serve)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    gateway = await new TestGateway({ lane: way.lane, outbound }).start()
    const { port } = server.address() as AddressInfo
    // With the two addresses of localhost, Node drops a good connection if this process stalls for a second.
    const host = scheme === 'http' ? '127.0.0.1' : 'localhost'
    route.forward(gateway, { host: 'test', url: `${scheme}://${host}:${port}`, streamsBodies: true })
  }

  afterEach(async () => {
    await gateway.stop()
    server.close()
  })

  for (const scheme of ['http', 'https'] as const) {
    const tag = scheme === 'http' ? '' : ' @slow'
    it(`delivers an early response although the upstream closes the connection, over ${scheme}${tag}`, async () => {
      await start(scheme, (socket) => {
        socket.on('error', () => {})
        // With bytes left unread, the system resets the connection.
        socket.once('data', () => {
          socket.pause()
          socket.write('HTTP/1.1 401 No\r\nContent-Length: 4\r\n\r\nnope', () => socket.destroy())
        })
      })
      for (let i = 0; i < 10; i++) {
        const reply = await way.ask(gateway, '/', { method: 'POST', body: Buffer.alloc(4_000_000) })
        expect(reply).include({ status: 401, body: 'nope' })
      }
    })
  }

  it('completes a response that started before the upload ended, however long that takes @slow', async () => {
    const serve = (socket: Socket) => {
      socket.on('error', () => {})
      let text = ''
      socket.on('data', (chunk) => {
        if (text === '') socket.write('HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n')
        text += chunk
        if (text.endsWith('end')) socket.write('done')
      })
    }
    await start('http', serve, { readMs: 150 })
    const headers = ['Host', 'test', 'Content-Length', '9']
    const begun = way.begin(gateway, '/', { method: 'POST', headers, isOpen: true })
    for (const piece of ['one', 'two']) {
      begun.body.write(piece)
      await fairClock.sleep(400)
    }
    begun.body.end('end')
    expect(await readFullResponse(begun)).include({ status: 200, body: 'done' })
  })

  it('aborts a response when the upstream stops reading the upload @slow', async () => {
    const serve = (socket: Socket) => {
      socket.on('error', () => {})
      socket.once('data', () => socket.pause().write('HTTP/1.1 200 OK\r\n\r\nsome'))
    }
    await start('http', serve, { readMs: 150, sendMs: 150 })
    const reply = way.ask(gateway, '/', { method: 'POST', body: Buffer.alloc(20_000_000) })
    expect(await reply.catch((error) => error.code)).equal('ECONNRESET')
    expect(gateway.lines[0]?.fields).include({ reason: 'read-timeout' })
  })
})
