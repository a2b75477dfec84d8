// New TLS connections on a node whose memory budget allows only the minimum of eight concurrent handshakes.
import { once } from 'node:events'
import { expect } from 'chai'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../support/base/scripted-memory.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { connectTls } from '../../support/proxy/raw-http.ts'

describe('paced TLS handshakes', () => {
  it('are not held up by open connections whose uploads have ended', async () => {
    await using releases = new AsyncDisposableStack()
    const clock = new ManualClock()
    const memory = new ScriptedMemory(clock)
    const gateway = await new TestGateway({ clock, memory }).start()
    releases.defer(async () => void (await Promise.all([gateway.stop(), clock.advance(1000)])))
    memory.enter('high')

    // The clock is frozen, so no connection stops being new because of its age.
    for (let i = 0; i < 20; i++) {
      const socket = releases.adopt(await connectTls(gateway.tlsPort), (one) => void one.destroy())
      socket.write(`POST / HTTP/1.1\r\nHost: test\r\nContent-Length: 20000\r\n\r\n${'x'.repeat(20_000)}`)
      expect(String(await once(socket, 'data'))).to.match(/^HTTP\/1.1 404 (?![\s\S]*connection: close)/i)
    }
  })
})
