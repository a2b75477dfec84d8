import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import { codeOf } from '../../../src/base/errors.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import type { Address } from '../../../src/base/net/address.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { encodeFrame } from '../../../src/base/rpc/wire.ts'
import { type ClusterKeys, generateKey, parseKeys } from '../../../src/cluster/transport/keys.ts'
import { connectPsk } from '../../../src/cluster/transport/tls.ts'
import { TlsTransport, type TlsTransportOptions } from '../../../src/cluster/transport/tls-transport.ts'
import { encodeHello, type Peer, type TransportStats } from '../../../src/cluster/transport/transport.ts'
import { fairClock } from '../../support/base/fair-clock.ts'
import {
  startNode,
  type TestNode,
  type TransportWorld,
  transportSuite,
} from '../../support/cluster/transport-suite.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { TwoAddressHost, twoAddressHostName } from '../../support/network/two-address-host.ts'
import { root } from '../../support/sources.ts'
import { nextEvent, until } from '../../support/wait.ts'

const limitMs = 60_000
const key = () => generateKey(systemRandom)
/** The key of all clusters in this file. It is used unless `keys` is set. */
const secret = key()
const releases: (() => unknown)[] = []

async function release(): Promise<void> {
  for (const next of releases.splice(0).reverse()) await next()
}

/** Transports on sockets of this machine. */
function sockets(differently: Partial<TlsTransportOptions> = {}): TransportWorld {
  const keys = parseKeys([key()])
  return {
    transport(cluster) {
      const transport = new TlsTransport({
        listen: { host: '127.0.0.1', port: 0 },
        keys: () => keys,
        urgent: new Set(['probe']),
        clock: fairClock,
        logger: silentLogger,
        ...differently,
      })
      transport.rekey({ id: cluster, secret })
      releases.push(() => transport.stop())
      return transport
    },
    // Reserved, and never bound by a service.
    nowhere: { host: '127.0.0.1', port: 1 },
    until: (isTrue, claim) => until(isTrue, { claim }),
    outcome: (promise) => promise,
  }
}

transportSuite('tls', () => sockets(), release)

