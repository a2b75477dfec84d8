// Creates, starts and stops a Postgres server in one directory. embedded.ts decides when.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  access,
  chmod,
  chown,
  constants,
  mkdir,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  stat,
  writeFile,
} from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import type { Clock } from '../../../base/clock.ts'
import type { Logger } from '../../../base/logs/logger.ts'
import { ContainerLock } from '../../../base/os/container-lock.ts'
import { ifExists } from '../../../base/os/if-exists.ts'
import { canBind } from '../../../base/os/port.ts'
import { sendSignal } from '../../../base/os/process.ts'
import type { Random } from '../../../base/random.ts'
import { EmbeddedPostgresFailed, NoEmbeddedPostgres, WaitInterrupted } from '../errors.ts'
import { type Account, findBlockedDir, serverAccount, userNameVariables } from './embedded-account.ts'
import { type Binaries, binariesFor, programPath } from './embedded-binaries.ts'
import { pidFileIn, readPostmaster, removeStalePid } from './postmaster.ts'
import {
  lockMarkerSetting,
  otherContainerHolder,
  rejectOtherContainer,
  rejectUnlockedServer,
  serverLockIn,
} from './server-lock.ts'

export interface ServerOptions {
  /** Contains all files of the server. Created if missing. */
  readonly dir: string
  readonly clock: Clock
  readonly random: Random
  readonly logger?: Logger
  /** Server settings that override the defaults. Values must not contain spaces. */
  readonly settings?: Readonly<Record<string, string>>
  /** Waits until a new data directory is on disk. Default true; tests disable it. */
  readonly durable?: boolean
}

export interface ServerAddress {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  readonly database: string
}

interface RunOptions {
  readonly signal?: AbortSignal | undefined
  readonly variables?: NodeJS.ProcessEnv
  /** The program and all processes that it starts inherit this lock. */
  readonly lock?: ContainerLock
}

const host = '127.0.0.1'
/** Superuser and only account of the server. */
const user = 'troop'
const database = 'troop'

const defaultSettings = {
  listen_addresses: host,
  // Socket paths are limited to about 100 bytes, which a home directory can exceed.
  unix_socket_directories: '',
  // Enough for ten nodes and their tools on one machine.
  max_connections: '200',
  // Nodes serve from memory, and the system caches the files anyway.
  shared_buffers: '16MB',
  // These two settings save four processes, which only asynchronous reads and subscriptions need.
  io_method: 'sync',
  max_logical_replication_workers: '0',
  // The details of an error quote values, such as a duplicate API key.
  log_error_verbosity: 'terse',
  [lockMarkerSetting]: 'on',
}

/**
 * glibc raises these thresholds after each large block, so a session would keep up to 30 MB after it has
 * written a large row. See mallopt(3).
 */
const allocatorVariables = { MALLOC_MMAP_THRESHOLD_: `${2 ** 20}`, MALLOC_TRIM_THRESHOLD_: `${2 ** 20}` }

/** initdb takes 1 to 5 s, and longer only on a blocked disk. */
const initialiseLimitMs = 120_000
/** A start after a crash can replay up to 1 GB of WAL. */
const startLimitMs = 120_000
/** Timeout of `pg_ctl`. Longer starts are polled. */
const startWaitSeconds = 60
/** A fast stop ends all sessions and writes a checkpoint. */
const stopLimitMs = 60_000
/** After a crash, old server processes keep the shared memory for a moment. Ports can also be taken. */
const startAttempts = 6
const pollMs = 50
const portAttempts = 50
/** Rotated at each start. A larger file took months, or results from an error. */
const logBytesMax = 16 * 2 ** 20
/** Enough to show the cause of a failure. */
const outputCharsMax = 4_000

/**
 * Returns settings that save memory which the kernel cannot reclaim. The server keeps all its connections,
 * since nodes outside this limit can share it.
 */
export function settingsWithin(limitBytes = Number.POSITIVE_INFINITY): Record<string, string> {
  if (limitBytes === Number.POSITIVE_INFINITY) return {}
  const limitMb = limitBytes / 2 ** 20
  return {
    shared_buffers: `${Math.min(16, Math.max(4, Math.floor(limitMb / 64)))}MB`,
    // The lowest value. Only serializable transactions take these locks, and Troop has none.
    max_pred_locks_per_transaction: '10',
    // Autovacuum starts at any time. By default, each of three workers samples 30,000 rows, or up to 35 MB.
    ...(limitMb < 1024 && { autovacuum_max_workers: '1', default_statistics_target: '10' }),
  }
}

