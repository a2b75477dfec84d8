// Shows that requests stay in the zone of their node, and leave it while the server there is stopped.
import { systemClock } from '../../base/clock.ts'
import type { DemoCluster } from './demo.ts'
import { type Echo, startEcho } from './echo.ts'
import type { LocalNode } from './local-node.ts'

type ByZone<Value> = Readonly<Record<'ams' | 'fra', Value>>

/**
 * The name and the tag of the entities. The tag lets a run replace the targets that a killed run left behind.
 */
const name = 'troop-zones-demo'
const requestsPerNode = 50
/** A paused node must not hold up Ctrl-C for long. */
const responseLimitMs = 10_000
/** A node routes requests to its own zone again within this time after that zone recovers. */
const returnLimitMs = 60_000

export async function zonesDemo({ print, startNode, callAdmin, sparePort }: DemoCluster): Promise<void> {
  print('starting a node and a server in each of the zones ams and fra …')
  const nodes = { ams: await startNode({ TROOP_ZONE: 'ams' }), fra: await startNode({ TROOP_ZONE: 'fra' }) }
  const amsPort = await sparePort()
  const servers = { ams: await startEcho(amsPort), fra: await startEcho(0) }
  const files = [{ name: 'kong.yml', text: kongFileFor(Object.entries(servers)) }]
  const show = async (heading: string) => {
    print(heading)
    for (const [zone, node] of Object.entries(nodes)) {
      const { ams, fra } = await countResponses(node, servers)
      const counts = `${ams} served in ams, ${fra} in fra, none failed`
      print(`  ${requestsPerNode} requests to the node in ${zone}: ${counts}`)
    }
  }
  try {
    await callAdmin(nodes.ams.admin, '/config/apply', { body: { files, tags: [name] } })
    await show('Both servers are targets of an upstream with the tag prefer-same-zone.')
    await servers.ams.stop()
    await show('Now the server in ams is stopped.')
    servers.ams = await startEcho(amsPort)
    await waitForReturn(nodes.ams, servers)
    await show('Now the server in ams is back, and its node has detected that.')
  } finally {
    await Promise.all([servers.ams.stop(), servers.fra.stop()])
    for (const kind of ['routes', 'services', 'upstreams'])
      await callAdmin(nodes.ams.admin, `/${kind}/${name}`, { method: 'DELETE' })
  }
}

function kongFileFor(servers: [zone: string, echo: Echo][]): string {
  const targets = servers.map(([zone, { url }]) => ({ target: new URL(url).host, tags: [`zone:${zone}`] }))
  // A route with more conditions wins, so a user's route for all paths does not take the requests.
  const route = { name, paths: [`/${name}`], methods: ['GET'], headers: { 'user-agent': [name] } }
  return JSON.stringify({
    _format_version: '3.0',
    upstreams: [{ name, tags: ['prefer-same-zone'], targets }],
    services: [{ name, host: name, routes: [route] }],
  })
}

/**
 * Waits until the node uses its own zone again. A node that has failed over probes its zone with only a few
 * requests.
 */
async function waitForReturn(node: LocalNode, servers: ByZone<Echo>): Promise<void> {
  const endMs = systemClock.monotonic() + returnLimitMs
  while (systemClock.monotonic() < endMs) if ((await countResponses(node, servers)).fra === 0) return
}

/** Recognises a server by the Host header that it echoes. Throws at the first request that fails. */
async function countResponses({ proxy }: LocalNode, { ams, fra }: ByZone<Echo>): Promise<ByZone<number>> {
  const bodies: string[] = []
  while (bodies.length < requestsPerNode) {
    const request = { headers: { 'user-agent': name }, signal: AbortSignal.timeout(responseLimitMs) }
    const response = await fetch(`${proxy}/${name}`, { ...request, redirect: 'manual' })
    bodies.push(await response.text())
    if (!response.ok)
      throw new Error(`a request returned ${response.status}: have you enabled a global plugin?`)
  }
  const count = (echo: Echo) => bodies.filter((body) => body.includes(`"${new URL(echo.url).host}"`)).length
  return { ams: count(ams), fra: count(fra) }
}
