// Concurrency slots on real nodes: across the threads of one node, across three nodes, and when nodes die.
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer, get, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import type { JsonObject } from '../../../src/base/json.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'

/** A plugin that terminates its thread if a request that holds a slot asks for that. */
const fragile = `
  import { definePlugin } from 'troop'
  export const plugin = definePlugin({
    name: 'fragile',
    phases: {
      headers(_response, _config, request) {
        if (request.headers.has('x-die')) setTimeout(() => process.exit(1))
      },
    },
  })`

describe('limit-conn on real nodes @slow', () => {
  let group: NodeGroup
  let nodes: [NodeProcess, NodeProcess, NodeProcess]
  let respond: (response: ServerResponse) => void
  const service = createServer((_request, response) => respond(response))
  const sockets = new WebSocketServer({ server: service })

  before(async () => {
    group = await NodeGroup.make()
    await once(service.listen(0, '127.0.0.1'), 'listening')
    const start = () => group.start({ workers: 2 })
    nodes = [await start(), ...(await Promise.all([start(), start()]))]
  })
  beforeEach(async () => {
    await group.revive()
    for (const node of nodes) await until(() => knows(node, 3))
  })
  afterEach(() => {
    for (const socket of sockets.clients) socket.terminate()
    service.closeAllConnections()
  })
  after(async () => {
    await group.remove()
    service.close()
  })

  const metric = async (node: NodeProcess, name: string, labels = {}) =>
    new Exposition((await node.ask('GET', '/metrics')).text).value(`troop_${name}`, labels)
  const knows = async (node: NodeProcess, alive: number) =>
    (await metric(node, 'cluster_members', { status: 'alive' })) === alive
  const nodeFor = (client: number) => nodes[client % 3] as NodeProcess

  async function limit(name: string, config: JsonObject): Promise<void> {
    const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
    await nodes[0].askGateway('POST', '/services', { name, url })
    await nodes[0].askGateway('POST', `/services/${name}/routes`, { paths: [`/${name}`] })
    const made = await nodes[0].askGateway('POST', `/services/${name}/plugins`, {
      name: 'limit-conn',
      config,
    })
    expect(made.status, made.text).equal(201)
  }

  /**
   * Each request has a connection of its own, so that they reach all threads. The status is 0 without a
   * response.
   */
  function send(node: NodeProcess, path: string, headers = {}) {
    const request = get(`${node.proxy}${path}`, { agent: false, headers })
    const status = new Promise<number>((resolve) => {
      request.on('response', (response) => resolve(response.on('error', () => {}).resume().statusCode ?? 0))
      request.on('error', () => resolve(0))
    })
    return { status, abort: () => request.destroy() }
  }

  /** Sends a request for each entry, and returns how many of them the service has received and keeps open. */
  async function fill(targets: readonly NodeProcess[], path: string, headers = {}): Promise<number> {
    respond = (response) => response.writeHead(200).flushHeaders()
    const statuses = await Promise.all(targets.map((node) => send(node, path, headers).status))
    expect(statuses.filter((status) => status !== 200 && status !== 503)).deep.equal([])
    return statuses.filter((status) => status === 200).length
  }

  it('lets ten of 200 clients reach the service at once, through three nodes', async () => {
    await limit('crowd', { conn: 10, burst: 200, queue_timeout: 60_000, policy: 'cluster' })
    let most = 0
    let left = 600
    // The service keeps each request until it has ten, and then for a while, so that an eleventh would be
    // seen.
    const kept: ServerResponse[] = []
    let unanswered = 0
    respond = (response) => {
      most = Math.max(most, ++unanswered)
      left--
      kept.push(response)
      if (unanswered < 10 && left > 0) return
      for (const one of kept.splice(0))
        setTimeout(() => {
          unanswered--
          one.end()
        }, 5)
    }
    const clients = Array.from({ length: 200 }, async (_, client) => {
      for (let i = 0; i < 3; i++) expect(await send(nodeFor(client), '/crowd').status).equal(200)
    })
    await Promise.all(clients)
    expect(most).equal(10)
  })

  it('has all slots free after 1,000 aborted requests and a kill -9', async () => {
    await limit('aborts', { conn: 10, burst: 20, queue_timeout: 3000, policy: 'cluster' })
    respond = () => {}
    const clients = Array.from({ length: 50 }, async (_, client) => {
      for (let i = 0; i < 20; i++) {
        const { status, abort } = send(nodeFor(client), '/aborts')
        setTimeout(abort, (client * 7 + i * 13) % 60)
        await status
      }
    })
    await Promise.all(clients)
    for (const node of nodes)
      for (const name of ['held', 'waiting'])
        await until(async () => (await metric(node, `limit_conn_${name}`)) === 0)
    const [first, second, third] = nodes
    expect(await fill(Array(15).fill(third), '/aborts')).equal(10)
    third.signal('SIGKILL')
    await until(async () => (await knows(first, 2)) && knows(second, 2))
    expect(await fill(Array(8).fill([first, second]).flat(), '/aborts')).equal(10)
  })

  it('rejects the third WebSocket, and lets it in after a kill -9 of a node that holds a slot', async () => {
    await limit('sockets', { conn: 2, policy: 'cluster' })
    const connect = (node: NodeProcess) =>
      new Promise((resolve) => {
        const socket = new WebSocket(`${node.proxy}/sockets`)
        socket.on('open', () => resolve('open')).on('error', ({ message }) => resolve(message))
      })
    const [first, second, third] = nodes
    const refused = 'Unexpected server response: 503'
    expect([await connect(first), await connect(second), await connect(third)]).deep.equal([
      'open',
      'open',
      refused,
    ])
    second.signal('SIGKILL')
    await until(async () => (await knows(first, 2)) && knows(third, 2))
    expect([await connect(third), await connect(third)]).deep.equal(['open', refused])

    await second.revive()
    for (const node of nodes) await until(() => knows(node, 3))
    expect(await connect(second)).equal(refused)
    for (const socket of sockets.clients) socket.close()
    await until(async () => (await connect(second)) === 'open')
  })

  it('counts over all threads of a node and through a reload, and frees the slots of a dead worker', async () => {
    const [node, other] = nodes
    await limit('local', { conn: 3 })
    expect(await fill(Array(20).fill(node), '/local')).equal(3)
    expect(await fill([other], '/local')).equal(1)
    await writeFile(join(node.dir, 'fragile.mjs'), fragile)
    await node.configure({ workers: 2, custom_plugins: ['./fragile.mjs'] })
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/)
    expect(await fill([node], '/local')).equal(0)

    await limit('fragile', { conn: 1 })
    await node.askGateway('POST', '/services/fragile/plugins', { name: 'fragile' })
    respond = (response) => response.writeHead(200).flushHeaders()
    await send(node, '/fragile', { 'x-die': '1' }).status
    await node.logged(/a worker was replaced/)
    expect(await fill([node, node], '/fragile')).equal(1)
  })
})