export class EmbeddedServer {
  /** Real path, which is the same for all links to it. */
  readonly dir: string
  readonly #options: ServerOptions
  readonly #account: Account | undefined
  readonly #binaries: Binaries

  /**
   * Finds programs and account, but starts nothing.
   * @throws {NoEmbeddedPostgres} if there are no programs, or if the account cannot access the directory
   */
  static async open(options: ServerOptions): Promise<EmbeddedServer> {
    const account = await serverAccount()
    const dir = await createDirectory(resolve(options.dir), account)
    const blocked = account && (await findBlockedDir(dir, account))
    if (account && blocked) {
      throw new NoEmbeddedPostgres(
        `the embedded Postgres in ${dir} runs as ${account.name} because postgres refuses to run as root, but ${account.name} cannot access ${blocked}`,
        `set postgres.embedded_dir to another directory, e.g. /var/lib/troop/postgres, or chmod o+x ${blocked}`,
      )
    }
    return new EmbeddedServer(dir, options, account, await binariesFor(account, dir, options.random))
  }

  private constructor(dir: string, options: ServerOptions, account: Account | undefined, binaries: Binaries) {
    this.dir = dir
    this.#options = options
    this.#account = account
    this.#binaries = binaries
  }

  get data(): string {
    return join(this.dir, 'data')
  }

