// The faults to inject, one at a time. Each breaks one thing, repairs it, and resolves when the repair is
// done.
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import type { TestServer } from '../../support/datastore/postgres.ts'
import { root } from '../../support/sources.ts'
import { until } from '../../support/wait.ts'
import type { FaultCluster, FaultClusterOptions } from './fault-cluster.ts'
import { listenAt, sendGarbageTo } from './garbage-peers.ts'

export interface Fault {
  /** The description of the fault in the README's table. */
  readonly name: string
  /** The cluster setup that the fault needs. Faults with the same options may share a cluster. */
  readonly options: FaultClusterOptions
  inflict(trial: FaultCluster): Promise<void>
  /** The reason why requests may fail even on nodes that the fault does not target. */
  readonly mayFail?: string
}

const sleep = (ms: number) => systemClock.sleep(ms)

/** The other nodes mark a dead node as `failed` well within this time. */
const deadMs = 2000
/** Long enough for a node that hangs to be marked as failed, and for the connections to it to be closed. */
const hungMs = 6000
/** Longer than the limits of a query, a connection attempt and a check of the listener together. */
const outageMs = 9000

const plain: FaultClusterOptions = {}
const relayed: FaultClusterOptions = { relayed: true }
const apart: FaultClusterOptions = { apart: true }
const ownClock: FaultClusterOptions = { ownClock: true }

const ofProcesses: readonly Fault[] = [
  {
    name: 'a node is killed and restarted',
    options: plain,
    inflict: (trial) =>
      trial.afflicting([trial.victim], async () => {
        await kill(trial, trial.victim)
        await sleep(deadMs)
        await trial.node(trial.victim).launch()
      }),
  },
  {
    name: 'all nodes but one are killed at once and restarted',
    options: plain,
    inflict(trial) {
      const others = [...trial.nodes.keys()].slice(1)
      return trial.afflicting(others, async () => {
        await Promise.all(others.map((number) => kill(trial, number)))
        await sleep(deadMs)
        await Promise.all(others.map((number) => trial.node(number).launch()))
      })
    },
  },
  {
    name: 'a node is paused for 6 s (SIGSTOP)',
    options: plain,
    inflict: (trial) =>
      trial.afflicting([trial.victim], async () => {
        trial.node(trial.victim).signal('SIGSTOP')
        await sleep(hungMs)
        trial.node(trial.victim).signal('SIGCONT')
      }),
  },
  {
    name: 'a worker thread crashes, three times',
    options: {
      plugin: `
        import { definePlugin } from ${JSON.stringify(join(root, 'src/plugins/api/plugin.ts'))}
        export const plugin = definePlugin({
          name: 'fragile',
          phases: { access() { setTimeout(() => process.exit(1)) } },
        })`,
    },
    async inflict(trial) {
      const node = trial.node(trial.victim)
      await node.ask('POST', '/apis', {
        name: 'fragile',
        request_path: '/fragile',
        upstream_url: trial.upstream.url,
      })
      await node.ask('POST', '/apis/fragile/plugins', { name: 'fragile' })
      for (let round = 0; round < 3; round++) {
        await trial.afflicting([trial.victim], async () => {
          const { length } = node.output
          await node.call('/fragile').catch(() => undefined)
          await node.logged(/a worker was replaced/, length)
        })
        await sleep(500)
      }
    },
  },
  {
    name: 'all nodes are restarted one after the other',
    options: plain,
    async inflict(trial) {
      for (const [number, node] of trial.nodes.entries()) {
        await trial.afflicting([number], async () => {
          node.signal('SIGQUIT')
          await node.ended()
          await node.launch()
        })
      }
    },
  },
  {
    name: 'all nodes reload their configuration, five times',
    options: plain,
    async inflict(trial) {
      for (let round = 0; round < 5; round++) {
        await Promise.all(
          trial.nodes.map(async (node) => {
            const { length } = node.output
            node.signal('SIGHUP')
            await node.logged(/"msg":"reloaded"/, length)
          }),
        )
      }
    },
  },
]

