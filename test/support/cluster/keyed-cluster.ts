// Three nodes on Debian's Postgres, with a protected route and callers that no node has looked up yet.
import { execFile } from 'node:child_process'
import { readdir, readFile, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { troopProgram } from '../node/bundle.ts'
import { NodeProcess, patientCluster } from '../node/node-process.ts'
import { untilAllNodesCounted, untilDatastoreResponds } from '../node/recovery.ts'
import { DebianPostgres, requirePostgres } from '../programs/debian-postgres.ts'
import { PgBouncer } from '../programs/pgbouncer.ts'
import { requireProgram } from '../programs/program.ts'
import { inTime, until } from '../wait.ts'

/**
 * Callers with odd numbers are banned by a plugin of their own. Under traffic, a node sees new callers for
 * 50 s.
 */
export const callers = 400

/** The states that these tests observe last for seconds, and each visit costs three lookups. */
const visitPauseMs = 250

/** By the kind of caller, the number of responses with each status. */
export type Statuses = Record<string, Record<number, number>>

export class KeyedCluster {
  readonly postgres: DebianPostgres
  readonly nodes: NodeProcess[] = []
  readonly #bin: string
  readonly #upstream: Upstream
  readonly #nextCaller = new Map<NodeProcess, number>()
  #pooler: PgBouncer | undefined
  #writes = 0

  private constructor(bin: string, postgres: DebianPostgres, upstream: Upstream) {
    this.#bin = bin
    this.postgres = postgres
    this.#upstream = upstream
  }

  static async start(context: Mocha.Context): Promise<KeyedCluster> {
    const bin = requirePostgres(context)
    const cluster = new KeyedCluster(bin, await DebianPostgres.primary(bin), await new Upstream().start())
    await cluster.postgres.query(`create role gateway login password 'secret'`)
    await cluster.postgres.query('create database gateway owner gateway')
    return cluster
  }

  /** Puts PgBouncer in transaction mode in front of the server, for the nodes that are added from now on. */
  async usePooler(context: Mocha.Context): Promise<void> {
    this.#pooler = await PgBouncer.start(requireProgram(context, 'pgbouncer'), this.#address, {
      server_login_retry: 1,
    })
  }

  get #address() {
    const { port } = this.#pooler?.address ?? this.postgres
    return { host: '127.0.0.1', port, user: 'gateway', password: 'secret', database: 'gateway' }
  }

  /** The address in the nodes' settings. */
  get url(): string {
    const { user, password, host, port, database } = this.#address
    return `postgres://${user}:${password}@${host}:${port}/${database}`
  }

  /** Starts the nodes, and configures the route and the callers. */
  async populate(): Promise<void> {
    const first = await this.addNode()
    await first.launch()
    await this.configure(first)
    await Promise.all([1, 2].map(async () => (await this.addNode()).launch()))
    await this.settled()
  }

  async configure(node: NodeProcess): Promise<void> {
    const consumers = Array.from({ length: callers }, (_, i) => ({
      username: `caller-${i}`,
      keyauth_credentials: [{ key: `key-${i}` }],
      plugins: i % 2 === 1 ? [{ name: 'request-termination', config: { status_code: 403 } }] : [],
    }))
    const routes = [{ name: 'shop', paths: ['/shop'], plugins: [{ name: 'key-auth' }] }]
    const services = [{ name: 'shop', url: this.#upstream.url, routes }]
    const config = JSON.stringify({ _format_version: '3.0', services, consumers })
    const { status, text } = await node.askGateway('POST', '/config', { config })
    expect(status, text).to.equal(201)
  }

  /** Returns a node that is not launched yet. */
  async addNode(): Promise<NodeProcess> {
    const postgres = this.#address
    const node = await NodeProcess.prepare(postgres, { postgres, cluster: patientCluster })
    this.nodes.push(node)
    return node
  }

  async removeNode(node: NodeProcess): Promise<void> {
    this.nodes.splice(this.nodes.indexOf(node), 1)
    node.signal('SIGTERM')
    await node.ended()
    await node.remove()
  }

  /** Runs a client program of Postgres as the gateway's user. */
  async client(program: string, ...args: string[]): Promise<string> {
    const env = { PGHOST: this.postgres.dir, PGPORT: String(this.postgres.port), PGUSER: 'gateway' }
    return (await promisify(execFile)(join(this.#bin, program), args, { env })).stdout.trim()
  }

  /** Runs statements in the gateway's database, as the superuser. */
  sql(text: string): Promise<string> {
    return this.client('psql', '-XAt', '-U', 'troop', '-d', 'gateway', '-v', 'ON_ERROR_STOP=1', '-c', text)
  }

  /** Runs `statement` in a transaction that stays open until the result is disposed of. */
  async hold(statement: string): Promise<AsyncDisposable> {
    const client = new pg.Client({
      host: this.postgres.dir,
      port: this.postgres.port,
      user: 'troop',
      database: 'gateway',
    })
    await client.connect()
    await client.query(`begin; ${statement}`)
    return { [Symbol.asyncDispose]: () => client.end() }
  }

  async setOnServer(name: string, value: string): Promise<void> {
    await this.postgres.query(`alter system set ${name} = '${value}'`)
    await this.postgres.query('select pg_reload_conf()')
    await until(async () => (await this.sql(`show ${name}`)) === value)
  }

  /** Changes the password everywhere but in the nodes' settings. */
  async changePassword(password: string): Promise<void> {
    await this.postgres.query(`alter role gateway password '${password}'`)
    await this.#pooler?.changePassword(password)
  }

  /** Takes the file of a table away, and returns the call that puts it back. */
  async damage(table: string): Promise<() => Promise<void>> {
    const file = join(this.postgres.dir, 'data', await this.sql(`select pg_relation_filepath('${table}')`))
    await this.postgres.stop()
    await rename(file, `${file}.lost`)
    await this.postgres.start()
    return () => rename(`${file}.lost`, file)
  }

  async loseDatabase(): Promise<void> {
    await this.postgres.query('drop database gateway with (force)')
    await this.postgres.query('create database gateway owner gateway')
  }

  troop(node: NodeProcess, ...words: string[]): Promise<{ code: number | null; stdout: string }> {
    const ran = new Promise<{ code: number | null; stdout: string }>((resolve) => {
      const args = [troopProgram, ...words, '-c', node.configPath]
      const child = execFile(process.execPath, args, { maxBuffer: 2 ** 24 }, (_, stdout) =>
        resolve({ code: child.exitCode, stdout }),
      )
    })
    return inTime(ran, `the end of troop ${words.join(' ')}`)
  }

  async kill(node: NodeProcess): Promise<void> {
    node.signal('SIGKILL')
    await node.ended()
  }

  /** Returns why the node cannot use its datastore, as `/health` reports. */
  async conditionOf(node: NodeProcess): Promise<string | undefined> {
    return (await node.askGateway('GET', '/health')).body.datastore.condition
  }

  /** Sends one request each for a new caller, a new banned caller and an unknown key. */
  async visit(node: NodeProcess, statuses: Statuses = {}): Promise<Statuses> {
    const caller = this.#nextCaller.get(node) ?? 0
    this.#nextCaller.set(node, (caller + 2) % callers)
    const keys = { allowed: `key-${caller}`, banned: `key-${caller + 1}`, unknown: `other-${caller}` }
    const visits = Object.entries(keys).map(async ([kind, apikey]) => {
      const { status } = await node.call('/shop', { headers: { apikey } })
      statuses[kind] = { ...statuses[kind], [status]: (statuses[kind]?.[status] ?? 0) + 1 }
    })
    await Promise.all(visits)
    return statuses
  }

  /** Sends requests to the nodes until `during` has ended. */
  async underTraffic(nodes: readonly NodeProcess[], during: () => Promise<void>): Promise<Statuses> {
    const statuses: Statuses = {}
    let isOver = false
    const loops = nodes.map(async (node) => {
      for (; !isOver; await systemClock.sleep(visitPauseMs)) await this.visit(node, statuses)
    })
    await during().finally(() => {
      isOver = true
    })
    await Promise.all(loops)
    return statuses
  }

  /** Returns the status and `X-Troop-Applied` of a new write. */
  async write(node: NodeProcess): Promise<string> {
    const { status, headers } = await node.askGateway('POST', '/consumers', {
      username: `new-${++this.#writes}`,
    })
    return `${status} ${headers.get('x-troop-applied') ?? 'nowhere'}`
  }

  /** Waits until each node could start from its copy, and expects that a write through each counts all. */
  async settled(): Promise<void> {
    const { length } = this.nodes
    for (const node of this.nodes) await untilDatastoreResponds(node)
    // A restore may leave the head of the log as it was. A node that has a later change has loaded again.
    expect(await this.write(this.nodes[0] as NodeProcess)).to.match(/^201 /)
    await untilAllNodesCounted(this.nodes)
    for (const node of this.nodes) expect(await this.write(node)).to.equal(`201 ${length}/${length}`)
  }

  async remove(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.remove()))
    await Promise.all([this.#upstream.stop(), this.#pooler?.stop(), this.postgres.remove()])
  }
}

/** Returns the node's one report of lost changes, and removes it. */
export async function takeReport(node: NodeProcess) {
  const logs = join(node.dir, 'work', 'logs')
  const names = (await readdir(logs)).filter((name) => name.startsWith('lost-changes-'))
  expect(names).to.have.length(1)
  const text = await readFile(join(logs, ...names), 'utf8')
  await rm(join(logs, ...names))
  expect(text).to.not.match(/key-\d/)
  return JSON.parse(text)
}

/** Every caller got the status that the configuration requires. */
export function expectCorrectStatuses({ allowed, banned, unknown }: Statuses): void {
  const seen = [allowed, banned, unknown].map((counts) => Object.keys(counts ?? {}))
  expect(seen, JSON.stringify({ allowed, banned, unknown })).to.deep.equal([['200'], ['403'], ['401']])
}

/** Returns SQL that runs `statement` while the table's triggers are off. */
export function withoutEvents(table: string, statement: string): string {
  return `alter table ${table} disable trigger user; ${statement};
    do $$ declare name text; begin
      for name in select tgname from pg_trigger where tgrelid = '${table}'::regclass and not tgisinternal loop
        execute format('alter table ${table} enable always trigger %I', name);
      end loop;
    end $$`
}
