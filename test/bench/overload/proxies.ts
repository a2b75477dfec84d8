// Starts a proxy in front of both services, with one thread, a limit of connections, and otherwise its
// defaults.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { freePort } from '../../support/network/free-port.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { Nginx } from '../../support/programs/nginx.ts'
import { findProgram } from '../../support/programs/program.ts'
import { nameOf } from '../everyday/contenders.ts'
import type { Cores } from '../everyday/cores.ts'
import type { Listening } from '../everyday/peers.ts'
import { startProgram, stopProgram } from '../everyday/programs.ts'
import { temporaryDirectory } from '../everyday/stage.ts'
import { create } from '../everyday/troop.ts'
import type { Services } from './services.ts'

export interface Limits {
  /** The limit on client connections. */
  readonly connections: number
  /** A command that executes a node within further limits. */
  readonly through?: readonly string[]
}

export interface Contender {
  readonly name: string
  start(limits: Limits, releases: AsyncDisposableStack): Promise<Listening>
}

interface Setup extends Limits {
  readonly services: Services
  readonly releases: AsyncDisposableStack
}

const peers = { nginx, haproxy }

/** Leaves out the peers that are not installed. */
export function contendersOf(
  { cores, services }: { readonly cores: Cores; readonly services: Services },
  peerNames: readonly string[] | undefined,
  checkouts: readonly string[],
): Contender[] {
  const contender = (name: string, start: (setup: Setup) => Promise<Listening>): Contender => ({
    name,
    async start(limits, releases) {
      const proxy = await start({ ...limits, services, releases })
      await cores.pin(proxy.pid, 'proxy')
      return proxy
    },
  })
  const others = Object.entries(peers).flatMap(([name, start]) => {
    const program = peerNames?.includes(name) === false ? undefined : findProgram(name)
    return program === undefined ? [] : [contender(name, (setup) => start(program, setup))]
  })
  const nodes = checkouts.map((checkout) => contender(nameOf(checkout), (setup) => troop(checkout, setup)))
  return [...others, ...nodes]
}

async function nginx(program: string, { connections, services, releases }: Setup): Promise<Listening> {
  const locations = Object.entries(services).map(
    ([name, port]) => `location /${name} { proxy_pass http://127.0.0.1:${port}; }`,
  )
  const server = await Nginx.start(
    program,
    ({ port }) => `server { listen 127.0.0.1:${port}; ${locations.join(' ')} }`,
    // nginx counts its connections to services too.
    { connections: 2 * connections },
  )
  releases.defer(() => server.stop())
  return { pid: server.pid, port: server.port }
}

/** HAProxy has no default time-outs, so it gets the 60 s of the other two. */
async function haproxy(program: string, { connections, services, releases }: Setup): Promise<Listening> {
  const port = await freePort()
  const path = join(await temporaryDirectory(releases), 'haproxy.cfg')
  await writeFile(
    path,
    `global
  nbthread 1
  maxconn ${connections}
defaults
  mode http
  timeout connect 60s
  timeout client 60s
  timeout server 60s
frontend all
  bind 127.0.0.1:${port}
  use_backend sick if { path_beg /sick }
  default_backend healthy
backend healthy
  server one 127.0.0.1:${services.healthy}
backend sick
  server one 127.0.0.1:${services.sick}
`,
  )
  const child = await startProgram(program, ['-db', '-f', path], port)
  releases.defer(() => stopProgram(child))
  return { pid: child.pid as number, port }
}

async function troop(checkout: string, setup: Setup): Promise<Listening> {
  const { connections, through = [], services, releases } = setup
  const database = await testDatabase()
  releases.defer(() => database.drop())
  const settings = { admin_listen: '127.0.0.1:0', proxy: { connections_max: connections } }
  const node = await NodeProcess.prepare(database, settings, { checkout, through })
  releases.defer(() => node.remove())
  await node.launch()
  for (const [name, port] of Object.entries(services)) {
    await create(node, '/services', { name, host: '127.0.0.1', port })
    await create(node, `/services/${name}/routes`, { name, paths: [`/${name}`], strip_path: false })
  }
  return { pid: node.pid, port: Number(new URL(node.proxy).port) }
}
