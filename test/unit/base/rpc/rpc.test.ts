import { duplexPair } from 'node:stream'
import { expect } from 'chai'
import { type Clock, systemClock } from '../../../../src/base/clock.ts'
import { TroopError } from '../../../../src/base/errors.ts'
import { RpcConnection, type RpcHandler, type RpcOptions } from '../../../../src/base/rpc/rpc.ts'
import { encodeFrame } from '../../../../src/base/rpc/wire.ts'
import { until } from '../../../support/wait.ts'

const refuseAll: RpcHandler = () => {
  throw new Error('nothing is asked here')
}

/** A clock whose delays end when the test triggers them. */
function manualClock(): Clock & { elapse(): void } {
  const calls = new Set<() => void>()
  return {
    ...systemClock,
    after(_, call) {
      calls.add(call)
      return { cancel: () => void calls.delete(call) }
    },
    elapse() {
      for (const call of [...calls]) call()
    },
  }
}

function pair(handle: RpcHandler, options: Partial<RpcOptions> = {}) {
  const [a, b] = duplexPair()
  const clock = manualClock()
  const asking = new RpcConnection(a, { clock, handle: refuseAll, ...options })
  const answering = new RpcConnection(b, { clock, handle, ...options })
  return { asking, answering, clock, raw: a }
}

const thrown = async (promise: Promise<unknown>) => {
  const outcome = await promise.then(
    () => undefined,
    (error) => error,
  )
  expect(outcome, 'an error').to.be.instanceOf(Error)
  return outcome
}

