// Assumptions of src/base/node-internals/DESIGN.md that the tests of the protocols could miss.
import { executionAsyncResource } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { http } from '../../../src/base/http/http.ts'
import { acceptedBytes } from '../../../src/base/node-internals/accepted-bytes.ts'
import { detachFromNodeHttp } from '../../../src/base/node-internals/node-http-lane.ts'
import { connect } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

describe('private parts of Node', () => {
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

  it('finds the handle of standard output @slow', async () => {
    const module = import.meta.resolve('../../../src/base/node-internals/stdio-handle.ts')
    const program = `import { handleOf } from ${JSON.stringify(module)}
      console.log(typeof handleOf(process.stdout).setBlocking)`
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
    expect(stdout).to.equal('function\n')
  })

  it('reaches the object of a tick', async () => {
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
