// Runs PgBouncer in front of a server of the tests.
import { writeFileSync } from 'node:fs'
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import type { DatastoreAddress } from '../node/node-process.ts'
import { ServerProcess } from './server-process.ts'

export class PgBouncer {
  /** The database, as clients reach it through the pooler. */
  address: DatastoreAddress
  readonly #process: ServerProcess
  readonly #dir: string

  private constructor(address: DatastoreAddress, process: ServerProcess, dir: string) {
    this.address = address
    this.#process = process
    this.#dir = dir
  }

  /** @param settings  of the section `[pgbouncer]`; the mode is `transaction` by default */
  static async start(
    program: string,
    { host, port, user, password, database }: DatastoreAddress,
    settings: Readonly<Record<string, string | number>> = {},
  ): Promise<PgBouncer> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-pgbouncer-'))
    await chmod(dir, 0o755)
    await writeFile(join(dir, 'users'), `"${user}" "${password}"\n`)
    const server = await ServerProcess.start(program, (listenPort) => {
      const all = {
        listen_addr: '127.0.0.1',
        listen_port: listenPort,
        unix_socket_dir: '',
        auth_type: 'scram-sha-256',
        auth_file: join(dir, 'users'),
        admin_users: user,
        pool_mode: 'transaction',
        // PgBouncer refuses to run as root.
        ...(process.getuid?.() === 0 && { user: 'nobody' }),
        ...settings,
      }
      const lines = Object.entries(all).map(([name, value]) => `${name} = ${value}\n`)
      const path = join(dir, 'pgbouncer.ini')
      writeFileSync(path, `[databases]\n* = host=${host} port=${port}\n[pgbouncer]\n${lines.join('')}`)
      return [path]
    })
    return new PgBouncer({ host: '127.0.0.1', port: server.port, user, password, database }, server, dir)
  }

  /** Changes the password that clients must give, and with which the pooler logs in. */
  async changePassword(password: string): Promise<void> {
    const client = new pg.Client({ ...this.address, database: 'pgbouncer' })
    await client.connect()
    await writeFile(join(this.#dir, 'users'), `"${this.address.user}" "${password}"\n`)
    await client.query('reload').finally(() => client.end())
    this.address = { ...this.address, password }
  }

  /** Runs a command of the console, e.g. `pause`, and returns its rows. */
  command(text: string): Promise<pg.QueryResultRow[]> {
    return this.query(text, 'pgbouncer')
  }

  /** Runs a statement as another program that uses the pooler. */
  async query(text: string, database = this.address.database): Promise<pg.QueryResultRow[]> {
    const client = new pg.Client({ ...this.address, database })
    await client.connect()
    try {
      return (await client.query(text)).rows
    } finally {
      await client.end()
    }
  }

  async stop(): Promise<void> {
    await this.#process.stop()
    await rm(this.#dir, { recursive: true })
  }
}