const ofTheDatastore: readonly Fault[] = [
  {
    name: 'Postgres is killed and restarted',
    options: plain,
    async inflict({ server }) {
      await server.kill()
      await sleep(deadMs)
      await server.start()
    },
  },
  {
    name: 'Postgres is restarted',
    options: plain,
    async inflict({ server }) {
      await server.stop()
      await server.start()
    },
  },
  {
    name: 'Postgres is down for 9 s',
    options: plain,
    async inflict({ server }) {
      await server.stop()
      await sleep(outageMs)
      await server.start()
    },
  },
  {
    name: 'Postgres is paused for 9 s (SIGSTOP)',
    options: plain,
    async inflict({ server }) {
      const all = await processesOf(server)
      for (const pid of all) process.kill(pid, 'SIGSTOP')
      await sleep(outageMs)
      for (const pid of all) process.kill(pid, 'SIGCONT')
    },
  },
  {
    name: 'the disk of Postgres is full, first for data, then for its WAL',
    options: { serverDisk: 400 },
    async inflict({ server, database, serverDisk }) {
      await serverDisk.fill()
      await sleep(outageMs / 2)
      // Postgres needs a new file, and panics because it cannot create one.
      await database.query('select pg_switch_wal()').catch(() => undefined)
      await sleep(outageMs / 2)
      await serverDisk.free()
      await server.start()
    },
  },
  {
    name: 'other clients take all connections of Postgres',
    options: { postgres: { max_connections: '60' } },
    async inflict({ server, database }) {
      const release = await takeAllConnections(server, database.database)
      await sleep(outageMs)
      await release()
    },
  },
  {
    name: 'connections to Postgres break, 20 per second',
    options: plain,
    async inflict(trial) {
      for (let i = 0; i < 100; i++) {
        trial.wire(i % trial.wires.length).cutOne()
        await sleep(50)
      }
    },
  },
  {
    name: 'Postgres is 100 ms away',
    options: plain,
    async inflict(trial) {
      for (const wire of trial.wires) wire.delayMs = 100
      await sleep(outageMs)
      for (const wire of trial.wires) wire.delayMs = 0
    },
  },
  {
    name: 'packets between a node and Postgres are dropped',
    options: plain,
    async inflict(trial) {
      const wire = trial.wire(trial.victim)
      wire.isolate()
      await sleep(outageMs)
      wire.reconnect()
    },
  },
  {
    name: 'packets on the LISTEN connections are dropped',
    options: plain,
    async inflict(trial) {
      for (const wire of trial.listening) wire.dropAll()
      for (let i = 0; i < 20; i++) {
        await trial.changeBySql()
        await sleep(outageMs / 20)
      }
    },
  },
]

const ofTheNetwork: readonly Fault[] = [
  {
    name: 'the nodes are 100 ms apart',
    options: relayed,
    async inflict(trial) {
      for (const relay of trial.relays) relay.delayMs = 100
      await sleep(outageMs)
      for (const relay of trial.relays) relay.delayMs = 0
    },
  },
  {
    name: 'connections between nodes break, 20 per second',
    options: relayed,
    async inflict(trial) {
      for (let i = 0; i < 100; i++) {
        trial.relays[i % trial.relays.length]?.cutOne()
        await sleep(50)
      }
    },
  },
  {
    name: 'no node reaches another',
    options: apart,
    inflict: ({ network, nodes }) =>
      dropping(
        network,
        pairs(nodes.length).map(([from, to]) => network.between(from, to)),
      ),
  },
  {
    name: 'a node receives nothing from the others, which receive its messages',
    options: apart,
    inflict: ({ network, victim }) =>
      dropping(network, [network.between(0, victim), network.between(1, victim)]),
  },
  {
    name: 'a node reaches neither the other nodes nor Postgres',
    options: apart,
    inflict: ({ network, nodes, victim, wires }) =>
      dropping(network, [
        ...pairs(nodes.length)
          .filter((pair) => pair.includes(victim))
          .map(([from, to]) => network.between(from, to)),
        `ip saddr ${network.addressOf(victim)} tcp dport ${wires[victim]?.port}`,
        `ip daddr ${network.addressOf(victim)} tcp sport ${wires[victim]?.port}`,
      ]),
  },
  {
    name: '20 % packet loss between nodes and to Postgres',
    options: apart,
    inflict: ({ network, nodes, wires }) =>
      dropping(
        network,
        [
          ...pairs(nodes.length).map(([from, to]) => network.between(from, to)),
          ...wires.flatMap(({ port }) => [`tcp dport ${port}`, `tcp sport ${port}`]),
        ].map((rule) => `${rule} numgen random mod 5 < 1`),
      ),
  },
]

const ofPeers: readonly Fault[] = [
  {
    name: 'a program on the port of a dead node accepts connections and never answers',
    options: plain,
    inflict: (trial) => replaceByOtherProgram(trial, 'nothing'),
  },
  {
    name: 'a program on the port of a dead node answers garbage and sends it to the other nodes',
    options: plain,
    async inflict(trial) {
      const strangers = trial.nodes.slice(0, -1).map(({ clusterAddress }) => sendGarbageTo(clusterAddress))
      await replaceByOtherProgram(trial, 'garbage')
      await Promise.all(strangers.map((stranger) => stranger.leave()))
    },
  },
  {
    name: 'a node is updated to an incompatible version, then downgraded',
    options: plain,
    async inflict(trial) {
      await restartAs(trial, trial.victim, '2-2')
      await sleep(hungMs)
      await restartAs(trial, trial.victim, '1-1')
    },
  },
  {
    name: 'rolling upgrade to a compatible version',
    options: plain,
    async inflict(trial) {
      for (const number of trial.nodes.keys()) await restartAs(trial, number, '1-2')
    },
  },
]

