// Postgres for tests. Each process of a run starts one server on demand, a copy of one that suite.ts has
// prepared if there is one. Each test file gets its own databases, copied from a template with all
// migrations.
import { type ChildProcess, spawn } from 'node:child_process'
import { chmod, mkdtemp, readFile, rm, statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import { isRunning } from '../../../src/base/os/process.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { EmbeddedServer } from '../../../src/datastore/postgres/embedded/embedded-server.ts'
import { nextEvent, until } from '../wait.ts'

export interface TestDatabase {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  readonly database: string
  /** Resolves with the rows of one statement. */
  // biome-ignore lint/suspicious/noExplicitAny: a test knows its columns, or names their types
  query<T extends pg.QueryResultRow = any>(text: string, values?: unknown[]): Promise<T[]>
  /** Drops the database, despite open connections. */
  drop(): Promise<void>
}

export interface TestServer {
  readonly host: string
  /** Stays the same over restarts. */
  readonly port: number
  readonly user: string
  readonly password: string
  /** Contains `data/`, `log` and so on. */
  readonly dir: string
  /** Creates a database with all migrations on this server. */
  database(): Promise<TestDatabase>
  /** Stops the server and closes its connections. `start` starts it again. */
  stop(): Promise<void>
  start(): Promise<void>
  /** Kills the postmaster, and waits until it has ended and the port refuses connections. */
  kill(): Promise<void>
  /** Stops the server and removes its directory. */
  remove(): Promise<void>
}

/** These settings risk data on a crash, which tests don't need. */
const careless = {
  fsync: 'off',
  synchronous_commit: 'off',
  full_page_writes: 'off',
  shared_buffers: '32MB',
  max_connections: '200',
}

/** Durable settings of production, for benchmarks of writes. */
export const durable = { fsync: 'on', synchronous_commit: 'on', full_page_writes: 'on' }

const host = '127.0.0.1'
const template = 'troop_template'
const run: { shared?: Promise<TestServer>; readonly servers: Set<TestServer> } = { servers: new Set() }

/** Creates a database with all migrations on the shared server. */
export async function testDatabase(): Promise<TestDatabase> {
  run.shared ??= testServer()
  return (await run.shared).database()
}

/**
 * Starts a separate server, for tests that stop it or need other settings. It is removed at the end of the
 * run at the latest.
 * @param settings  passed on the command line, so that no SQL statement can change them
 * @param parent    see `serverPlace`
 */
export async function testServer(
  settings: Readonly<Record<string, string>> = {},
  parent?: string,
): Promise<TestServer> {
  const place = await serverPlace(parent)
  const dir = join(place.root, 'server')
  const original = process.env[preparedVariable]
  if (original) {
    await copyServer(original, dir)
    // Each server keeps its own port, which no other one takes while it is stopped.
    await rm(join(dir, 'port'))
  }
  const server = await openServer(dir, settings)
  await server.initialise()
  const port = await server.start()
  const { database: _, ...address } = await server.address(port)
  const prepared: { template?: Promise<void> } = original ? { template: Promise.resolve() } : {}

  const testServer: TestServer = {
    ...address,
    dir,
    async database() {
      prepared.template ??= makeTemplate(address)
      await prepared.template
      return copyTemplate(address)
    },
    stop: () => server.stop(),
    async start() {
      await server.start(port)
    },
    kill: () => killPostmaster(dir),
    async remove() {
      run.servers.delete(testServer)
      await place.remove()
    },
  }
  run.servers.add(testServer)
  return testServer
}

/**
 * Prepares a server that all processes of a run copy.
 * @returns  environment variables for these processes
 */
export async function prepareServer(): Promise<Record<string, string>> {
  const { root } = await serverPlace()
  const dir = join(root, 'server')
  const server = await openServer(dir, {})
  await server.initialise()
  const { database: _, ...address } = await server.address(await server.start())
  await cheapenLogins(address)
  await makeTemplate(address)
  await server.stop()
  return { [preparedVariable]: dir }
}

/** By default a client hashes the password 4,096 times for each connection. */
async function cheapenLogins(address: ServerAddress): Promise<void> {
  const { user, password } = address
  await asAdministrator(address, `set scram_iterations = 1; alter role ${user} password '${password}'`)
}

const preparedVariable = 'PREPARED_SERVER'

function openServer(dir: string, settings: Readonly<Record<string, string>>): Promise<EmbeddedServer> {
  return EmbeddedServer.open({
    dir,
    clock: systemClock,
    random: systemRandom,
    durable: false,
    settings: { ...careless, ...settings },
  })
}

/** Copies the directory of a stopped server with owners and modes, as servers run under another account. */
export async function copyServer(from: string, to: string): Promise<void> {
  const copied = spawn('cp', ['-a', from, to], { stdio: ['ignore', 'inherit', 'inherit'] })
  const [code] = await nextEvent(copied, 'exit')
  if (code !== 0) throw new Error(`cp -a ${from} ${to} ended with ${code}`)
}

/** Stops all servers of the run. Called by setup.ts. */
export async function removeServers(): Promise<void> {
  await Promise.all([...run.servers].map((server) => server.remove()))
}

/**
 * Kills the postmaster under `dir`. The port can accept connections until its last child process has ended,
 * and refuse them just before the postmaster has, so this waits for both.
 */
export async function killPostmaster(dir: string): Promise<void> {
  const [pid, , , port] = (await readFile(join(dir, 'data', 'postmaster.pid'), 'utf8')).split('\n')
  process.kill(Number(pid), 'SIGKILL')
  await until(async () => !(await accepts(Number(port))))
  await until(async () => !(await isRunning(Number(pid))))
}

async function accepts(port: number): Promise<boolean> {
  const client = new pg.Client({ host, port, user: 'nobody', password: '', database: 'postgres' })
  const refused = await client.connect().then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'ECONNREFUSED',
  )
  await client.end().catch(() => {})
  return !refused
}

