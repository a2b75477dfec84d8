import type { Socket } from 'node:net'
import { expect } from 'chai'
import { type HttpCall, HttpClient } from '../../../../../src/plugins/kit/http/http-client.ts'
import { Upstream } from '../../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../../support/base/manual-clock.ts'

describe('the HTTP client of plugins, on a reused connection', () => {
  let service: Upstream
  let client: HttpClient
  let requests: number
  let onReuse: (socket: Socket) => void

  const send = (call: Partial<HttpCall> = {}) =>
    client.send({ url: new URL(service.url), timeoutMs: 1000, ...call }).then(
      ({ status }) => status,
      (error: Error) => error.message,
    )

  beforeEach(async () => {
    const used = new Set<Socket>()
    service = await new Upstream().start()
    service.answer = ({ socket }, response) => {
      requests++
      if (used.has(socket)) return onReuse(socket)
      used.add(socket)
      response.end()
    }
    client = new HttpClient({ clock: new ManualClock(), authorities: '' })
    onReuse = (socket) => socket.destroy()
    await Promise.all([send(), send()])
    requests = 0
  })
  afterEach(async () => {
    client.close()
    await service.stop()
  })

  for (const call of [{}, { method: 'POST', isRepeatable: true }])
    it(`retries ${JSON.stringify(call)} once after a reset, on a new connection`, async () => {
      expect([await send(call), requests]).deep.equal([200, 2])
    })

  for (const call of [{ method: 'POST' }, { isRepeatable: false }])
    it(`does not retry ${JSON.stringify(call)} after a reset`, async () => {
      expect([await send(call), requests]).deep.equal(['socket hang up', 1])
    })

  it('accepts a complete response although stray bytes follow it', async () => {
    onReuse = (socket) => socket.write('HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok')
    expect([await send({ method: 'HEAD' }), requests]).deep.equal([200, 1])
  })

  it('sends the body of a DELETE with its length, and each character of a header as one byte', async () => {
    let seen = {}
    service.answer = ({ headers }, response) => {
      seen = headers
      response.end()
    }
    await send({ method: 'DELETE', headers: { 'x-name': 'é' }, body: 'é' })
    expect(seen).include({ 'content-length': '2', 'x-name': 'é' })
  })

  it('does not retry a call that `close` has ended', async () => {
    onReuse = () => client.close()
    expect([await send(), requests]).deep.equal(['socket hang up', 1])
  })
})