  get #log(): string {
    return join(this.dir, 'log')
  }

  /**
   * Creates the data directory if it is missing. It is renamed when complete, so leftovers of interrupted
   * attempts can be deleted.
   * @throws {EmbeddedPostgresFailed} if it has another major version of Postgres, or another container is
   *   creating it
   * @throws {WaitInterrupted} if the signal aborts; nothing is left then
   */
  async initialise(signal?: AbortSignal): Promise<void> {
    await this.#checkOwner()
    const readVersion = async () => (await readText(join(this.data, 'PG_VERSION')))?.trim()
    const deadline = this.#options.clock.monotonic() + initialiseLimitMs
    for (;;) {
      const found = await readVersion()
      if (found !== undefined) return this.#checkVersion(found)
      const lock = await this.#lockOrWait(deadline, signal)
      try {
        // Another container may have created it just before.
        if (lock && (await readVersion()) === undefined) return await this.#create(signal)
      } finally {
        await lock?.release()
      }
    }
  }

  async #create(signal: AbortSignal | undefined): Promise<void> {
    await this.#removeIncomplete()
    const incomplete = join(this.dir, `initialising-${this.#options.random.hex(4)}`)
    await mkdir(incomplete, { mode: 0o700 })
    try {
      await this.#createDataDir(incomplete, signal)
    } finally {
      // Killed processes may still write a file.
      await rm(incomplete, { recursive: true, force: true, maxRetries: 5 })
    }
  }

  async #createDataDir(incomplete: string, signal: AbortSignal | undefined): Promise<void> {
    const variables = this.#account ? {} : await userNameVariables(incomplete)
    await this.#chownToServer(incomplete)
    // initdb reads the password as the server's account, which cannot read this node's files.
    const passwordFile = join(incomplete, 'password')
    await writeFile(passwordFile, await this.#ensurePassword(), { mode: 0o600 })
    await this.#chownToServer(passwordFile)
    const args = [
      '--pgdata',
      join(incomplete, 'data'),
      '--username',
      user,
      '--pwfile',
      passwordFile,
      '--encoding',
      'UTF8',
      '--locale',
      'C',
      '--auth',
      'scram-sha-256',
      ...(this.#options.durable === false ? ['--no-sync'] : []),
    ]
    await this.#run('initdb', initialiseLimitMs, args, { signal, variables })
    await rename(join(incomplete, 'data'), this.data)
  }

  /** Undefined unless the server runs in this container and accepts connections. */
  async port(): Promise<number | undefined> {
    const postmaster = await readPostmaster(this.data)
    return postmaster?.state === 'ready' && !(await otherContainerHolder(this.dir))
      ? postmaster.port
      : undefined
  }

  /** Returns how to connect. The first client must create the database. */
  async address(port: number): Promise<ServerAddress> {
    const password = await readText(this.#passwordFile)
    if (password) return { host, port, user, password, database }
    throw new EmbeddedPostgresFailed(`${this.#passwordFile} is missing, so clients cannot log in`, {
      hint: `restore the file, or remove ${this.dir} to start with an empty database`,
    })
  }

  get #passwordFile(): string {
    return join(this.dir, 'password')
  }

  /**
   * Starts the server, or waits for one that is starting. Returns its port. The server outlives this process.
   * @param port  required port; by default the last one, or another if that is taken
   * @throws {EmbeddedPostgresFailed} if it does not start, or runs in another container
   * @throws {WaitInterrupted} if the signal aborts; a server started by this call is stopped
   */
  async start(port?: number, signal?: AbortSignal): Promise<number> {
    await rejectUnlockedServer(this.dir, this.#options.clock, signal)
    const deadline = this.#options.clock.monotonic() + startLimitMs
    for (let failures = 0; ; ) {
      const running = await this.#waitUntilSettled(deadline, signal)
      if (running !== undefined) return running
      const lock = await this.#lockOrWait(deadline, signal)
      if (!lock) continue
      try {
        await this.#tryStart(port, lock, signal).finally(() => lock.close())
      } catch (error) {
        if (signal?.aborted || ++failures === startAttempts || this.#options.clock.monotonic() > deadline)
          throw error
        await this.#options.clock.sleep(pollMs * 2 ** failures, signal)
      }
    }
  }

  /**
   * Returns undefined after a pause if a process of this container has the lock: a server that has no pid
   * file yet, or the remains of a killed one.
   */
  async #lockOrWait(deadline: number, signal: AbortSignal | undefined): Promise<ContainerLock | undefined> {
    const { clock, logger } = this.#options
    if (signal?.aborted) throw this.#interrupted()
    const path = serverLockIn(this.dir)
    const lock = await ContainerLock.acquire(path)
    if (logger) lock?.warnIfUnsupported(logger)
    if (lock) return lock
    await rejectOtherContainer(this.dir)
    if (clock.monotonic() > deadline) {
      throw new EmbeddedPostgresFailed(
        `processes from an earlier Postgres server are still using ${this.dir}`,
        {
          hint: `stop them; "fuser -v ${path}" lists them`,
        },
      )
    }
    await clock.sleep(pollMs, signal)
    return undefined
  }

  /** Waits while the server starts or stops. Returns its port, or undefined if it does not run. */
  async #waitUntilSettled(deadline: number, signal: AbortSignal | undefined): Promise<number | undefined> {
    for (;;) {
      const postmaster = await readPostmaster(this.data)
      // The pid of another container's server can be that of a process here.
      if (postmaster) await rejectOtherContainer(this.dir)
      if (postmaster?.state === 'ready') return postmaster.port
      if (signal?.aborted) throw this.#interrupted()
      if (!postmaster) return undefined
      if (this.#options.clock.monotonic() > deadline) {
        throw new EmbeddedPostgresFailed(
          `the Postgres server ${postmaster.pid} in ${this.dir} has been ${postmaster.state} for more than ${startLimitMs / 1000} s`,
          { hint: await this.remedy() },
        )
      }
      await this.#options.clock.sleep(pollMs, signal)
    }
  }

  #interrupted(): WaitInterrupted {
    return new WaitInterrupted(`the embedded Postgres in ${this.dir}`)
  }

  /** Returns a hint for a server that runs but does not respond. */
  async remedy(): Promise<string> {
    const postmaster = await readPostmaster(this.data)
    if (!postmaster) return `see ${this.#log}`
    return `see ${this.#log}; if process ${postmaster.pid} is not the Postgres server for this directory, remove ${pidFileIn(this.data)}`
  }

  async #tryStart(
    required: number | undefined,
    lock: ContainerLock,
    signal: AbortSignal | undefined,
  ): Promise<void> {
    const port = required ?? (await this.#choosePort())
    // Kubernetes adds group permissions to volumes with `fsGroup` at each mount, and Postgres rejects those.
    const { mode } = await stat(this.data)
    if ((mode & 0o027) !== 0) await chmod(this.data, 0o700)
    await removeStalePid(this.data)
    await this.#prepareLog()
    const settings = Object.entries({ ...defaultSettings, ...this.#options.settings }).map(
      ([name, value]) => `-c ${name}=${value}`,
    )
    const seconds = String(startWaitSeconds)
    const args = [
      'start',
      '--pgdata',
      this.data,
      '--log',
      this.#log,
      '--wait',
      '--timeout',
      seconds,
      '--options',
      [...settings, `-p ${port}`].join(' '),
    ]
    const started = this.#run('pg_ctl', startLimitMs, args, { lock, variables: allocatorVariables })
    try {
      await this.#killIfAborted(started, signal)
    } catch (cause) {
      if (signal?.aborted) throw this.#interrupted()
      const tail = ((await readText(this.#log)) ?? '').slice(-outputCharsMax).trim()
      throw new EmbeddedPostgresFailed(
        `the Postgres server in ${this.dir} did not start: ${lastErrorLine(tail)}`,
        { cause, hint: `see ${this.#log}` },
      )
    }
    await writeFile(this.#portFile, `${port}\n`)
  }

  /**
   * Stops the server if the signal aborts before it is ready. No client uses it yet, and WAL replay can start
   * over. pg_ctl is not killed, since it could leave a server behind that has no pid file yet.
   */
  async #killIfAborted(started: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
    const ended = new AbortController()
    const kill = async () => {
      const either = AbortSignal.any([ended.signal, ...(signal ? [signal] : [])])
      if (!either.aborted) await once(either, 'abort')
      while (!ended.signal.aborted) {
        const postmaster = await readPostmaster(this.data)
        if (postmaster?.state === 'ready') return
        // Immediate shutdown without a checkpoint.
        if (postmaster) sendSignal(postmaster.pid, 'SIGQUIT')
        await this.#options.clock.sleep(pollMs, ended.signal)
      }
    }
    const killed = kill()
    try {
      await started
    } finally {
      ended.abort()
      await killed
    }
  }

  /** Ends all sessions. Resolves after the server has exited. */
  async stop(): Promise<void> {
    const postmaster = await readPostmaster(this.data)
    if (!postmaster) return
    await this.#run('pg_ctl', stopLimitMs, ['stop', '--pgdata', this.data, '--mode', 'fast', '--no-wait'])
    // pg_ctl would wait until the directory has no server, but another process can start one at once.
    const deadline = this.#options.clock.monotonic() + stopLimitMs
    while ((await readPostmaster(this.data))?.pid === postmaster.pid) {
      if (this.#options.clock.monotonic() > deadline) {
        throw new EmbeddedPostgresFailed(
          `the Postgres server ${postmaster.pid} in ${this.dir} did not stop within ${stopLimitMs / 1000} s`,
          { hint: `see ${this.#log}` },
        )
      }
      await this.#options.clock.sleep(pollMs)
    }
  }

  /** Kept across restarts, so that other programs can rely on the port. */
  get #portFile(): string {
    return join(this.dir, 'port')
  }

  async #choosePort(): Promise<number> {
    let port = Number(await readText(this.#portFile)) || this.#randomPort()
    for (let attempt = 0; attempt < portAttempts; attempt++) {
      if (await canBind({ host, port, exclusive: true })) return port
      port = this.#randomPort()
    }
    throw new EmbeddedPostgresFailed(`no free port for the embedded Postgres: tried ${portAttempts}`)
  }

  /** Below the system's range for outgoing connections, which could take the port during a restart. */
  #randomPort(): number {
    return 20_000 + Math.floor(this.#options.random.fraction() * 10_000)
  }

  async #checkOwner(): Promise<void> {
    const owner = (await ifExists(stat(this.data)))?.uid
    const own = process.getuid?.()
    if (owner === undefined || owner === own || owner === this.#account?.uid) return
    throw new EmbeddedPostgresFailed(
      `${this.data} is owned by the user ${owner}, but its server would run as ${this.#account?.name ?? own}`,
      { hint: 'start troop as that user, or set postgres.embedded_dir to another directory' },
    )
  }

  #checkVersion(found: string): void {
    const major = this.#binaries.version.split('.')[0]
    if (found === major) return
    throw new EmbeddedPostgresFailed(
      `the data in ${this.dir} was created by Postgres ${found}, but this is Postgres ${major}`,
      {
        hint: 'dump it with the troop version that created it and restore the dump (docs/reference/operating.md, "Database migrations and updates"), or set postgres.embedded_dir to a new directory',
      },
    )
  }

  async #removeIncomplete(): Promise<void> {
    for (const name of await readdir(this.dir)) {
      if (name.startsWith('initialising-')) await rm(join(this.dir, name), { recursive: true })
      // Not a complete data directory, but it contains a user's files, so it is kept.
      if (name === 'data')
        await rename(this.data, join(this.dir, `data-incomplete-${this.#options.random.hex(4)}`))
    }
  }

  async #ensurePassword(): Promise<string> {
    const found = await readText(this.#passwordFile)
    if (found) return found
    const password = this.#options.random.hex(24)
    await writeFile(this.#passwordFile, password, { mode: 0o600 })
    return password
  }

  async #prepareLog(): Promise<void> {
    const bytes = (await ifExists(stat(this.#log)))?.size ?? 0
    if (bytes > logBytesMax) await rename(this.#log, `${this.#log}.old`)
    await writeFile(this.#log, '', { flag: 'a', mode: 0o600 })
    await this.#chownToServer(this.#log)
  }

  async #chownToServer(path: string): Promise<void> {
    if (this.#account) await chown(path, this.#account.uid, this.#account.gid)
  }

  /** Runs a Postgres program as the server's account, until it exits or the signal aborts. */
  async #run(
    name: 'initdb' | 'pg_ctl',
    limitMs: number,
    args: readonly string[],
    { signal, variables, lock }: RunOptions = {},
  ): Promise<void> {
    if (signal?.aborted) throw this.#interrupted()
    const path = programPath(this.#binaries, name)
    const child = spawn(path, args, {
      cwd: this.dir,
      env: { ...cleanEnvironment(process.env), ...variables },
      stdio: ['ignore', 'pipe', 'pipe', ...(lock ? [lock.descriptor] : [])],
      timeout: limitMs,
      killSignal: 'SIGKILL',
      windowsHide: true,
      // Creates a process group, so that child processes can be killed too.
      detached: true,
      ...(this.#account ? { uid: this.#account.uid, gid: this.#account.gid } : {}),
    })
    const kill = () => child.pid && sendSignal(-child.pid, 'SIGKILL')
    signal?.addEventListener('abort', kill, { once: true })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        output = (output + text).slice(-outputCharsMax)
      })
    }
    try {
      // `close` would wait for the server, which inherits the pipes on some systems.
      const [code, ending] = await once(child, 'exit').catch((cause) => {
        throw new EmbeddedPostgresFailed(`could not run ${name} in ${dirname(path)}`, { cause })
      })
      if (code === 0) return
      if (signal?.aborted) throw this.#interrupted()
      const how = ending ? `was terminated by ${ending} within ${limitMs / 1000} s` : `exited with ${code}`
      throw new EmbeddedPostgresFailed(`${name} ${how}: ${lastErrorLine(output)}`)
    } finally {
      signal?.removeEventListener('abort', kill)
      child.stdout?.destroy()
      child.stderr?.destroy()
    }
  }
}

/**
 * Creates `dir` and missing parents. They are private, or accessible to the server's account whatever the
 * umask is.
 * @returns the real path
 */
async function createDirectory(dir: string, account: Account | undefined): Promise<string> {
  try {
    const created = await mkdir(dir, { recursive: true, mode: account ? 0o755 : 0o700 })
    if (account && created)
      for (let part = dir; part.startsWith(created); part = dirname(part)) await chmod(part, 0o755)
    await access(dir, constants.W_OK)
    return await realpath(dir)
  } catch (cause) {
    throw new NoEmbeddedPostgres(
      `cannot create the embedded Postgres data directory in ${dir}`,
      'set postgres.embedded_dir to a directory that this user can write to',
      cause,
    )
  }
}

/** Removes variables that redirect Postgres' programs (`PGDATA`, `PGPORT` …) or translate their messages. */
function cleanEnvironment(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const kept = Object.entries(environment).filter(([name]) => !/^(PG|LC_|LANG)/.test(name))
  return { ...Object.fromEntries(kept), LC_ALL: 'C' }
}

/** Returns the last line that reports an error, or else the last line. */
function lastErrorLine(output: string): string {
  const lines = output.split('\n').filter((line) => line.trim() !== '')
  return lines.findLast((line) => /FATAL|PANIC|ERROR|error:/.test(line)) ?? lines.at(-1) ?? 'no output'
}

function readText(path: string): Promise<string | undefined> {
  return ifExists(readFile(path, 'utf8'))
}