const ofTheMachine: readonly Fault[] = [
  {
    name: "a node's clock jumps 1 h forward, then 2 h back",
    options: ownClock,
    inflict: jumpClock,
  },
  {
    name: 'the same with `cluster.on_stale: refuse`',
    options: { ownClock: true, cluster: { max_staleness: '5s', on_stale: 'refuse' } },
    mayFail:
      'a clock that is set ahead looks as if the machine had slept: until its next heartbeat the node refuses',
    inflict: jumpClock,
  },
  {
    name: 'the disk of a node is full during a reload and a crash',
    options: { nodeDisk: 1 },
    async inflict(trial) {
      const node = trial.node(trial.victim)
      await trial.nodeDisk.fill()
      const { length } = node.output
      node.signal('SIGHUP')
      await node.logged(/"msg":"reload/, length)
      await sleep(deadMs)
      await trial.afflicting([trial.victim], async () => {
        await kill(trial, trial.victim)
        const started = await node.launch().then(
          () => true,
          () => false,
        )
        await trial.nodeDisk.free()
        if (!started) await node.launch()
      })
    },
  },
]

export const faults: readonly Fault[] = [
  ...ofProcesses,
  ...ofTheDatastore,
  ...ofTheNetwork,
  ...ofPeers,
  ...ofTheMachine,
]

async function kill(trial: FaultCluster, number: number): Promise<void> {
  trial.node(number).signal('SIGKILL')
  await trial.node(number).ended()
}

async function restartAs(trial: FaultCluster, number: number, protocol: string): Promise<void> {
  const node = trial.node(number)
  const preload = join(import.meta.dirname, 'other-protocol.ts')
  await trial.afflicting([number], async () => {
    node.signal('SIGTERM')
    await node.ended()
    node.how = { env: { NODE_OPTIONS: `--import ${preload}`, FAULTS_PROTOCOL: protocol } }
    await node.launch()
  })
}

/**
 * Returns the pids of a Postgres server, with the postmaster first, so that it starts no new processes
 * meanwhile.
 */
async function processesOf({ dir }: TestServer): Promise<readonly number[]> {
  const postmaster = (await readFile(join(dir, 'data', 'postmaster.pid'), 'utf8')).split('\n')[0] as string
  const { stdout } = await promisify(execFile)('ps', ['-o', 'pid=', '--ppid', postmaster])
  return [Number(postmaster), ...stdout.trim().split(/\s+/).map(Number)]
}

/**
 * Occupies all free Postgres connections, and then those of the nodes. Resolves with a function that releases
 * them.
 */
async function takeAllConnections(server: TestServer, database: string): Promise<() => Promise<void>> {
  const { host, port, user, password } = server
  const held: pg.Client[] = []
  const takeFree = async () => {
    for (;;) {
      const client = new pg.Client({ host, port, user, password, database })
      client.on('error', () => {})
      try {
        await client.connect()
        held.push(client)
      } catch {
        return
      }
    }
  }
  await takeFree()
  // Nodes reconnect quickly, so this takes several rounds.
  for (let left = 1; left > 0; ) {
    const ended = await held[0]?.query(
      `select pg_terminate_backend(pid) from pg_stat_activity where application_name like 'troop%'`,
    )
    left = ended?.rowCount ?? 0
    await takeFree()
  }
  return async () => {
    await Promise.all(held.map((client) => client.end()))
  }
}

async function dropping(network: FaultCluster['network'], rules: readonly string[]): Promise<void> {
  await network.drop(...rules)
  await sleep(outageMs)
  await network.drop()
}

/** All pairs of different nodes, both ways. */
function pairs(size: number): [number, number][] {
  const all = Array.from({ length: size }, (_, number) => number)
  return all.flatMap((from) => all.filter((to) => to !== from).map((to): [number, number] => [from, to]))
}

/** Kills the last node, and lets another program listen on its address. */
async function replaceByOtherProgram(trial: FaultCluster, says: 'nothing' | 'garbage'): Promise<void> {
  await trial.afflicting([trial.victim], async () => {
    const { clusterAddress } = trial.node(trial.victim)
    await kill(trial, trial.victim)
    const stranger = await listenAt(clusterAddress, says)
    await sleep(hungMs)
    await until(() => stranger.met > 0)
    await stranger.leave()
    await trial.node(trial.victim).launch()
  })
}

async function jumpClock({ clock }: FaultCluster): Promise<void> {
  await clock.set('+1h')
  await sleep(hungMs / 2)
  await clock.set('-1h')
  await sleep(hungMs / 2)
  await clock.set('+0')
}
