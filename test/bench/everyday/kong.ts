// Kong with the route, the plugins and the callers that a node of Troop has for some kinds of traffic.
import { callers, publicKey } from './callers.ts'
import { type EmptyPostgres, startEmptyPostgres } from './empty-postgres.ts'
import { type KongNode, type KongSetup, migrateKong, startKong } from './kong-node.ts'
import type { Traffic } from './traffic.ts'
import { addRoute } from './troop.ts'

interface KongPeer extends Omit<KongSetup, 'postgres'> {
  readonly traffics: readonly Traffic[]
  upstreamPortOf(traffic: Traffic): number
  /** The directory for the log. */
  readonly dir: string
}

export async function startKongPeer(peer: KongPeer, releases: AsyncDisposableStack): Promise<KongNode> {
  const postgres = await startEmptyPostgres(releases)
  const setup = { ...peer, postgres: postgres.address }
  await migrateKong(setup)
  await configure(setup)
  if (peer.traffics.some(({ hasTokens }) => hasTokens)) await addCallers(postgres)
  return startKong(setup, releases)
}

/**
 * Uses a node of its own, since a running Kong applies changes some seconds later and does not report when.
 */
async function configure(setup: KongPeer & KongSetup): Promise<void> {
  const { traffics, upstreamPortOf, dir } = setup
  await using releases = new AsyncDisposableStack()
  const { askGateway } = await startKong(setup, releases)
  for (const traffic of traffics) await addRoute({ askGateway, dir }, traffic, upstreamPortOf(traffic))
}

async function addCallers({ pool }: EmptyPostgres): Promise<void> {
  await pool.query(
    `insert into consumers (id, ws_id, username)
     select gen_random_uuid(), id, caller from workspaces, unnest($1::text[]) caller`,
    [callers],
  )
  await pool.query(
    `insert into jwt_secrets (id, ws_id, consumer_id, key, secret, algorithm, rsa_public_key)
     select gen_random_uuid(), ws_id, id, username, md5(username), 'RS256', $1 from consumers`,
    [publicKey],
  )
}