describe('TLS transport', () => {
  afterEach(release)

  const keys = parseKeys([key()])
  const thrown = (promise: Promise<unknown>) =>
    promise.then(
      () => expect.fail('nothing was thrown'),
      (error: Error) => error,
    )
  const start = (name: string, differently: Partial<TlsTransportOptions> = {}) =>
    startNode(sockets({ keys: () => keys, ...differently }), name)
  const refusedBy = (node: TestNode) =>
    Object.fromEntries(Object.entries(node.transport.counts().refused).filter(([, count]) => count > 0))
  const refusal = (node: TestNode, reason: keyof TransportStats['refused'], count = 1) =>
    until(() => node.transport.counts().refused[reason] === count, { claim: `${count} refused: ${reason}` })
  /** Checks that other nodes can still connect, and that no unauthorized peer holds a connection. */
  const lives = async (node: TestNode) => {
    const friend = await start('friend')
    const peer = await friend.dial(node)
    expect(await peer.call('echo', 'well', limitMs)).to.equal('well')
    expect(node.transport.counts()).to.include({ peers: 1, strangers: 0 })
  }
  const knock = async ({ port, host }: Address): Promise<Socket> => {
    const socket = connect(port, host)
    releases.push(() => socket.destroy())
    socket.on('error', () => {})
    await nextEvent(socket, 'connect')
    return socket
  }
  const gone = (socket: Socket) =>
    new Promise<void>((resolve) => {
      if (socket.closed) resolve()
      else socket.resume().once('close', () => resolve())
    })

  it('reaches the second address of a name if the first one hangs @slow', async () => {
    const b = await start('b')
    const twins = await TwoAddressHost.start(b.address.port)
    releases.push(() => twins.stop())
    const a = await start('a')
    const address = { host: twoAddressHostName, port: twins.port }
    await Promise.all([thrown(a.transport.dial(address, 1000)), twins.hung])
    expect((await Promise.race([a.transport.dial(address, limitMs), twins.hungAgain])).name).to.equal('b')
  })

  it('connects nodes with two keys at every step of a key rotation', async () => {
    const [old, fresh] = [key(), key()]
    const steps: ClusterKeys[] = [[old], [old, fresh], [fresh, old], [fresh]].map(parseKeys)
    for (let step = 1; step < steps.length; step++) {
      const [before, after] = [steps[step - 1] as ClusterKeys, steps[step] as ClusterKeys]
      const a = await start('a', { keys: () => before })
      const b = await start('b', { keys: () => after })
      await a.dial(b)
      const again = await start('c', { keys: () => after })
      await again.dial(a)
    }
    const a = await start('a', { keys: () => steps[0] as ClusterKeys })
    const b = await start('b', { keys: () => steps[3] as ClusterKeys })
    expect(codeOf(await thrown(a.dial(b)))).to.equal('peer-untrusted')
  })

  for (const dialler of ['a', 'b']) {
    it(`keeps a peer through the steps of a key rotation, if ${dialler} has dialled`, async () => {
      const [old, fresh] = [key(), key()]
      let keys = parseKeys([old])
      const [a, b] = [await start('a', { keys: () => keys }), await start('b', { keys: () => keys })]
      const peer = await (dialler === 'a' ? a.dial(b) : b.dial(a))
      for (keys of [[old, fresh], [fresh, old], [fresh]].map(parseKeys))
        await Promise.all([a.transport.renewConnections(), b.transport.renewConnections()])
      expect(await peer.call('echo', 'still', limitMs)).to.equal('still')
    })

    it(`closes the connection of a removed key, if ${dialler} has dialled`, async () => {
      let own = keys
      const [a, b] = [await start('a', { keys: () => own }), await start('b')]
      const peer = await (dialler === 'a' ? a.dial(b) : b.dial(a))
      own = parseKeys([key()])
      void a.transport.renewConnections()
      expect(a.transport.counts().peers).to.equal(0)
      expect((await peer.closed).message).to.equal('the key of this connection was removed')
    })
  }

  for (const side of ['client', 'server']) {
    it(`rejects a key that the ${side} removes during the handshake`, async () => {
      const [atFirst, later] = [[keys], parseKeys([key()])]
      const [a, b] = [await start('a', { keys: () => atFirst.pop() ?? later }), await start('b')]
      await thrown(side === 'client' ? a.dial(b) : b.dial(a))
      expect(a.transport.counts().peers).to.equal(0)
    })
  }

  it('adopts a new cluster id and secret, and closes earlier connections', async () => {
    const [a, b] = [await start('a', { keys: undefined }), await start('b', { keys: undefined })]
    const peer = await a.dial(b)
    const credentials = { id: 'cluster-2', secret: key() }
    a.transport.rekey(credentials)
    expect(await peer.closed).to.include({ by: 'us', reason: 'superseded' })
    expect(codeOf(await thrown(a.dial(b)))).to.equal('peer-untrusted')
    b.transport.rekey(credentials)
    await a.dial(b)
  })

  it("rejects peers with another key, and peers that know only the key's name", async () => {
    const a = await start('a')
    const otherKeys = parseKeys([key()])
    const stranger = await start('b', { keys: () => otherKeys })
    expect(codeOf(await thrown(stranger.dial(a)))).to.equal('peer-untrusted')
    await refusal(a, 'wrong-key')
    const liar = await start('b', { keys: () => [{ id: keys[0].id, secret: Buffer.alloc(32) }] })
    expect(codeOf(await thrown(liar.dial(a)))).to.equal('peer-untrusted')
    await refusal(a, 'wrong-key', 2)
    await lives(a)
  })

  it('rejects other protocols, and a certificate in place of the key', async () => {
    const a = await start('a')
    const says = [
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      // Random bytes can start like a longer TLS record, and the server then waits for its end.
      Buffer.alloc(5000, 0xff),
      encodeFrame({ method: 'transport.hello', params: encodeHello(a.self, 'cluster-1', 1) }, 10_000),
    ]
    for (const bytes of says) {
      const socket = await knock(a.address)
      socket.write(bytes)
      await gone(socket)
    }
    const tls = connectTls({
      ...a.address,
      cert: certificate,
      key: certificateKey,
      rejectUnauthorized: false,
    })
    tls.on('error', () => {})
    await gone(tls)
    await refusal(a, 'no-handshake', 4)
    expect(refusedBy(a)).to.deep.equal({ 'no-handshake': 4 })
    await lives(a)
  })

  it('rejects a TLS session ticket in place of the key', async () => {
    const a = await start('a')
    const first = connectPsk(a.address, keys[0])
    releases.push(() => first.destroy())
    first.on('error', () => {}).resume()
    const [session] = (await nextEvent(first, 'session')) as [Buffer]
    const again = connectTls({ ...a.address, session, minVersion: 'TLSv1.3', rejectUnauthorized: false })
    again.on('error', () => {})
    await gone(again)
    await refusal(a, 'wrong-key')
  })

  it('rejects a server with a certificate, although the machine trusts its CA', async () => {
    const rogue = createTlsServer({ cert: certificate, key: certificateKey })
    rogue.on('tlsClientError', () => {}).on('secureConnection', (socket) => socket.on('error', () => {}))
    const { port } = await listening(rogue)
    const directory = await mkdtemp(join(tmpdir(), 'troop-rogue-'))
    releases.push(() => rm(directory, { recursive: true }))
    const authority = join(directory, 'authority.pem')
    await writeFile(authority, certificate)
    const script = `
      import { connect } from 'node:tls'
      import { connectPsk } from '${root}/src/cluster/transport/tls.ts'
      const key = { id: '${keys[0].id}', secret: Buffer.alloc(32) }
      const outcome = (socket) => new Promise((resolve) => {
        socket.once('secureConnect', () => resolve('trusted'))
        socket.once('error', (error) => resolve(error.code ?? error.message))
      })
      const address = { host: 'localhost', port: ${port} }
      const outcomes = [await outcome(connect(address)), await outcome(connectPsk(address, key))]
      console.log(JSON.stringify(outcomes))
      process.exit()`
    const output = await new Promise<string>((resolve, reject) => {
      execFile(
        process.execPath,
        ['--input-type=module', '-e', script],
        { env: { ...process.env, NODE_EXTRA_CA_CERTS: authority } },
        (error, stdout) => (error ? reject(error) : resolve(stdout)),
      )
    })
    const [ordinary, ours] = JSON.parse(output)
    expect(ordinary, 'an ordinary client of this machine').to.equal('trusted')
    expect(ours).not.to.equal('trusted')

    const a = await start('a')
    expect(codeOf(await thrown(a.transport.dial({ host: '127.0.0.1', port }, limitMs)))).to.equal(
      'peer-untrusted',
    )
  })

  it('gives up a connection attempt that gets no response in time, or no TLS', async () => {
    const a = await start('a')
    const closed = Promise.withResolvers<void>()
    const mute = await listening(
      createServer((socket) => {
        releases.push(() => socket.destroy())
        socket.on('error', () => {}).on('close', () => closed.resolve())
        socket.resume()
      }),
    )
    expect(codeOf(await thrown(a.transport.dial({ host: '127.0.0.1', ...mute }, 50)))).to.equal(
      'peer-unreachable',
    )
    await closed.promise
    const rude = await listening(
      createServer((socket) =>
        socket
          .on('error', () => {})
          .resume()
          .end('220 welcome\r\n'),
      ),
    )
    expect(codeOf(await thrown(a.transport.dial({ host: '127.0.0.1', ...rude }, limitMs)))).to.equal(
      'peer-untrusted',
    )
    const gone = await listening(createServer((socket) => socket.destroy()))
    expect(codeOf(await thrown(a.transport.dial({ host: '127.0.0.1', ...gone }, limitMs)))).to.equal(
      'peer-unreachable',
    )
  })

  it('disconnects peers that authenticate too slowly, with and without the key', async () => {
    const clock = manualDelayClock()
    const a = await start('a', { clock })
    const idle = await knock(a.address)
    const half = await knock(a.address)
    half.write(Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00, 0x01]))
    const withKey = connectPsk(a.address, keys[0])
    withKey.on('error', () => {})
    await nextEvent(withKey, 'secureConnect')
    await until(() => a.transport.counts().strangers === 3, { claim: 'three wait' })
    clock.elapse(29_999)
    await new Promise(setImmediate)
    expect(a.transport.counts().strangers).to.equal(3)
    clock.elapse(30_000)
    await Promise.all([gone(idle), gone(half), gone(withKey)])
    await refusal(a, 'too-slow', 3)
    expect(refusedBy(a)).to.deep.equal({ 'too-slow': 3 })
    await lives(a)
  })

  it('closes the oldest unauthenticated connections to make room for a node @slow', async () => {
    const a = await start('a')
    const strangers: Socket[] = []
    for (let i = 0; i < 100; i++) strangers.push(await knock(a.address))
    await until(() => a.transport.counts().refused['too-many'] === 36, { claim: 'the oldest have gone' })
    expect(a.transport.counts().strangers).to.equal(64)
    const friend = await start('friend')
    const peer = await friend.dial(a)
    expect(await peer.call('echo', 'well', limitMs)).to.equal('well')
    expect(strangers.slice(-60).some(({ closed }) => closed)).to.equal(false)
  })

  it('limits log lines for rejections with the same reason', async () => {
    const lines: unknown[] = []
    const logger = {
      ...silentLogger,
      warn: (sentence: string, fields: unknown) => lines.push([sentence, fields]),
    }
    const a = await start('a', { logger })
    for (let i = 1; i <= 20; i++) {
      const socket = await knock(a.address)
      socket.write('hello?')
      await gone(socket)
      await refusal(a, 'no-handshake', i)
    }
    expect(lines).to.have.length(1)
    expect(lines[0]).to.have.nested.property('[1].reason', 'no-handshake')
  })

  describe('TLS transport with a misbehaving node', () => {
    /** A peer that has the key, and sends whatever the test specifies. */
    const intruder = async (node: TestNode): Promise<TLSSocket> => {
      const socket = connectPsk(node.address, keys[0])
      releases.push(() => socket.destroy())
      socket.on('error', () => {})
      await nextEvent(socket, 'secureConnect')
      return socket
    }
    const notice = (method: string, params: unknown) => encodeFrame({ method, params }, 2 << 20)
    const greeting = (node: TestNode, differently: object = {}) =>
      notice('transport.hello', {
        ...encodeHello({ name: 'x', life: 1, address: node.address }, 'cluster-1', 1),
        ...differently,
      })

    it('closes the connection unless it starts with a valid hello', async () => {
      const a = await start('a')
      const bad = [
        notice('n', 1),
        greeting(a, { name: 7 }),
        greeting(a, { protocol: { min: 9, max: 9 } }),
        Buffer.from([0xff, 0xff, 0xff, 0xff]),
        encodeFrame({ neither: 1 }, 1000),
      ]
      for (const bytes of bad) {
        const socket = await intruder(a)
        socket.write(bytes)
        await gone(socket)
      }
      await until(() => a.transport.counts().strangers === 0, { claim: 'all have gone' })
      expect(a.peers).to.deep.equal([])
      expect(refusedBy(a)).to.deep.equal({ 'no-handshake': 4, 'no-common-protocol': 1 })
      await lives(a)
    })

    it('ignores requests before the hello', async () => {
      const a = await start('a')
      const socket = await intruder(a)
      socket.write(encodeFrame({ id: 1, method: 'echo', params: 'secret' }, 1000))
      const [answer] = (await nextEvent(socket, 'data')) as [Buffer]
      expect(answer.toString())
        .to.match(/rpc-closed/)
        .and.not.to.match(/secret/)
    })

    it('closes the connection after oversized frames, malformed messages or a second hello', async () => {
      const a = await start('a')
      const bad = [
        Buffer.from([0, 0x20, 0, 0]),
        encodeFrame([], 100),
        encodeFrame({ id: -1, result: 1 }, 100),
        greeting(a),
      ]
      for (const [i, bytes] of bad.entries()) {
        const socket = await intruder(a)
        socket.write(greeting(a))
        await until(() => a.peers.length === i + 1, { claim: 'it is let in' })
        socket.write(bytes)
        await gone(socket)
        expect((await (a.peers[i] as Peer).closed).reason).to.equal('protocol')
      }
      await lives(a)
    })
  })
})

