// Commands that create the entities of a file through the first node.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { temporaryDirectory } from '../everyday/stage.ts'
import { create } from '../everyday/troop.ts'
import type { Cluster } from './clusters.ts'
import type { Writers } from './load.ts'

/** A file has equally many entities in each of these tables. No table refers to an earlier one. */
const tables = ['plugins', 'routes', 'services', 'keyauth_credentials', 'consumers']
/** The commands read only the entities with this tag, and so leave the entities of other loads alone. */
const tag = 'file'
/** Applying a file takes long and warms the nodes up, so it needs only a part of the normal warm-up. */
const warmUpShare = 0.25

export function deckWriters(cluster: Cluster, releases: AsyncDisposableStack): Promise<Writers> {
  const command = ['deck', 'sync', '--kong-addr', cluster.nodes[0].gatewayAdmin, '--state']
  return writersOf(cluster, (path) => runProgram('env', 'DECK_ANALYTICS=off', ...command, path), releases)
}

export async function applyWriters(
  cluster: Cluster,
  releases: AsyncDisposableStack,
): Promise<Writers | undefined> {
  const { troop, nodes } = cluster
  const args = ['config', 'apply', '--yes', '--admin', nodes[0].gatewayAdmin]
  return troop && writersOf(cluster, (path) => troop(...args, path), releases)
}

async function writersOf(
  cluster: Cluster,
  apply: (path: string) => Promise<unknown>,
  releases: AsyncDisposableStack,
): Promise<Writers> {
  const path = join(await temporaryDirectory(releases), 'kong.json')
  const write = async (entities: number) => {
    await writeFile(path, JSON.stringify(fileOf(entities), undefined, 2))
    await apply(path)
    return entities
  }
  const clear = (entities: number) => removeEntities(cluster, entities)
  return { write, clear, warmUp: async (writes) => clear(await write(writes * warmUpShare)) }
}

function fileOf(entities: number): JsonObject {
  const names = Array.from({ length: entities / tables.length }, () => `shop-${systemRandom.hex(8)}`)
  const services = names.map((name) => ({
    name,
    protocol: 'http',
    host: '127.0.0.1',
    port: 80,
    routes: [{ name, paths: [`/${name}`] }],
    plugins: [{ name: 'key-auth' }],
  }))
  const consumers = names.map((name) => ({
    username: name,
    keyauth_credentials: [{ key: `key-of-${name}` }],
  }))
  return { _format_version: '1.1', _info: { select_tags: [tag] }, services, consumers }
}

/** Deletes with SQL, since the Admin API would take as long as the measured writes. */
async function removeEntities(
  { name, postgres, tablePrefix, nodes }: Cluster,
  entities: number,
): Promise<void> {
  for (const table of tables) {
    const { rowCount } = await postgres.pool.query(
      `delete from ${tablePrefix}${table} where to_jsonb(tags) ? $1`,
      [tag],
    )
    if (rowCount !== entities / tables.length)
      throw new Error(`${name} has ${rowCount} ${table} after a file with ${entities} entities`)
  }
  // In Troop, this write returns after all nodes have applied the deletions.
  await create(nodes[0], '/consumers', { username: systemRandom.hex(8) })
}
