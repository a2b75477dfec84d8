// Runs an installed Kong with one worker on Postgres. It listens on 127.0.0.1 only, and sends no reports.

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { ifExists } from '../../../src/base/os/if-exists.ts'
import { freePort } from '../../support/network/free-port.ts'
import { type DatastoreAddress, send } from '../../support/node/node-process.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { childrenOf } from '../../support/usage.ts'
import { until } from '../../support/wait.ts'
import { startProgram, writeCertificate } from './programs.ts'
import { temporaryDirectory } from './stage.ts'
import type { AdminApi } from './troop.ts'

export interface KongSetup {
  readonly program: string
  readonly postgres: DatastoreAddress
  /** Settings, by their names in kong.conf. */
  readonly settings?: Readonly<Record<string, string | number>>
}

/** The members mean the same as in `NodeProcess`. */
export interface KongNode extends AdminApi {
  /** The process id of the worker, since nginx's master process only waits. */
  readonly pid: number
  readonly master: number
  readonly proxy: string
  readonly tlsPort: number
  readonly gatewayAdmin: string
  readonly listeners: Readonly<Record<string, string>>
}

export async function migrateKong(setup: KongSetup): Promise<void> {
  await using releases = new AsyncDisposableStack()
  const variables = variablesOf(setup, { prefix: await temporaryDirectory(releases) })
  await runProgram('env', ...variables, setup.program, 'migrations', 'bootstrap')
}

export async function startKong(setup: KongSetup, releases: AsyncDisposableStack): Promise<KongNode> {
  const prefix = await temporaryDirectory(releases)
  const { certificate, key } = await writeCertificate(prefix)
  const [port, tlsPort, adminPort] = [await freePort(), await freePort(), await freePort()]
  const variables = variablesOf(setup, {
    prefix,
    proxy_listen: `127.0.0.1:${port}, 127.0.0.1:${tlsPort} http2 ssl`,
    admin_listen: `127.0.0.1:${adminPort}`,
    ssl_cert: certificate,
    ssl_cert_key: key,
  })
  const command = await startProgram('env', [...variables, setup.program, 'start'], adminPort)
  const ended = once(command, 'exit')
  const master = await masterOf(command, prefix)
  // The command passes no signal on to nginx, but ends with it.
  releases.defer(async () => {
    process.kill(master, 'SIGTERM')
    await ended
  })
  const gatewayAdmin = `http://127.0.0.1:${adminPort}`
  const askGateway: KongNode['askGateway'] = (method, path, body) => send(method, gatewayAdmin + path, body)
  // The port is open before the worker exists.
  await askGateway('GET', '/status')
  const [pid, ...more] = await childrenOf(master)
  if (pid === undefined || more.length > 0) throw new Error('Kong does not have exactly one worker')
  const listeners = { stream_listen: String(setup.settings?.stream_listen) }
  return { pid, master, proxy: `http://127.0.0.1:${port}`, tlsPort, gatewayAdmin, listeners, askGateway }
}

/**
 * Waits for the pid of nginx's master process. Kong first runs `nginx -t`, which opens the ports for a moment
 * and leaves an empty pid file.
 */
async function masterOf(command: ChildProcess, prefix: string): Promise<number> {
  let pid = 0
  await until(async () => {
    if (command.exitCode !== null) throw new Error(`kong start ended with ${command.exitCode}`)
    pid = Number(await ifExists(readFile(join(prefix, 'pids', 'nginx.pid'), 'utf8')))
    return pid > 0
  })
  return pid
}

/** Returns arguments for `env`. */
function variablesOf({ postgres, settings }: KongSetup, own: KongSetup['settings']): string[] {
  const all = {
    database: 'postgres',
    pg_host: postgres.host,
    pg_port: postgres.port,
    pg_user: postgres.user,
    pg_password: postgres.password,
    pg_database: postgres.database,
    anonymous_reports: 'off',
    admin_gui_listen: 'off',
    status_listen: 'off',
    proxy_access_log: 'off',
    admin_access_log: 'off',
    nginx_daemon: 'off',
    nginx_worker_processes: 1,
    // Under root, the worker would get an account that cannot enter the temporary directories.
    nginx_user: userInfo().username,
    nginx_http_keepalive_requests: 1_000_000_000,
    ...settings,
    ...own,
  }
  return Object.entries(all).map(([name, value]) => `KONG_${name.toUpperCase()}=${value}`)
}
