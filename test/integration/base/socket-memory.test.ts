// What a worker does to its sockets when memory runs out.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { expect } from 'chai'
import { loadLibc } from '../../../src/base/libc.ts'
import { sweepMs } from '../../../src/base/threads/memory-budget.ts'
import { SharedCache, sharedCacheBuffer } from '../../../src/base/threads/shared-cache.ts'
import { ReadBrake } from '../../../src/node/workers/read-brake.ts'
import { SocketSqueeze } from '../../../src/node/workers/socket-squeeze.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { ScriptedMemory } from '../../support/base/scripted-memory.ts'
import { skipWithout } from '../../support/programs/program.ts'

describe('the sockets of a worker without memory', () => {
  let releases: DisposableStack
  let clock: ManualClock
  let memory: ScriptedMemory

  beforeEach(() => {
    releases = new DisposableStack()
    clock = new ManualClock()
    memory = new ScriptedMemory(clock)
  })
  afterEach(() => releases.dispose())

  async function connectPair() {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
    const [accepted] = (await once(server, 'connection')) as [Socket]
    server.close()
    releases.defer(() => void [client.destroy(), accepted.destroy()])
    return { client, accepted }
  }

  it('are not read while the brake holds, and lose nothing', async () => {
    const [braked, free] = [await connectPair(), await connectPair()]
    const brake = new ReadBrake(clock)
    memory.track(braked.accepted)
    const arrival = once(braked.accepted, 'data')
    memory.enter('critical')
    brake.follow(memory)
    braked.client.write('first')
    free.client.write('second')
    await once(free.accepted, 'data')
    expect(braked.accepted.bytesRead).to.equal(0)
    clock.advance(sweepMs)
    expect(String(await arrival)).to.equal('first')

    // The use has not grown since, so the brake stays off.
    brake.follow(memory)
    braked.client.write('third')
    expect(String(await once(braked.accepted, 'data'))).to.equal('third')
  })

  it('are read on while the use rebounds from draining socket buffers', async () => {
    const { client, accepted } = await connectPair()
    const brake = new ReadBrake(clock)
    memory.track(accepted)
    const followMb = (usedMb: number) => {
      Object.assign(memory.next, { usedBytes: usedMb * 2 ** 20, socketBytes: 80 * 2 ** 20 })
      memory.measure()
      brake.follow(memory)
    }
    followMb(230)
    clock.advance(sweepMs)
    for (const usedMb of [222, 226]) followMb(usedMb)
    client.write('first')
    expect(String(await once(accepted, 'data'))).to.equal('first')
  })

  it('get narrow buffers while the buffers of all take much of the budget', async function () {
    if (!loadLibc() || !execFileSync('sh', ['-c', 'command -v ss || true']).length)
      skipWithout(this, 'glibc and ss')
    const { accepted } = await connectPair()
    const filter = ['sport', '=', String(accepted.localPort)]
    const receiveBytes = () => Number(/\brb(\d+)/.exec(String(execFileSync('ss', ['-tm', ...filter])))?.[1])
    const squeeze = new SocketSqueeze()
    memory.track(accepted)
    squeeze.follow(memory)
    expect(receiveBytes()).to.be.above(65_536)
    memory.next.socketBytes = 50 * 2 ** 20
    memory.measure()
    squeeze.follow(memory)
    expect(receiveBytes()).to.equal(65_536)
  })
})

describe('the response cache of a node without memory', () => {
  it('returns its pages, and stores values again afterwards', function () {
    if (!loadLibc()) skipWithout(this, 'glibc')
    const buffer = sharedCacheBuffer(2 ** 20)
    const cache = new SharedCache(buffer)
    const [key, value] = [SharedCache.keyOf('key'), Buffer.alloc(50_000, 'x')]
    cache.set(key, [value], cache.purges)
    cache.releaseMemory()
    expect(cache.get(key)).to.equal(undefined)
    expect(Buffer.from(buffer).includes(value.subarray(0, 5000))).to.equal(false)
    cache.set(key, [value], cache.purges)
    expect(cache.get(key)).to.deep.equal(value)
  })
})
