// Two nodes on a Postgres of their own, and a search of everything that these three keep on their disks.
import { execFile } from 'node:child_process'
import { truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { adminClientOf, emergencyToken, tokenHeader, withUsers } from '../../support/admin/users.ts'
import { readFiles, secretsIn } from '../../support/model/secret-search.ts'
import { NodeProcess, patientCluster, type TestResponse } from '../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../support/node/recovery.ts'
import { DebianPostgres, requirePostgres } from '../../support/programs/debian-postgres.ts'
import { retryUntil } from '../../support/wait.ts'

/** Troop's tables are there, since Kong's are in `public`. */
export const schema = 'troop_beside_public'

/** The secrets that were found, by storage location. */
export type SecretsByLocation = Record<string, string[]>

export class SearchedCluster {
  readonly nodes: NodeProcess[] = []
  readonly upstream: Upstream
  readonly #postgres: DebianPostgres
  readonly #bin: string

  private constructor(bin: string, postgres: DebianPostgres, upstream: Upstream) {
    this.#bin = bin
    this.#postgres = postgres
    this.upstream = upstream
  }

  static async make(context: Mocha.Context): Promise<SearchedCluster> {
    const bin = requirePostgres(context)
    const postgres = await DebianPostgres.primary(bin)
    await postgres.query(`create role gateway login password 'secret'`)
    await postgres.query('create database gateway owner gateway')
    await postgres.stop()
    // The log gets each value that a node sends. Autovacuum would take samples of Kong's tables.
    await postgres.start({ wal_keep_size: '0', log_statement: 'all', autovacuum: 'off' })
    return new SearchedCluster(bin, postgres, await new Upstream().start())
  }

  get address() {
    return {
      host: '127.0.0.1',
      port: this.#postgres.port,
      user: 'gateway',
      password: 'secret',
      database: 'gateway',
    }
  }

  async startNode(settings: JsonObject): Promise<NodeProcess> {
    const usual = {
      kong_env: true,
      admin_ssl_listen: '127.0.0.1:0',
      cluster: patientCluster,
      log_level: 'debug',
      proxy: { access_log: '/dev/stdout' },
      admin_access_log: '/dev/stdout',
    }
    const node = await NodeProcess.start(this.address, { ...usual, ...withUsers, ...settings })
    this.nodes.push(node)
    return node
  }

  ask(request: string, body?: JsonObject): Promise<TestResponse> {
    return adminClientOf(this.nodes[0] as NodeProcess, emergencyToken)(request, body)
  }

  /** Waits until each node has all changes, and a complete copy. */
  async settled(): Promise<void> {
    await untilAllNodesCounted(this.nodes, tokenHeader(emergencyToken))
    await retryUntil(
      async () => (await this.ask('GET /cluster')).body.data as JsonObject[],
      (nodes) => nodes.every(({ copy }) => copy === 'complete'),
    )
  }

  // biome-ignore lint/suspicious/noExplicitAny: a test knows its columns
  async query(text: string, values?: unknown[]): Promise<any[]> {
    const client = new pg.Client(this.address)
    await client.connect()
    return (await client.query(text, values).finally(() => client.end())).rows
  }

  /** @param user  `troop` is the superuser */
  async psql(user: 'gateway' | 'troop', script: string): Promise<void> {
    const running = this.#client('psql', user, '-X', '-v', 'ON_ERROR_STOP=1')
    running.child.stdin?.end(script)
    await running
  }

  emptyPostgresLog(): Promise<void> {
    return truncate(join(this.#postgres.dir, 'log'))
  }

  /**
   * Returns the storage locations that contain any of the secrets, in plaintext, in hex or in base64. It
   * leaves out Kong's own tables.
   */
  async search(secrets: readonly string[]): Promise<SecretsByLocation> {
    await this.psql('troop', 'checkpoint')
    const data = join(this.#postgres.dir, 'data')
    const ofKong = await this.#filesOfKong()
    const isOfTroop = (path: string) => !path.startsWith('pg_wal') && !ofKong.includes(path)
    const places: Record<string, Buffer[]> = {
      dump: [Buffer.from((await this.#client('pg_dump', 'gateway', '-N', 'public')).stdout)],
      files: await readFiles(data, isOfTroop),
      WAL: await readFiles(join(data, 'pg_wal')),
      'log of Postgres': [Buffer.from(await this.#postgres.readLog())],
    }
    for (const [i, node] of this.nodes.entries()) {
      places[`working_dir ${i}`] = await readFiles(join(node.dir, 'work'))
      places[`output ${i}`] = [Buffer.from(node.output)]
    }
    const finds = Object.entries(places).map(([place, files]) => [place, secretsIn(files, secrets)] as const)
    return Object.fromEntries(finds.filter(([, found]) => found.length > 0))
  }

  async remove(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.remove()))
    await Promise.all([this.upstream.stop(), this.#postgres.remove()])
  }

  async #filesOfKong(): Promise<string[]> {
    const rows = await this.query(`select pg_relation_filepath(unnest(array[oid, reltoastrelid])) as path
      from pg_class where relnamespace = to_regnamespace('public')`)
    return rows.map(({ path }) => path)
  }

  #client(program: string, PGUSER: string, ...args: string[]) {
    const { dir, port } = this.#postgres
    const env = {
      PGHOST: dir,
      PGPORT: String(port),
      PGUSER,
      PGDATABASE: 'gateway',
      PGOPTIONS: `-c search_path=${schema}`,
    }
    return promisify(execFile)(join(this.#bin, program), args, { env, maxBuffer: 2 ** 28 })
  }
}
