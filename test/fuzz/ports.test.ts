// Sends random bytes and incomplete handshakes to the cluster and control ports. The node must close those
// connections, keep nothing of them, and continue to work.
import { connect } from 'node:net'
import { expect } from 'chai'
import fc from 'fast-check'
import { type Clock, systemClock } from '../../src/base/clock.ts'
import { silentLogger } from '../../src/base/logs/logger.ts'
import { systemRandom } from '../../src/base/random.ts'
import { encodeFrame } from '../../src/base/rpc/wire.ts'
import { generateKey, parseKeys } from '../../src/cluster/transport/keys.ts'
import { TlsTransport } from '../../src/cluster/transport/tls-transport.ts'
import type { ControlMethods } from '../../src/node/control/control.ts'
import { createControlServer } from '../../src/node/control/server.ts'
import { until } from '../support/wait.ts'
import { anyJson, runs } from './runs.ts'

/** The start of a TLS handshake record, followed by random bytes. */
const handshake = fc
  .uint8Array({ maxLength: 80 })
  .map((rest) => Buffer.from([22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3, ...rest]))
const chunks = fc.array(
  fc.oneof(
    fc.uint8Array({ maxLength: 200 }).map((some) => Buffer.from(some)),
    handshake,
    anyJson.map((some) => encodeFrame(some, 1 << 20)),
  ),
  { maxLength: 4 },
)
/** The client's next step: it closes the connection, resets it, or stays silent. */
const ends = fc.constantFrom('end', 'destroy', 'wait')

/** While `isHasty` is set, deadlines of several seconds expire almost at once. */
let isHasty = true
const hasty: Clock = {
  ...systemClock,
  after: (ms, act) => systemClock.after(isHasty ? Math.min(ms, 50) : ms, act),
}

describe('cluster and control ports with random input', () => {
  beforeEach(() => {
    isHasty = true
  })

  it('disconnects clients without the cluster key, and keeps no data about them @slow', async () => {
    const keys = parseKeys([generateKey(systemRandom)])
    const make = () => {
      const transport = new TlsTransport({
        listen: { host: '127.0.0.1', port: 0 },
        keys: () => keys,
        urgent: new Set(),
        clock: hasty,
        logger: silentLogger,
      })
      transport.rekey({ id: 'c', secret: '' })
      return transport
    }
    const handlers = { onConnected() {}, handle: () => null, receive() {} }
    const [node, other] = [make(), make()]
    try {
      const address = await node.start(handlers)
      node.introduce({ name: 'node', life: 1, address })
      await fc.assert(
        fc.asyncProperty(chunks, ends, (sent, end) => attack(address.port, sent, end)),
        runs(60),
      )
      await until(() => Promise.resolve(node.counts().strangers === 0 && node.counts().connections === 0))
      isHasty = false
      other.introduce({ name: 'other', life: 2, address: await other.start(handlers) })
      expect((await other.dial(address, 5000)).name).to.equal('node')
    } finally {
      await Promise.all([node.stop(), other.stop()])
    }
  })

  it('disconnects clients without the control token', async () => {
    const never = () => {
      throw new Error('carried out without the token')
    }
    const methods = new Proxy({}, { get: () => never }) as ControlMethods
    const server = await createControlServer({
      listen: { host: '127.0.0.1', port: 0 },
      token: 'secret',
      requireStarted() {},
      methods,
      logger: silentLogger,
      clock: hasty,
    })
    try {
      await fc.assert(
        fc.asyncProperty(chunks, ends, (sent, end) => attack(server.address.port, sent, end)),
        runs(60),
      )
    } finally {
      // Resolves only when no connection is left.
      await server.stop()
    }
  })
})

/** Resolves when the connection is closed, by the node's deadline if the client does nothing. */
async function attack(port: number, sent: readonly Buffer[], end: 'end' | 'destroy' | 'wait'): Promise<void> {
  const socket = connect(port, '127.0.0.1')
  socket.on('error', () => {}).resume()
  // A node that closes with unread bytes resets the connection, for which `once` of node:events would reject.
  const closed = new Promise((resolve) => socket.once('close', resolve))
  for (const chunk of sent) if (!socket.destroyed) socket.write(chunk)
  if (end !== 'wait') socket[end]()
  await closed
}
