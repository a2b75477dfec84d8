// Workers, reloads and the shutdown of a node, seen from its clients.

import { mkdir, writeFile } from 'node:fs/promises'
import http from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import type { Upstream } from '../../../src/testing/upstream.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { nextEvent, until } from '../../support/wait.ts'

/** A plugin that marks requests, and terminates its thread when a request asks for that. */
const fragile = (mark: string) => `
  import { definePlugin } from 'troop'
  export const plugin = definePlugin({
    name: ${JSON.stringify(mark)},
    phases: {
      access(request) {
        request.headers.set('x-mark', ${JSON.stringify(mark)})
        if (request.headers.has('x-hang')) return new Promise(() => {})
        if (request.headers.has('x-throw')) throw new Error('as asked')
        if (request.headers.has('x-die')) setTimeout(() => process.exit(1))
        return undefined
      },
    },
  })`

describe('node', () => {
  let group: NodeGroup
  let upstream: Upstream
  let node: NodeProcess
  /** The length of the node's output when the test began. */
  let from: number

  before(async () => {
    group = await NodeGroup.make()
    upstream = group.upstream
    node = await NodeProcess.prepare(group.database, { workers: 2 })
    group.nodes.push(node)
    await mkdir(join(node.dir, 'plugins'))
    for (const mark of ['fragile', 'other'])
      await writeFile(join(node.dir, 'plugins', `${mark}.mjs`), fragile(mark))
    await usePlugins('fragile')
    await node.launch()
    for (const name of ['a', 'fragile']) await addRoute(node, name, upstream.url)
    await node.askGateway('POST', '/routes/fragile/plugins', { name: 'fragile' })
  })
  after(() => group?.remove())

  /** Some tests stop the node, and some leave it with other plugins or an invalid configuration. */
  beforeEach(async () => {
    upstream.answer = undefined
    await usePlugins('fragile')
    await node.revive()
    from = node.output.length
  })

  const usePlugins = (...marks: string[]) =>
    node.configure({ custom_plugins: marks.map((mark) => `./plugins/${mark}.mjs`) })

  const reload = async (marks: string[], said = /"msg":"reloaded"/) => {
    const { length } = node.output
    await usePlugins(...marks)
    node.signal('SIGHUP')
    await node.logged(said, length)
  }

  it('replaces a dead worker without aborting requests of the others', async () => {
    const slow = Array.from({ length: 30 }, () => heldRequest(upstream, `${node.proxy}/a`))
    await Promise.all(slow.map(({ reached }) => reached))
    await node.call('/fragile', { headers: { 'x-die': '1' } }).catch(() => undefined)
    await node.logged(/a worker was replaced/, from)
    for (const { release } of slow) release()
    const outcomes = await Promise.all(slow.map(({ outcome }) => outcome))
    // The kernel has spread the requests over two workers. Those on the dead worker are lost, and the others
    // complete.
    expect(outcomes.filter((outcome) => outcome === 'whole').length).to.be.greaterThan(0)
    upstream.answer = undefined
    for (let i = 0; i < 20; i++) {
      const answer = await node.call('/fragile', { headers: { connection: 'close' } })
      expect(answer.status).to.equal(200)
    }
    expect(node.output.slice(from).match(/a worker died/g)).to.have.length(1)
  })

  it('responds with 500 only to the request whose plugin throws', async () => {
    expect((await node.call('/fragile', { headers: { 'x-throw': '1' } })).status).to.equal(500)
    expect((await node.call('/fragile')).status).to.equal(200)
  })

  it('loads new plugins into the same threads, under load and without closing connections', async () => {
    const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
    const sockets = new Set<unknown>()
    const call = () => statusOn(agent, `${node.proxy}/a`, sockets)
    let calls = 0
    let ending = false
    const traffic = (async () => {
      while (!ending) {
        expect(await call()).to.equal(200)
        calls++
      }
    })()
    for (const marks of [['fragile', 'other'], ['fragile'], ['fragile', 'other']]) {
      const before = calls
      await reload(marks)
      // A reload can be quicker than a request.
      await until(() => calls > before + 3)
    }
    ending = true
    await traffic
    agent.destroy()
    expect(sockets.size).to.equal(1)
    expect(calls).to.be.greaterThan(10)
  })

  it('rejects a reload with an invalid configuration, and continues', async () => {
    await reload(['fragile', 'absent'], /reload refused/)
    expect(node.output.slice(from)).to.match(/not installed on the system: \.\/plugins\/absent\.mjs/)
    expect((await node.call('/a')).status).to.equal(200)
  })

  it('starts a replacement worker with the configuration in effect, after a rejected reload', async () => {
    await reload(['fragile', 'absent'], /reload refused/)
    await node.call('/fragile', { headers: { 'x-die': '1' } }).catch(() => undefined)
    await node.logged(/a worker was replaced/, from)
    expect((await node.call('/fragile')).status).to.equal(200)
    expect(node.output.slice(from)).not.to.match(/could not be replaced/)
  })

  it('serves the same configuration after it was killed and started again', async () => {
    node.signal('SIGKILL')
    await node.ended()
    await node.launch()
    expect((await node.call('/a')).status).to.equal(200)
  })

  it('stops although a plugin never responds', async () => {
    const hanging = node.call('/fragile', { headers: { 'x-hang': '1' } }).catch(() => 'cut')
    await until(async () => (await node.askGateway('GET', '/status')).body.server.connections_writing > 0)
    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
    expect(await hanging).to.equal('cut')
  })

  it('completes open requests on quit, and accepts no new ones', async () => {
    const held = heldRequest(upstream, `${node.proxy}/a`)
    await held.reached
    node.signal('SIGQUIT')
    await node.logged(/"msg":"stopping"/)
    await until(() => refusesConnections(node.proxy))
    held.release()
    expect(await held.outcome).to.equal('whole')
    expect(await node.ended()).to.equal(0)
  })

  it('aborts open requests on stop, also after a quit', async () => {
    const held = heldRequest(upstream, `${node.proxy}/a`)
    await held.reached
    node.signal('SIGQUIT')
    await node.logged(/"msg":"stopping"/)
    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
    expect(await held.outcome).to.equal('cut')
    held.release()
  })
})

/** A request whose upstream sends half of the response and then waits for `release`. */
function heldRequest(upstream: Upstream, url: string) {
  const reached = Promise.withResolvers<void>()
  const released = Promise.withResolvers<void>()
  upstream.answer = async (_request, response) => {
    response.writeHead(200, { 'content-length': 10 })
    response.write('01234')
    await released.promise
    response.end('56789')
  }
  const outcome = new Promise<'whole' | 'cut'>((resolve) => {
    const request = http.get(url, { agent: false }, (response) => {
      reached.resolve()
      response.resume()
      response.once('end', () => resolve('whole'))
      response.once('error', () => resolve('cut'))
    })
    request.once('error', () => resolve('cut'))
  })
  return { reached: reached.promise, release: released.resolve, outcome }
}

function refusesConnections(url: string): Promise<boolean> {
  const { hostname, port } = new URL(url)
  return new Promise((resolve) => {
    const socket = connect({ host: hostname, port: Number(port) })
    socket.once('connect', () => resolve(false)).once('error', () => resolve(true))
    socket.once('connect', () => socket.destroy())
  })
}

async function statusOn(agent: http.Agent, url: string, sockets: Set<unknown>): Promise<number> {
  const request = http.get(url, { agent })
  const [response] = (await nextEvent(request, 'response')) as [http.IncomingMessage]
  sockets.add(request.socket)
  response.resume()
  await nextEvent(response, 'end')
  return response.statusCode as number
}
