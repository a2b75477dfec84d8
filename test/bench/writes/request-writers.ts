// Clients that send one write after the other on keep-alive connections. Every response is checked.
import { Agent } from 'node:http'
import { Agent as TlsAgent } from 'node:https'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { ask, type RawRequest } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'
import { create } from '../everyday/troop.ts'
import { allApplied, type Cluster, type ClusterNode } from './clusters.ts'
import type { Load, Writers } from './load.ts'

interface Crowd {
  readonly writers: number
  /** The writers are spread over this many nodes. */
  readonly nodes: number
}

/** A single writer would need much longer for the warm-up. */
const warmUpWriters = 10
const application = { client_id: 'portal', client_secret: '0123456789abcdef0123456789abcdef' }

export function consumerWriters(crowd: Crowd): Load['prepare'] {
  return async (cluster, releases) => {
    const agent = releases.adopt(new Agent({ keepAlive: true }), (agent) => agent.destroy())
    return writersOf(cluster, crowd, async (node) => {
      const request = { ...postOf({ username: systemRandom.hex(8) }), agent }
      const { status, headers, body } = await ask(
        Number(new URL(node.gatewayAdmin).port),
        '/consumers',
        request,
      )
      if (status !== 201) throw new Error(`${cluster.name} created no consumer: ${status} ${body}`)
      const applied = headers['x-troop-applied']
      if (cluster.troop && applied !== allApplied)
        throw new Error(`a write of ${cluster.name} reached ${applied} nodes`)
    })
  }
}

export function tokenWriters(crowd: Crowd): Load['prepare'] {
  return async (cluster, releases) => {
    const agent = releases.adopt(new TlsAgent({ keepAlive: true, rejectUnauthorized: false }), (agent) =>
      agent.destroy(),
    )
    const request = { ...postOf({ grant_type: 'client_credentials', ...application }), agent, tls: {} }
    const askToken = (node: ClusterNode) => ask(node.tlsPort, '/portal/oauth2/token', request)
    await addPortal(cluster.nodes[0])
    // A node of Kong needs some seconds until it knows the route and the plugin.
    for (const node of cluster.nodes) await until(async () => (await askToken(node)).status !== 404)
    return writersOf(cluster, crowd, async (node) => {
      const { status, body } = await askToken(node)
      if (!body.includes('"access_token"'))
        throw new Error(`${cluster.name} issued no token: ${status} ${body}`)
    })
  }
}

/** The service leads to a path that the Admin API lacks, so a request that passes the plugin gets 404. */
async function addPortal(node: ClusterNode): Promise<void> {
  await create(node, '/consumers', { username: 'portal' })
  await create(node, '/consumers/portal/oauth2', { name: 'portal', ...application })
  await create(node, '/services', { name: 'portal', url: `${node.gatewayAdmin}/nowhere` })
  await create(node, '/services/portal/plugins', {
    name: 'oauth2',
    config: { enable_client_credentials: true },
  })
  await create(node, '/services/portal/routes', { paths: ['/portal'] })
}

function postOf(body: JsonObject): RawRequest {
  const headers = ['Host', 'localhost', 'Content-Type', 'application/json']
  return { method: 'POST', headers, body: JSON.stringify(body) }
}

function writersOf(cluster: Cluster, crowd: Crowd, send: (node: ClusterNode) => Promise<void>): Writers {
  const run = async (writers: number, writes: number, limitMs = Number.POSITIVE_INFINITY) => {
    const endMs = systemClock.monotonic() + limitMs
    let begun = 0
    const keepWriting = async (node: ClusterNode) => {
      while (begun < writes) {
        begun++
        await send(node)
        if (systemClock.monotonic() >= endMs) return
      }
    }
    const nodes = Array.from({ length: writers }, (_, i) => cluster.nodes[i % crowd.nodes] as ClusterNode)
    await Promise.all(nodes.map(keepWriting))
    return begun
  }
  return {
    async warmUp(writes) {
      await run(warmUpWriters, writes)
      // The writes of a single writer share no commit, and so run other code.
      if (crowd.writers === 1) await run(1, writes / 2)
    },
    write: (writes, limitMs) => run(crowd.writers, writes, limitMs),
  }
}
