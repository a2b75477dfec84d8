// Blue-green deployments by configuration files, under traffic on three nodes.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'
import { ask, begin, readFullResponse } from '../../support/proxy/raw-http.ts'
import { nextEvent } from '../../support/wait.ts'

describe('a deployment', () => {
  let group: NodeGroup
  /** Two blue servers and two green ones. Each responds with its port. */
  let servers: Upstream[]

  before(async () => {
    group = await sharedGroup()
    servers = await Promise.all([1, 2, 3, 4].map(() => new Upstream().start()))
    group.upstream.answer = (_, response) => response.writeHead(500).end('no upstream has this name')
    for (const server of servers) server.answer = (_, response) => response.end(`${server.port}`)
  })
  after(() => Promise.all(servers.map((server) => server.stop())))

  function call(node: NodeProcess, method = 'GET') {
    const port = Number(new URL(node.proxy).port)
    return ask(port, '/shop', { method, ...(method === 'POST' && { body: 'order' }) })
  }

  /** Moves the service to the other servers, which are given by host name in every third round. */
  async function deploy(turn: number, upstream: string, name = 'shop'): Promise<void> {
    const ports = servers.filter((_, i) => i % 2 === turn % 2).map(({ port }) => port)
    const host = turn % 3 === 0 ? 'localhost' : '127.0.0.1'
    // Without its upstream, the service would reach the server that fails.
    const service = { name, host: upstream, port: group.upstream.port, retries: 0 }
    const text = JSON.stringify({
      _format_version: '3.0',
      services: [{ ...service, routes: [{ name: 'shop', paths: ['/shop'] }] }],
      upstreams: [{ name: upstream, targets: ports.map((port) => ({ target: `${host}:${port}` })) }],
    })
    const writer = group.nodes[turn % 3] as NodeProcess
    const change = { files: [{ name: 'kong.json', text }], prune: true }
    const { status, body } = await writer.askGateway('POST', '/config/apply', change)
    expect([status, body.outcome, body.applied]).to.deep.equal([200, 'saved', 3])
    for (const node of group.nodes) expect((await call(node)).body).to.be.oneOf(ports.map(String))
  }

  /** Returns the responses other than 200 to the requests that were sent during `work`. */
  async function failuresDuring(work: () => Promise<void>): Promise<string[]> {
    const failures: string[] = []
    let isOver = false
    const keepCalling = async (node: NodeProcess, method: string) => {
      while (!isOver) {
        const { status, body } = await call(node, method)
        if (status !== 200) failures.push(`${status} ${body}`)
        await systemClock.sleep(1)
      }
    }
    const callers = group.nodes.flatMap((node) => [keepCalling(node, 'GET'), keepCalling(node, 'POST')])
    try {
      await work()
    } finally {
      isOver = true
      await Promise.all(callers)
    }
    return failures
  }

  it('fails no request while 40 files each replace all targets of an upstream', async () => {
    await deploy(0, 'shop.localhost')
    const failures = await failuresDuring(async () => {
      for (let turn = 1; turn <= 40; turn++) await deploy(turn, 'shop.localhost')
    })
    expect(failures).to.deep.equal([])
  })

  it('fails no request while files each replace the upstream of a service', async () => {
    await deploy(0, 'shop.localhost')
    const failures = await failuresDuring(async () => {
      for (let turn = 1; turn <= 6; turn++) await deploy(turn, `shop-${turn}.localhost`)
    })
    expect(failures).to.deep.equal([])
  })

  it('sends uploads that are already waiting to the old servers when a file replaces their service and its upstream', async () => {
    await deploy(0, 'v1.localhost', 'v1')
    const headers = ['Host', 'test', 'Content-Length', '5', 'Expect', '100-continue']
    const uploads = group.nodes.map((node) =>
      begin(Number(new URL(node.proxy).port), '/shop', { method: 'POST', headers, isOpen: true }),
    )
    // A node sends 100 Continue once the request has passed its plugins.
    await Promise.all(uploads.map(({ body }) => nextEvent(body, 'continue')))
    await deploy(1, 'v2.localhost', 'v2')
    for (const upload of uploads) {
      upload.body.end('order')
      expect((await readFullResponse(upload)).body).to.be.oneOf([
        `${servers[0]?.port}`,
        `${servers[2]?.port}`,
      ])
    }
  })
})
