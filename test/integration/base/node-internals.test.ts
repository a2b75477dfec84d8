// Assumptions of src/base/node-internals/DESIGN.md that the tests of the protocols could miss.
import { executionAsyncResource } from 'node:async_hooks'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { expect } from 'chai'
import { http } from '../../../src/base/http/http.ts'
import { acceptedBytes } from '../../../src/base/node-internals/accepted-bytes.ts'
import { readInPlace } from '../../../src/base/node-internals/in-place-reads.ts'
import { detachFromNodeHttp } from '../../../src/base/node-internals/node-http-parser-path.ts'
import { runModule } from '../../support/programs/run-module.ts'
import { connect } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

describe('private Node APIs that Troop relies on', () => {
  it('counts the accepted part of an unfinished write', async () => {
    using connection = await connectTo(createServer())
    const { accepted } = connection
    // The client reads nothing, and the system's buffers are smaller than this.
    const bytes = 64 * 2 ** 20
    accepted.write(Buffer.alloc(bytes))
    expect(accepted.writableLength).to.equal(bytes)
    expect(acceptedBytes(accepted)).to.be.within(1, bytes - 1)
  })

  it('reads a connection that was taken from node:http', async () => {
    using connection = await connectTo(http.createServer())
    const { accepted, client } = connection
    detachFromNodeHttp(accepted)
    expect(accepted).to.have.property('parser', null)
    client.write('no request')
    expect(String(await nextEvent(accepted, 'data'))).to.equal('no request')
  })

  it('reads an open connection into a shared buffer', async () => {
    using connection = await connectTo(createServer())
    const { accepted, client } = connection
    const read = Promise.withResolvers<string>()
    readInPlace(accepted, Buffer.alloc(100), (bytes) => read.resolve(`${bytes}`))
    accepted.on('data', () => read.resolve('a data event'))
    client.write('in place')
    expect(await read.promise).to.equal('in place')
  })

  it('finds the handle of standard output @slow', async () => {
    const { stdout } = await runModule(`import { handleOf } from 'src/base/node-internals/stdio-handle.ts'
      console.log(typeof handleOf(process.stdout).setBlocking)`)
    expect(stdout).to.equal('function\n')
  })

  it('frees dead buffers on request @slow', async () => {
    const { stdout } =
      await runModule(`import { collectNow, heldBytes } from 'src/base/node-internals/thread-heap.ts'
      globalThis.kept = Buffer.alloc(30_000_000)
      collectNow()
      const before = heldBytes()
      globalThis.kept = undefined
      collectNow()
      console.log(before - heldBytes())`)
    expect(Number(stdout)).to.be.above(29_000_000)
  })

  it('collects garbage incrementally, without a warning @slow', async () => {
    const ran = await runModule(`import { ownHeap } from 'src/base/node-internals/thread-heap.ts'
      const alive = setInterval(() => {}, 1000)
      const garbage = new WeakRef({})
      await ownHeap().collect()
      console.log(garbage.deref())
      clearInterval(alive)`)
    expect(ran).to.deep.equal({ stdout: 'undefined\n', stderr: '' })
  }).timeout(120_000)

  it('collects garbage earlier in memory-saving mode @slow', async () => {
    const ran = await runModule(
      `import { getHeapStatistics } from 'node:v8'
       import { saveMemory } from 'src/base/node-internals/thread-heap.ts'
       const kept = Array.from({ length: 1000 }, () => new Array(3000).fill(0))
       for (const isOn of [true, false]) {
         saveMemory(isOn)
         gc()
         let most = 0
         for (let i = 0; i < 12_000; i++) {
           kept[i % kept.length] = new Array(3000).fill(0)
           if (i > 6000) most = Math.max(most, getHeapStatistics().used_heap_size)
         }
         console.log(most)
       }`,
      ['--expose-gc', '--max-semi-space-size=1', '--no-incremental-marking', '--max-old-space-size=4096'],
    )
    const [saving = 0, usual = 0] = ran.stdout.split('\n').map(Number)
    expect(ran.stderr).to.equal('')
    expect(saving / usual).to.be.within(0.1, 0.9)
  })

  it('gets the internal object of a process.nextTick callback', async () => {
    const { promise, resolve } = Promise.withResolvers<object>()
    const callback = () => resolve(executionAsyncResource())
    process.nextTick(callback)
    expect(await promise).to.have.property('callback', callback)
  })
})

/** Returns both ends of a connection. Their disposal closes the server, too. */
async function connectTo(server: Server) {
  await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
  const arrival = nextEvent(server, 'connection')
  const client = await connect((server.address() as AddressInfo).port)
  const [accepted] = (await arrival) as [Socket]
  return {
    client,
    accepted,
    [Symbol.dispose]() {
      client.destroy()
      accepted.destroy()
      server.close()
    },
  }
}