describe('TLS transport during failures', () => {
  afterEach(release)

  const thrownCode = (promise: Promise<unknown>) =>
    promise.then(
      () => undefined,
      (error: unknown) => codeOf(error),
    )

  async function through(proxyTo: TestNode): Promise<{ proxy: TcpProxy; address: Address }> {
    const proxy = await TcpProxy.to('127.0.0.1', proxyTo.address.port)
    releases.push(() => proxy.stop())
    return { proxy, address: { host: '127.0.0.1', port: proxy.port } }
  }

  it('reports a lost connection to both sides, and rejects pending calls', async () => {
    const world = sockets()
    const [a, b] = [await startNode(world, 'a'), await startNode(world, 'b')]
    const { proxy, address } = await through(b)
    const peer = await a.transport.dial(address, limitMs)
    const waiting = thrownCode(peer.call('hang', null, limitMs))
    proxy.cut()
    expect(await peer.closed).to.include({ by: 'wire', reason: 'lost' })
    expect(await waiting).to.equal('rpc-closed')
    expect(await (b.peers[0] as Peer).closed).to.include({ by: 'wire', reason: 'lost' })
    expect(a.transport.counts().peers + b.transport.counts().peers).to.equal(0)
  })

  it('rejects messages to a peer that does not read, and serves other peers @slow', async () => {
    const world = sockets()
    const [a, b, c] = [await startNode(world, 'a'), await startNode(world, 'b'), await startNode(world, 'c')]
    const { proxy, address } = await through(b)
    const stuck = await a.transport.dial(address, limitMs)
    const well = await a.dial(c)
    proxy.blackHole()
    const text = 'x'.repeat(200_000)
    let taken = 0
    // The socket buffers on both sides of the proxy fill first, which can take any number of ticks.
    for (let refusals = 0; refusals < 50; ) {
      if (stuck.notify('n', text)) {
        taken++
        refusals = 0
      } else refusals++
      expect(await well.call('echo', taken, limitMs)).to.equal(taken)
      expect(well.notify('n', taken)).to.equal(true)
      expect(taken).to.be.lessThan(400)
    }
    expect(await thrownCode(stuck.call('echo', text, limitMs))).to.equal('rpc-busy')
    // A probe is still accepted, and detects the problem.
    expect(await thrownCode(stuck.call('probe', null, 20))).to.equal('rpc-timeout')
    await well.call('echo', null, limitMs)
    expect(c.heard).to.have.length.greaterThan(taken)
  })

  it('sends a probe before queued messages @slow', async () => {
    const world = sockets()
    const [a, b] = [await startNode(world, 'a'), await startNode(world, 'b')]
    const peer = await a.dial(b)
    const text = 'x'.repeat(500_000)
    for (let i = 0; i < 8; i++) expect(peer.notify('big', text)).to.equal(true)
    peer.notify('small', null)
    peer.notify('probe', null)
    await until(() => b.heard.length === 10, { claim: 'all arrive' })
    const order = b.heard.map((line) => line.split(' ')[1])
    expect(order.indexOf('probe')).to.be.lessThan(8)
    expect(order.filter((method) => method !== 'probe')).to.deep.equal([...Array(8).fill('big'), 'small'])
  })

  it('uses a new connection when the preferred one has died unnoticed @slow', async () => {
    const world = sockets()
    const [a, b] = [await startNode(world, 'a'), await startNode(world, 'b')]
    const { proxy, address } = await through(b)
    const peer = await a.transport.dial(address, limitMs)
    await until(() => b.peers.length === 1, { claim: 'b has met a' })
    proxy.blackHole()
    // Of the two connections, the one that a has dialled is kept, and neither side knows that it is dead.
    await b.dial(a)
    await until(() => [a, b].every(({ transport }) => transport.counts().connections === 1), {
      claim: 'one is left',
    })
    expect(await peer.call('echo', 'well', limitMs)).to.equal('well')
    expect(await (b.peers[0] as Peer).call('echo', 'well', limitMs)).to.equal('well')
    expect([...a.ends, ...b.ends, ...a.peers.slice(1), ...b.peers.slice(1)]).to.deep.equal([])
  })
})

async function listening(server: Server): Promise<{ port: number }> {
  server.listen(0, '127.0.0.1')
  await nextEvent(server, 'listening')
  releases.push(() => new Promise((resolve) => server.close(resolve)))
  return { port: (server.address() as AddressInfo).port }
}

/**
 * The system clock, except that the test fires the timers: `elapse(ms)` fires all delays of up to `ms` at
 * once.
 */
function manualDelayClock(): Clock & { elapse(ms: number): void } {
  const timers = new Set<{ delayMs: number; call: () => void }>()
  return {
    ...systemClock,
    after(delayMs, call) {
      const timer = { delayMs, call }
      timers.add(timer)
      return { cancel: () => void timers.delete(timer) }
    },
    elapse(ms) {
      for (const { delayMs, call } of [...timers]) if (delayMs <= ms) call()
    },
  }
}
