// Services and routes that are written through one node, and served by three.
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { freePort } from '../../support/network/free-port.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { nextEvent, until } from '../../support/wait.ts'

describe('services and routes of a cluster', () => {
  let group: NodeGroup
  before(async () => {
    group = await NodeGroup.make()
    await Promise.all([1, 2, 3].map(() => group.start()))
  })
  after(() => group?.remove())

  /** Writes through the nodes in round-robin order. */
  async function write(turn: number, method: string, path: string, body?: JsonObject): Promise<JsonObject> {
    const node = group.nodes[turn % group.nodes.length]
    const response = await fetch(`${node?.gatewayAdmin}${path}`, {
      method,
      ...(body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
    })
    expect(response.headers.get('x-troop-applied'), `${method} ${path}`).to.equal('3/3')
    return response.status === 204 ? {} : ((await response.json()) as JsonObject)
  }

  const statuses = async (path: string) =>
    Promise.all(group.nodes.map(async (node) => (await node.call(path)).status))

  it('are on every node when the write returns', async () => {
    for (let turn = 0; turn < 12; turn++) {
      const name = `r${turn}`
      await write(turn, 'PUT', `/services/${name}`, { url: group.upstream.url })
      await write(turn + 1, 'POST', `/services/${name}/routes`, { name, paths: [`/${name}`] })
      expect(await statuses(`/${name}`)).to.deep.equal([200, 200, 200])
      await write(turn, 'PATCH', `/routes/${name}`, { paths: [`/moved-${name}`] })
      expect(await statuses(`/${name}`)).to.deep.equal([404, 404, 404])
      expect(await statuses(`/moved-${name}`)).to.deep.equal([200, 200, 200])
      await write(turn + 2, 'DELETE', `/routes/${name}`)
      expect(await statuses(`/moved-${name}`)).to.deep.equal([404, 404, 404])
    }
  })

  describe('with upstreams', () => {
    const servers: Server[] = []
    async function serve(port: number): Promise<string> {
      const server = createServer(async (request, response) => {
        for await (const _ of request);
        // Longer than a write that does not wait for it.
        await systemClock.sleep(20)
        response.end('served')
      })
      await nextEvent(server.listen(port, '127.0.0.1'), 'listening')
      servers.push(server)
      return `127.0.0.1:${port}`
    }

    /** Restarts a target as a deployment does: immediately, even if requests are open. */
    async function restart(target: string): Promise<void> {
      const port = Number(target.split(':')[1])
      const server = servers.find((one) => (one.address() as AddressInfo | null)?.port === port) as Server
      server.closeAllConnections()
      server.close()
      await nextEvent(server, 'close')
      await serve(port)
    }

    after(() => {
      for (const server of servers) server.closeAllConnections()
      for (const server of servers) server.close()
    })

    it('lose no request when targets are restarted one by one', async () => {
      const targets = await Promise.all(Array.from({ length: 10 }, async () => serve(await freePort())))
      await write(0, 'POST', '/upstreams', { name: 'pool' })
      for (const [turn, target] of targets.entries())
        await write(turn, 'POST', '/upstreams/pool/targets', { target })
      await write(0, 'PUT', '/services/pool', { host: 'pool', retries: 0 })
      await write(0, 'POST', '/services/pool/routes', { name: 'pool', paths: ['/pool'] })

      let isDone = false
      const failures: string[] = []
      let sent = 0
      const clients = Array.from({ length: 12 }, async (_, i) => {
        const node = group.nodes[i % 3] as NodeProcess
        while (!isDone) {
          const start = systemClock.monotonic()
          const answer = await node.call('/pool', i % 2 ? { method: 'POST', body: 'x' } : {})
          const tookMs = systemClock.monotonic() - start
          // A write waits 100 ms for open requests, which take longer on a busy machine.
          if (answer.status !== 200 && tookMs < 100) failures.push(`${answer.status} after ${sent}`)
          sent++
        }
      })
      for (const [turn, target] of targets.entries()) {
        await write(turn, 'DELETE', `/upstreams/pool/targets/${target}`)
        await restart(target)
        await write(turn + 1, 'POST', '/upstreams/pool/targets', { target })
        // The writes can outrun the clients.
        await until(() => sent > 10 * (turn + 1))
      }
      isDone = true
      await Promise.all(clients)
      expect(failures).to.deep.equal([])
      expect(sent).to.be.above(100)
    })

    it('keep a manual health override on every node, including one that starts later', async () => {
      const target = await serve(await freePort())
      await write(0, 'POST', '/upstreams', {
        name: 'marked',
        healthchecks: { passive: { unhealthy: { tcp_failures: 9 } } },
      })
      await write(1, 'POST', '/upstreams/marked/targets', { target })
      const healths = () =>
        Promise.all(
          group.nodes.map(async (node) => {
            const response = await fetch(`${node.gatewayAdmin}/upstreams/marked/health`)
            return ((await response.json()) as { data: { health: string }[] }).data[0]?.health
          }),
        )
      expect(await healths()).to.deep.equal(['HEALTHY', 'HEALTHY', 'HEALTHY'])
      const [node] = group.nodes as [NodeProcess]
      const mark = async (verdict: string) => {
        const path = `${node.gatewayAdmin}/upstreams/marked/targets/${target}/${verdict}`
        const { status, headers } = await fetch(path, { method: 'PUT' })
        return [status, headers.get('x-troop-applied'), headers.get('x-troop-lagging')]
      }
      expect(await mark('unhealthy')).to.deep.equal([204, '3/3', null])
      expect(await healths()).to.deep.equal(['UNHEALTHY', 'UNHEALTHY', 'UNHEALTHY'])
      const last = await group.start()
      expect(await healths()).to.deep.equal(['UNHEALTHY', 'UNHEALTHY', 'UNHEALTHY', 'UNHEALTHY'])
      last.signal('SIGSTOP')
      const [status, applied, lagging] = await mark('healthy')
      expect([status, applied]).to.deep.equal([204, '3/4'])
      expect(last.output).to.include(lagging)
    })
  })
})