interface ServerAddress {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
}

async function makeTemplate(address: ServerAddress): Promise<void> {
  // These are hundreds of modules, which a process with a prepared server does not need.
  const { Kysely, PostgresDialect } = await import('kysely')
  const { migrateUp, ownModules } = await import('../../../src/datastore/postgres/migrate.ts')
  const { kong08Plugins } = await import('../../../src/kong08/plugins/plugins.ts')
  await asAdministrator(address, `create database ${template}`)
  const pool = new pg.Pool({ ...address, database: template, max: 2 })
  pool.on('error', () => {})
  const db = new Kysely<unknown>({ dialect: new PostgresDialect({ pool }) })
  try {
    await migrateUp(db, [...ownModules, ...kong08Plugins], systemClock)
  } finally {
    await db.destroy()
    await sessionsEnd(address, template)
  }
}

async function copyTemplate(address: ServerAddress): Promise<TestDatabase> {
  const database = `test_${systemRandom.hex(6)}`
  // Postgres 15 and newer copy by log by default; without fsync a copy of the files is quicker.
  await asAdministrator(address, `create database ${database} template ${template} strategy file_copy`)
  const pool = new pg.Pool({ ...address, database, max: 4, allowExitOnIdle: true })
  // If a test kills the server, the pool replaces the connection.
  pool.on('error', () => {})
  return {
    ...address,
    database,
    query: async (text, values) => (await pool.query(text, values)).rows,
    async drop() {
      await pool.end()
      await dropDatabase(address, database)
    },
  }
}

/** Drops a database once its sessions have ended, or terminates them after `sessionsEndMs`. */
export async function dropDatabase(server: ServerAddress, database: string): Promise<void> {
  await sessionsEnd(server, database)
  await asAdministrator(server, `drop database if exists ${database} with (force)`)
}

/** Sessions that a test has left open are terminated after this time. */
const sessionsEndMs = 1_000

/**
 * Waits for the sessions on `database` to end, which a pool's `end` does not. A session terminated meanwhile
 * would raise an unhandled error on its client.
 */
async function sessionsEnd(address: ServerAddress, database: string): Promise<void> {
  const deadline = systemClock.monotonic() + sessionsEndMs
  const sessions = `select from pg_stat_activity where datname = '${database}'`
  while ((await asAdministrator(address, sessions)) > 0 && systemClock.monotonic() < deadline) {
    await systemClock.sleep(10)
  }
}

/** Returns the number of rows found. */
async function asAdministrator(address: ServerAddress, statement: string): Promise<number> {
  const client = new pg.Client({ ...address, database: 'postgres' })
  await client.connect()
  try {
    return (await client.query(statement)).rowCount ?? 0
  } finally {
    await client.end()
  }
}

export interface ServerPlace {
  /** New directory, accessible to the account of the servers. */
  readonly root: string
  /** Stops the servers under `root` and removes it. */
  remove(): Promise<void>
}

/** Free memory that the directory needs. All processes of a run together use a fraction of it. */
const memoryBytesLeast = 4 * 2 ** 30

/**
 * Returns a directory in memory, where servers start much faster; undefined if the machine has no suitable
 * one.
 */
async function memoryDir(): Promise<string | undefined> {
  const dir = '/dev/shm'
  const room = await statfs(dir).catch(() => undefined)
  if (!room || room.bavail * room.bsize < memoryBytesLeast) return undefined
  const mounts = await readFile('/proc/mounts', 'utf8').catch(() => '')
  const options = mounts
    .split('\n')
    .find((line) => line.split(' ')[1] === dir)
    ?.split(' ')[3]
  // The directory may contain copies of Postgres' programs, so it must allow execution.
  return options && !options.split(',').includes('noexec') ? dir : undefined
}

/**
 * Creates a directory for servers that is removed even if this process is killed.
 * @param parent  default: a directory in memory if the machine has one, where an fsync costs nothing
 */
export async function serverPlace(parent?: string): Promise<ServerPlace> {
  const root = await mkdtemp(join(parent ?? (await memoryDir()) ?? tmpdir(), 'troop-postgres-'))
  await chmod(root, 0o755)
  const reaper = startReaper(root)
  return {
    root,
    async remove() {
      // An unreferenced child alone does not keep this process alive, which would exit here with 0.
      reaper.ref()
      reaper.stdin?.end()
      if (reaper.exitCode === null) await nextEvent(reaper, 'exit')
    },
  }
}

/**
 * Starts a process that waits until this one has ended in any way, stops the servers under `root` and removes
 * it.
 */
function startReaper(root: string): ChildProcess {
  const script = `
    trap '' INT TERM HUP
    cat > /dev/null
    find "$0" -name postmaster.pid | while read -r file; do
      while pid=$(head -n 1 "$file" 2> /dev/null) && kill -QUIT "$pid" 2> /dev/null; do sleep 0.05; done
    done
    rm -rf "$0"`
  const reaper = spawn('sh', ['-c', script, root], { stdio: ['pipe', 'ignore', 'ignore'], detached: true })
  reaper.unref()
  return reaper
}
