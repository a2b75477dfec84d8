// Runs Debian's Postgres as a primary and a standby, with TLS and a Unix socket.
import { execFile } from 'node:child_process'
import { existsSync, readdirSync } from 'node:fs'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { type ServerPlace, serverPlace } from '../datastore/postgres.ts'
import { chain, chainKey, rootCertificate } from '../network/certificate.ts'
import { freePort } from '../network/free-port.ts'
import { assertDeclared, requireProgram } from './program.ts'

const run = promisify(execFile)
const versionsDir = '/usr/lib/postgresql'

/** Skips the tests of `context` without Debian's package. Returns the directory of its programs. */
export function requirePostgres(context: Mocha.Context): string {
  assertDeclared('initdb')
  return findPostgres() ?? join(requireProgram(context, 'initdb'), '..')
}

/** Returns the directory of the programs in Debian's package, if it is installed. */
export function findPostgres(): string | undefined {
  const versions = existsSync(versionsDir) ? readdirSync(versionsDir) : []
  return versions
    .map((version) => join(versionsDir, version, 'bin'))
    .findLast((dir) => existsSync(join(dir, 'initdb')))
}

export class DebianPostgres {
  /** Also the directory of the Unix socket, and of `root.pem` with the authority of the server. */
  readonly dir: string
  readonly port: number
  /** The directory of its programs. */
  readonly bin: string
  readonly #place: ServerPlace

  private constructor(bin: string, place: ServerPlace, port: number) {
    this.bin = bin
    this.#place = place
    this.dir = place.root
    this.port = port
  }

  /** @param hba  lines of pg_hba.conf for TCP. The superuser `troop` has the password `secret`. */
  static async primary(
    bin: string,
    hba = ['host all all 127.0.0.1/32 scram-sha-256'],
  ): Promise<DebianPostgres> {
    const server = await DebianPostgres.#prepare(bin)
    await server.#run(
      'initdb',
      '-U',
      'troop',
      '-E',
      'UTF8',
      '--locale=C',
      '--no-sync',
      '-A',
      'trust',
      '-D',
      server.#data,
    )
    const lines = ['local all all trust', 'local replication all trust', ...hba]
    await writeFile(join(server.#data, 'pg_hba.conf'), lines.join('\n'))
    await server.start()
    await server.query(`alter role troop password 'secret'`)
    return server
  }

  static async #prepare(bin: string): Promise<DebianPostgres> {
    const server = new DebianPostgres(bin, await serverPlace(), await freePort())
    const files = { 'chain.pem': chain, 'key.pem': chainKey, 'root.pem': rootCertificate }
    for (const [name, text] of Object.entries(files))
      await writeFile(join(server.dir, name), text, { mode: 0o600 })
    if (isRoot()) await run('chown', ['-R', 'postgres', server.dir])
    return server
  }

  async makeStandby(): Promise<DebianPostgres> {
    const standby = await DebianPostgres.#prepare(this.bin)
    const source = `host=${this.dir} port=${this.port} user=troop`
    await standby.#run('pg_basebackup', '-d', source, '-R', '-c', 'fast', '--no-sync', '-D', standby.#data)
    await standby.start()
    return standby
  }

  /** @param changed  settings that differ from those below */
  async start(changed: Readonly<Record<string, string>> = {}): Promise<void> {
    const settings = {
      port: this.port,
      listen_addresses: '127.0.0.1',
      unix_socket_directories: this.dir,
      ssl: 'on',
      ssl_cert_file: '../chain.pem',
      ssl_key_file: '../key.pem',
      ssl_ca_file: '../root.pem',
      fsync: 'off',
      shared_buffers: '16MB',
      wal_keep_size: '128MB',
      ...changed,
    }
    const options = Object.entries(settings).map(([name, value]) => `-c ${name}=${value}`)
    await this.#control('start', '-l', join(this.dir, 'log'), '-o', options.join(' '))
  }

  /** Ends all sessions and replication at once, as a crash does. */
  crash(): Promise<void> {
    return this.#control('stop', '-m', 'immediate')
  }

  /** Sends all changes to the standby first. */
  stop(): Promise<void> {
    return this.#control('stop', '-m', 'fast')
  }

  promote(): Promise<void> {
    return this.#control('promote')
  }

  /** Starts a former primary as a standby of `primary`. */
  async follow(primary: DebianPostgres): Promise<void> {
    const line = `primary_conninfo = 'host=${primary.dir} port=${primary.port} user=troop'\n`
    await appendFile(join(this.#data, 'postgresql.auto.conf'), line)
    await writeFile(join(this.#data, 'standby.signal'), '')
    await this.start()
  }

  async query(text: string): Promise<pg.QueryResultRow[]> {
    const client = new pg.Client({ host: this.dir, port: this.port, user: 'troop', database: 'postgres' })
    await client.connect()
    return (await client.query(text).finally(() => client.end())).rows
  }

  readLog(): Promise<string> {
    return readFile(join(this.dir, 'log'), 'utf8')
  }

  remove(): Promise<void> {
    return this.#place.remove()
  }

  get #data(): string {
    return join(this.dir, 'data')
  }

  #control(...args: string[]): Promise<void> {
    return this.#run('pg_ctl', '-w', '-D', this.#data, ...args)
  }

  /** Postgres refuses to run as root. */
  async #run(program: string, ...args: string[]): Promise<void> {
    const account = isRoot() ? await postgresAccount() : {}
    await run(join(this.bin, program), args, { cwd: this.dir, ...account })
  }
}

function isRoot(): boolean {
  return process.getuid?.() === 0
}

async function postgresAccount(): Promise<{ uid: number; gid: number }> {
  const [, uid, gid] = /^postgres:[^:]*:(\d+):(\d+)/m.exec(await readFile('/etc/passwd', 'utf8')) ?? []
  return { uid: Number(uid), gid: Number(gid) }
}