describe('an RPC connection', () => {
  it('returns each result to its own call, in any order', async () => {
    const finish: (() => void)[] = []
    const { asking } = pair(
      (method, params) => new Promise((resolve) => finish.push(() => resolve({ method, params }))),
    )
    const calls = [1, 2, 3].map((n) => asking.call(`m${n}`, n, 1000))
    await until(() => finish.length >= 3, { pause: () => new Promise(setImmediate) })
    for (const end of finish.reverse()) end()
    expect(await Promise.all(calls)).to.deep.equal([
      { method: 'm1', params: 1 },
      { method: 'm2', params: 2 },
      { method: 'm3', params: 3 },
    ])
  })

  it('lets both sides send requests', async () => {
    const [a, b] = duplexPair()
    const one = new RpcConnection(a, { clock: systemClock, handle: () => 'one' })
    const other: RpcConnection = new RpcConnection(b, {
      clock: systemClock,
      handle: () => other.call('back', null, 1000),
    })
    expect(await one.call('there', null, 1000)).to.equal('one')
  })

  it('transfers code, message and hint of an error', async () => {
    const { asking } = pair(() => {
      throw new TroopError('too-hot', 'it burns', { hint: 'wait', cause: new Error('fire') })
    })
    const error = await thrown(asking.call('touch', null, 1000))
    expect(error).to.include({ code: 'too-hot', message: 'it burns: fire', hint: 'wait' })
  })

  it('rejects a call after its timeout, and drops the late result', async () => {
    let answer: (value: string) => void = () => {}
    const { asking, clock } = pair((method) =>
      method === 'slow' ? new Promise((resolve) => (answer = resolve)) : 'quick',
    )
    const slow = asking.call('slow', null, 50)
    const error = thrown(slow)
    await asking.call('quick', null, 1000)
    clock.elapse()
    expect((await error).code).to.equal('rpc-timeout')
    answer('late')
    expect(await asking.call('quick', null, 1000)).to.equal('quick')
  })

  it('rejects calls beyond the limit on both sides', async () => {
    const [a, b] = duplexPair()
    const never = () => new Promise(() => {})
    const asking = new RpcConnection(a, { clock: systemClock, handle: refuseAll, inFlightMax: 2 })
    new RpcConnection(b, { clock: systemClock, handle: never, inFlightMax: 1 })
    const first = thrown(asking.call('a', null, 1000))
    expect((await thrown(asking.call('b', null, 1000))).message).to.match(/1 calls are being handled/)
    const third = thrown(asking.call('c', null, 1000))
    void third
    const fourth = await thrown(asking.call('d', null, 1000))
    expect(fourth.code).to.equal('rpc-busy')
    await asking.stop()
    expect((await first).code).to.equal('rpc-closed')
  })

  it('rejects pending calls when the other side disconnects', async () => {
    const { asking, raw } = pair(() => new Promise(() => {}))
    const waiting = thrown(asking.call('forever', null, 1000))
    raw.destroy(new Error('cable cut'))
    expect((await waiting).code).to.equal('rpc-closed')
    expect((await asking.closed)?.message).to.equal('cable cut')
    expect((await thrown(asking.call('again', null, 1000))).code).to.equal('rpc-closed')
  })

  it('sends finished results before it stops', async () => {
    const { asking, answering } = pair(() => {
      queueMicrotask(() => void answering.stop())
      return 'done'
    })
    expect(await asking.call('stop', null, 1000)).to.equal('done')
    await asking.closed
  })

  it('closes after an invalid frame or message', async () => {
    for (const bytes of [Buffer.from('GET / HTTP/1.1\r\n\r\n'), encodeFrame({ hello: 1 }, 100)]) {
      const [a, b] = duplexPair()
      const connection = new RpcConnection(b, { clock: systemClock, handle: refuseAll })
      a.write(bytes)
      const reason = await connection.closed
      expect(reason).to.have.property('code', 'rpc-protocol')
    }
  })

  it('returns an error if the result exceeds a frame', async () => {
    const { asking } = pair(() => 'x'.repeat(1000), { frameBytesMax: 300 })
    expect((await thrown(asking.call('big', null, 1000))).message).to.match(/exceeds the limit of 300/)
  })

  it('can send longer results than it accepts requests', async () => {
    const [a, b] = duplexPair()
    const asking = new RpcConnection(a, { clock: systemClock, handle: refuseAll, frameBytesMax: 2000 })
    const bounds = { frameBytesMax: 300, replyBytesMax: 2000 }
    const answering = new RpcConnection(b, { clock: systemClock, handle: () => 'x'.repeat(1000), ...bounds })
    expect(await asking.call('big', null, 1000)).to.have.length(1000)
    asking.call('long', 'x'.repeat(1000), 1000).catch(() => undefined)
    expect(await answering.closed).to.have.property('code', 'rpc-protocol')
  })

  it('delivers notices in order, without results', async () => {
    const [a, b] = duplexPair()
    const heard: unknown[] = []
    const telling = new RpcConnection(a, { clock: systemClock, handle: refuseAll })
    new RpcConnection(b, {
      clock: systemClock,
      handle: () => heard.length,
      receive: (method, params) => heard.push([method, params]),
    })
    for (let i = 0; i < 1000; i++) expect(telling.notify('n', i)).to.equal(true)
    expect(await telling.call('count', null, 1000)).to.equal(1000)
    expect(heard).to.deep.equal(Array.from({ length: 1000 }, (_, i) => ['n', i]))
  })

  it('closes after an unexpected notice, and after one whose handler throws', async () => {
    for (const receive of [undefined, () => expect.fail('never heard of it')]) {
      const [a, b] = duplexPair()
      const telling = new RpcConnection(a, { clock: systemClock, handle: refuseAll })
      const told = new RpcConnection(b, {
        clock: systemClock,
        handle: refuseAll,
        ...(receive && { receive }),
      })
      telling.notify('hey', null)
      expect(await told.closed).to.be.instanceOf(Error)
      await telling.stop(0)
      expect(telling.notify('hey', null)).to.equal(false)
    }
  })

  it('rejects messages while the other side does not read', async () => {
    const [a] = duplexPair()
    const asking = new RpcConnection(a, { clock: systemClock, handle: refuseAll, unsentBytesMax: 100_000 })
    let told = 0
    while (told < 1000 && asking.notify('x', 'x'.repeat(10_000))) told++
    expect(told).to.be.within(9, 100)
    expect((await thrown(asking.call('x', 'x'.repeat(10_000), 1000))).code).to.equal('rpc-busy')
  })
})
