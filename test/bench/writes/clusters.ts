// Starts three nodes of each checkout and of Kong. Each cluster has a Postgres of its own, whose CPU time and
// fsyncs thus belong to that cluster alone.
import { join } from 'node:path'
import { bundleProgram } from '../../support/node/bundle.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { until } from '../../support/wait.ts'
import { nameOf } from '../everyday/contenders.ts'
import { type EmptyPostgres, startEmptyPostgres } from '../everyday/empty-postgres.ts'
import { migrateKong, startKong } from '../everyday/kong-node.ts'
import { temporaryDirectory } from '../everyday/stage.ts'

export type ClusterNode = Pick<NodeProcess, 'pid' | 'tlsPort' | 'gatewayAdmin' | 'askGateway'>

export interface Cluster {
  readonly name: string
  readonly nodes: readonly [ClusterNode, ...ClusterNode[]]
  readonly postgres: EmptyPostgres
  /** The prefix of the entities' table names. */
  readonly tablePrefix: string
  /** The addresses at which the nodes call each other. */
  readonly clusterAddresses: readonly string[]
  /** Runs the checkout's command. A cluster of Kong has none. */
  readonly troop?: (...args: string[]) => Promise<unknown>
}

/** The value of `X-Troop-Applied` for a write that all nodes have. */
export const allApplied = '3/3'

/** Returns the cluster of Kong, if there is a program, before those of the checkouts. */
export function startClusters(
  checkouts: readonly string[],
  kong: string | undefined,
  releases: AsyncDisposableStack,
): Promise<Cluster[]> {
  const starts = checkouts.map((checkout) => startTroopCluster(checkout, releases))
  return allStarted(kong === undefined ? starts : [startKongCluster(kong, releases), ...starts])
}

async function startTroopCluster(checkout: string, releases: AsyncDisposableStack): Promise<Cluster> {
  const dir = await temporaryDirectory(releases)
  const [program = ''] = Object.values(await bundleProgram(dir, checkout))
  const postgres = await startEmptyPostgres(releases)
  const cache = join(dir, 'compiled')
  const how = { checkout, program, env: { NODE_COMPILE_CACHE: cache } }
  const nodes = await startThree(async () => {
    const node = await NodeProcess.start(postgres.address, { cluster: patientCluster }, how)
    return releases.adopt(node, () => node.remove())
  })
  for (const node of nodes)
    await until(async () => (await node.ask('GET', '/cluster?status=alive')).body.total === nodes.length)
  return {
    name: nameOf(checkout),
    nodes,
    postgres,
    tablePrefix: 'gateway_',
    clusterAddresses: nodes.map((node) => node.clusterAddress),
    troop: (...args) => runProgram('env', `NODE_COMPILE_CACHE=${cache}`, process.execPath, program, ...args),
  }
}

async function startKongCluster(program: string, releases: AsyncDisposableStack): Promise<Cluster> {
  const postgres = await startEmptyPostgres(releases)
  const setup = { program, postgres: postgres.address }
  await migrateKong(setup)
  const nodes = await startThree(() => startKong(setup, releases))
  return { name: 'Kong', nodes, postgres, tablePrefix: '', clusterAddresses: [] }
}

/** The first node starts alone, since Troop's first node runs the migrations. */
async function startThree<T>(start: () => Promise<T>): Promise<[T, ...T[]]> {
  return [await start(), ...(await allStarted([start(), start()]))]
}

/** If one start fails, the other starts must still register their cleanup functions. */
async function allStarted<T>(starts: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(starts)
  return Promise.all(starts)
}
