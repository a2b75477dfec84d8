import { spawn } from 'node:child_process'
import {
  appendFile,
  chmod,
  cp,
  mkdir,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  unlink,
  writeFile,
} from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect } from 'chai'
import pg from 'pg'
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import { codeOf } from '../../../src/base/errors.ts'
import { type LogFields, type Logger, silentLogger } from '../../../src/base/logs/logger.ts'
import { lockHolder } from '../../../src/base/os/container-lock.ts'
import { PidLockFile } from '../../../src/base/os/pid-lock-file.ts'
import { anonymousBytesOf, isRunning } from '../../../src/base/os/process.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { defaultEmbeddedDir, EmbeddedPostgres } from '../../../src/datastore/postgres/embedded/embedded.ts'
import { serverAccount } from '../../../src/datastore/postgres/embedded/embedded-account.ts'
import { createLinks, shippedBinaries } from '../../../src/datastore/postgres/embedded/embedded-binaries.ts'
import {
  EmbeddedServer,
  type ServerAddress,
} from '../../../src/datastore/postgres/embedded/embedded-server.ts'
import { readPostmaster, removeStalePid } from '../../../src/datastore/postgres/embedded/postmaster.ts'
import { serverLockIn } from '../../../src/datastore/postgres/embedded/server-lock.ts'
import {
  copyServer,
  killPostmaster,
  type ServerPlace,
  serverPlace,
} from '../../support/datastore/postgres.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

const speed = { settings: { fsync: 'off', shared_buffers: '16MB' }, durable: false }
const asRoot = process.getuid?.() === 0

describe('embedded Postgres', () => {
  let place: ServerPlace
  let root: string
  let dir: string
  let users: EmbeddedPostgres[]
  let usedBefore: ServerPlace

  before(async () => {
    usedBefore = await serverPlace()
    users = []
    await user(silentLogger, join(usedBefore.root, 'postgres')).start()
    await users[0]?.stop()
  })

  after(() => usedBefore.remove())

  /** Uses an already initialised directory, since initialising one takes longer than most tests. */
  beforeEach(async () => {
    place = await serverPlace()
    root = place.root
    dir = join(root, 'postgres')
    await copyServer(join(usedBefore.root, 'postgres'), dir)
    users = []
  })

  /** Uses a new, uninitialised directory. */
  async function unused(): Promise<void> {
    await rm(dir, { recursive: true })
  }

  afterEach(async () => {
    await Promise.all(users.map((user) => user.stop()))
    await place.remove()
  })

  function user(logger: Logger = silentLogger, path = dir, clock = systemClock): EmbeddedPostgres {
    const made = new EmbeddedPostgres({ dir: path, clock, random: systemRandom, logger, ...speed })
    users.push(made)
    return made
  }

  function openServer(): Promise<EmbeddedServer> {
    return EmbeddedServer.open({ dir, clock: systemClock, random: systemRandom, ...speed })
  }

  const postmaster = () => readPostmaster(join(dir, 'data'))

  it('initialises a database with UTF8 and locale C on first use @slow', async () => {
    await unused()
    const address = await user().start()
    const [row] = await query(
      address,
      `select current_database() as name, pg_encoding_to_char(encoding) as encoding, datcollate as collate,
        current_setting('server_version_num')::int >= 150000 as recent
      from pg_database where datname = current_database()`,
    )
    expect(row).to.deep.equal({ name: 'troop', encoding: 'UTF8', collate: 'C', recent: true })
  })

  it('rejects clients without the password, which only the owner can read', async () => {
    const address = await user().start()
    expect((await stat(join(dir, 'password'))).mode & 0o777).to.equal(0o600)
    expect(await failure(query({ ...address, password: 'guess' }, 'select 1'))).to.have.property(
      'code',
      '28P01',
    )
  })

  it('does not log the value of a duplicate key', async () => {
    const address = await user().start()
    await query(address, 'create table keys (key text unique)')
    await failure(query(address, "insert into keys select 'ses' || 'ame' from generate_series(1, 2)"))
    expect(await readFile(join(dir, 'log'), 'utf8'))
      .to.include('duplicate key')
      .and.not.to.include('sesame')
  })

  it("starts Postgres whatever libpq's environment variables are set to @slow", async () => {
    process.env.PGSSLMODE = 'require'
    try {
      expect(await user().start()).to.have.property('port')
    } finally {
      delete process.env.PGSSLMODE
    }
  })

  /** Returns a user that leaves the server's size to the limit. */
  function userWithin(limitMb: number): EmbeddedPostgres {
    const options = { dir, clock: systemClock, random: systemRandom, logger: silentLogger }
    const memoryLimitBytes = limitMb * 2 ** 20
    users.push(new EmbeddedPostgres({ ...options, memoryLimitBytes, settings: { fsync: 'off' } }))
    return users.at(-1) as EmbeddedPostgres
  }

  it('sizes its buffers by the memory limit, and keeps its connections and data at each size @slow', async () => {
    const sizes = [
      [Number.POSITIVE_INFINITY, '16MB'],
      [128, '4MB'],
      [256, '4MB'],
      [512, '8MB'],
      [4096, '16MB'],
    ] as const
    for (const [index, [limitMb, buffers]] of sizes.entries()) {
      const server = userWithin(limitMb)
      const address = await server.start()
      await query(address, `create table start_${index} ()`)
      const rows = await query(
        address,
        `select current_setting('max_connections') as connections, current_setting('shared_buffers') as buffers,
          count(*)::int as starts from pg_tables where tablename like 'start%'`,
      )
      expect(rows).to.deep.equal([{ connections: '200', buffers, starts: index + 1 }])
      expect(await query(address, 'show default_statistics_target')).to.deep.equal([
        { default_statistics_target: limitMb < 1024 ? '10' : '100' },
      ])
      await server.stop()
    }
  })

  it('returns the memory that a session has used for large values @slow', async function () {
    if (process.platform !== 'linux') this.skip()
    await using releases = new AsyncDisposableStack()
    const client = releases.adopt(new pg.Client(await user().start()), (one) => one.end())
    await client.connect()
    const [{ pid }] = (await client.query('select pg_backend_pid() as pid')).rows
    const idleBytes = anonymousBytesOf(pid) as number
    for (const megabytes of [20, 5, 5]) await client.query(`select length(repeat('a', ${megabytes}000000))`)
    expect(anonymousBytesOf(pid)).to.be.below(idleBytes + 3e6)
  })

  it('listens only on the loopback address', async () => {
    const address = await user().start()
    const [row] = await query(address, `select current_setting('listen_addresses') as hosts`)
    expect(row).to.deep.equal({ hosts: '127.0.0.1' })
  })

  it('keeps fsync on by default @slow', async () => {
    await unused()
    const server = await EmbeddedServer.open({
      dir,
      clock: systemClock,
      random: systemRandom,
      durable: false,
    })
    await server.initialise()
    const [row] = await query(
      { ...(await server.address(await server.start())), database: 'postgres' },
      `select current_setting('fsync') as fsync, current_setting('full_page_writes') as pages`,
    )
    expect(row).to.deep.equal({ fsync: 'on', pages: 'on' })
  })

  it('shares Postgres between all users of its directory, and stops it with the last one @slow', async () => {
    await unused()
    const [first, second] = [user(), user()]
    const [mine, yours] = await Promise.all([first.start(), second.start()])
    expect(yours).to.deep.equal(mine)
    const before = await postmaster()
    await first.stop()
    expect(await postmaster()).to.deep.equal(before)
    expect(await query(yours, 'select 1 as one')).to.deep.equal([{ one: 1 }])
    await second.stop()
    expect(await postmaster()).to.equal(undefined)
  })

  it('shares Postgres with users that refer to its directory through a symbolic link, and keeps it running when one leaves @slow', async () => {
    const [first, second] = [user(), user(silentLogger, join(root, 'link'))]
    const mine = await first.start()
    const before = await postmaster()
    await symlink(dir, join(root, 'link'))
    expect(await second.start()).to.deep.equal(mine)
    await second.stop()
    expect(await postmaster()).to.deep.equal(before)
    expect(await query(mine, 'select 1 as one')).to.deep.equal([{ one: 1 }])
  })

  it('keeps the pid file of a running server, also if the directory is named by a symbolic link @slow', async () => {
    await user().start()
    await symlink(dir, join(root, 'link'))
    const data = join(root, 'link', 'data')
    expect(await readPostmaster(data)).to.deep.equal(await postmaster())
    await removeStalePid(data)
    expect((await postmaster())?.state).to.equal('ready')
  })

  it('recognises the pid file of a server with another directory @slow', async () => {
    await user().start()
    const copy = join(root, 'copy')
    await mkdir(copy)
    await cp(join(dir, 'data', 'postmaster.pid'), join(copy, 'postmaster.pid'))
    expect(await readPostmaster(copy)).to.equal(undefined)
    await removeStalePid(copy)
    expect(await readdir(copy)).to.deep.equal([])
  })

  it('starts Postgres for a user who arrives while the last one stops it @slow', async () => {
    let leaving = user()
    await leaving.start()
    for (let round = 0; round < 3; round++) {
      const coming = user()
      const [address] = await Promise.all([coming.start(), leaving.stop()])
      expect(await query(address, 'select 1 as one')).to.deep.equal([{ one: 1 }])
      leaving = coming
    }
  })

  it('keeps data, password and port over a restart @slow', async () => {
    const first = user()
    const before = await first.start()
    await query(before, 'create table kept (); insert into kept default values')
    await first.stop()
    const after = await user().start()
    expect(after).to.deep.equal(before)
    expect(await query(after, 'select count(*)::int as rows from kept')).to.deep.equal([{ rows: 1 }])
  })

  it('takes another port if its own is in use @slow', async () => {
    const first = user()
    const before = await first.start()
    await first.stop()
    const thief = createServer().listen(before.port, '127.0.0.1')
    await nextEvent(thief, 'listening')
    const after = await user().start()
    thief.close()
    expect(after.port).to.not.equal(before.port)
    expect(await query(after, 'select 1 as one')).to.deep.equal([{ one: 1 }])
  })

  it('repairs a directory whose initialisation was interrupted @slow', async () => {
    await unused()
    await mkdir(join(dir, 'initialising-0badcafe', 'data', 'base'), { recursive: true })
    await mkdir(join(dir, 'data', 'base'), { recursive: true })
    await writeFile(join(dir, 'data', 'base', 'something'), 'left')
    const address = await user().start()
    expect(await query(address, 'select 1 as one')).to.deep.equal([{ one: 1 }])
    const left = await readdir(dir)
    expect(left).to.not.include('initialising-0badcafe')
    expect(left.filter((name) => name.startsWith('data-incomplete-'))).to.have.length(1)
  })

  it('rejects data of another major version of Postgres, and names both versions @slow', async () => {
    const server = await openServer()
    await server.initialise()
    await writeFile(join(dir, 'data', 'PG_VERSION'), '9\n')
    expect(String(await failure(user().start()))).to.match(/created by Postgres 9, but this is Postgres 18/)
  })

  it('starts Postgres despite a stale pid file @slow', async () => {
    await user()
      .start()
      .then(() => users.pop()?.stop())
    await writeFile(join(dir, 'data', 'postmaster.pid'), pidFile(await deadPid(), dir))
    expect(await query(await user().start(), 'select 1 as one')).to.deep.equal([{ one: 1 }])
  })

  it('starts Postgres despite a pid file whose process id now belongs to another program @slow', async () => {
    await user()
      .start()
      .then(() => users.pop()?.stop())
    // The process must belong to the server's account, since Postgres ignores the processes of other users.
    const stranger = spawn('sleep', ['60'], { ...(await serverAccount()), stdio: 'ignore' })
    await nextEvent(stranger, 'spawn')
    await writeFile(join(dir, 'data', 'postmaster.pid'), pidFile(stranger.pid as number, dir))
    const address = await user().start()
    stranger.kill()
    expect(await query(address, 'select 1 as one')).to.deep.equal([{ one: 1 }])
  })

  it('starts Postgres despite a pid file of a zombie process, as in containers @slow', async () => {
    const account = await serverAccount()
    // The child exits after its shell has become a program that does not reap it.
    const script = 'sleep 0.1 & echo $!; exec sleep 60'
    const parent = spawn('sh', ['-c', script], { ...account, stdio: ['ignore', 'pipe', 'ignore'] })
    const pid = Number((await nextEvent(parent.stdout, 'data'))[0])
    await until(async () => !(await isRunning(pid)))
    await writeFile(join(dir, 'data', 'postmaster.pid'), pidFile(pid, dir))
    const address = await user().start()
    parent.kill()
    expect(await query(address, 'select 1 as one')).to.deep.equal([{ one: 1 }])
  })

  it('starts Postgres after a kill of a server without the lock, once its files have stopped changing @slow', async () => {
    await writeFile(join(dir, 'data', 'postmaster.pid'), pidFile(await deadPid(), dir))
    await writeFile(join(dir, 'data', 'postmaster.opts'), 'postgres')
    const fast = { ...systemClock, monotonic: () => systemClock.monotonic() * 10 }
    expect(await query(await user(silentLogger, dir, fast).start(), 'select 1 as one')).to.deep.equal([
      { one: 1 },
    ])
  })

  it('keeps the lock while a process of a killed server lives @slow', async function () {
    requireProgram(this, 'flock')
    const server = await openServer()
    const client = new pg.Client({ ...(await server.address(await server.start())), database: 'postgres' })
    client.on('error', () => {})
    await client.connect()
    const { pid } = (await client.query('select pg_backend_pid() as pid')).rows[0]
    process.kill(pid, 'SIGSTOP')
    await killPostmaster(dir)
    const holder = await lockHolder(serverLockIn(dir))
    process.kill(pid, 'SIGKILL')
    expect(holder).to.not.equal(undefined)
    await until(async () => !(await lockHolder(serverLockIn(dir))))
  })

  it('starts Postgres in a directory that Kubernetes has made group-accessible @slow', async () => {
    await chmod(join(dir, 'data'), 0o2770)
    expect(await query(await user().start(), 'select 1 as one')).to.deep.equal([{ one: 1 }])
  })

  it('ignores the lock file of a process that died while starting the server @slow', async () => {
    await writeFile(join(dir, 'lock'), `${await deadPid()}\n`)
    expect(await query(await user().start(), 'select 1 as one')).to.deep.equal([{ one: 1 }])
  })

  it('restarts on the same port after a crash, and connection pools recover @slow', async () => {
    const heard = listeningLogger()
    const address = await user(heard.logger).start()
    const pool = new pg.Pool({ ...address, max: 1 })
    pool.on('error', () => {})
    await pool.query('create table kept as select 1 as one')
    const before = await postmaster()
    await killPostmaster(dir)
    await heard.sentence('embedded postgres restarted')
    expect((await pool.query('select one from kept')).rows).to.deep.equal([{ one: 1 }])
    await pool.end()
    expect((await postmaster())?.pid).to.not.equal(before?.pid)
  })

  it('keeps Postgres running after a crash when the first of two users leaves @slow', async () => {
    const [first, second] = [listeningLogger(), listeningLogger()]
    const [one, other] = [user(first.logger), user(second.logger)]
    await Promise.all([one.start(), other.start()])
    await killPostmaster(dir)
    await Promise.all([first, second].map((heard) => heard.sentence('embedded postgres restarted')))
    await one.stop()
    expect(await postmaster()).to.have.property('state', 'ready')
    await other.stop()
    expect(await postmaster()).to.equal(undefined)
  })

  it('lets a user leave while Postgres restarts after a crash @slow', async () => {
    const heard = listeningLogger()
    const leaving = user(heard.logger)
    await leaving.start()
    await killPostmaster(dir)
    await heard.sentence('embedded postgres stopped unexpectedly: restarting it')
    await leaving.stop()
    expect(await postmaster()).to.equal(undefined)
  })

  describe('embedded Postgres, stopped while a user waits for it', () => {
    /** Leaves the directory so that the next server recovers for longer than any test. */
    async function recoverForever(): Promise<void> {
      await writeFile(join(dir, 'data', 'recovery.signal'), '')
      await appendFile(join(dir, 'data', 'postgresql.auto.conf'), `restore_command = 'sleep 300; false'\n`)
    }

    const isStarting = async () => (await postmaster())?.state === 'starting'

    it('removes an incomplete initialisation @slow', async () => {
      await unused()
      const stopping = new AbortController()
      const starting = failure(user().start(stopping.signal))
      const left = () => readdir(dir).catch(() => [])
      await until(async () => (await left()).some((name) => name.startsWith('initialising-')))
      stopping.abort()
      expect(await starting).to.have.property('code', 'wait-interrupted')
      expect(await left()).to.deep.equal(['password'])
      await user().start()
    })

    it('stops a recovering server, and removes its lock @slow', async () => {
      await (await openServer()).initialise()
      await recoverForever()
      const stopping = new AbortController()
      const starting = failure(user().start(stopping.signal))
      await until(isStarting)
      stopping.abort()
      expect(await starting).to.have.property('code', 'wait-interrupted')
      expect(await postmaster()).to.equal(undefined)
      expect(await readdir(dir)).to.not.include('lock')
    })

    it("stops waiting for another process that starts the server, and keeps that process's lock @slow", async () => {
      await unused()
      await mkdir(dir)
      const lock = await PidLockFile.acquire(join(dir, 'lock'), systemRandom)
      const stopping = new AbortController()
      const waits = Promise.withResolvers<void>()
      const sleep: Clock['sleep'] = (delayMs, signal) => {
        waits.resolve()
        return systemClock.sleep(delayMs, signal)
      }
      const starting = failure(user(silentLogger, dir, { ...systemClock, sleep }).start(stopping.signal))
      await waits.promise
      stopping.abort()
      expect(await starting).to.have.property('code', 'wait-interrupted')
      expect(await readdir(dir)).to.deep.equal(['lock'])
      await lock?.release()
    })

    it('stops a server that became ready meanwhile and has no other user @slow', async () => {
      const stopping = new AbortController()
      const mine = user()
      const starting = mine.start(stopping.signal).catch(codeOf)
      await until(async () => (await postmaster())?.state === 'ready')
      stopping.abort()
      // The abort comes too late if the lease has already been granted.
      if ((await starting) !== 'wait-interrupted') await mine.stop()
      expect(await postmaster()).to.equal(undefined)
    })

    it('aborts a start when stop() is called', async () => {
      const mine = user()
      const starting = failure(mine.start())
      await mine.stop()
      expect(await starting).to.have.property('code', 'wait-interrupted')
      expect(await postmaster()).to.equal(undefined)
    })

    it('interrupts the restart after a crash @slow', async () => {
      const mine = user()
      await mine.start()
      await recoverForever()
      await killPostmaster(dir)
      await until(isStarting)
      await mine.stop()
      expect(await postmaster()).to.equal(undefined)
    })
  })

  it('stops after its last node, although another node was killed without releasing it @slow', async () => {
    const child = await startUserProcess(dir)
    const mine = user()
    const address = await mine.start()
    await leasesOf(address, 2)
    child.kill('SIGKILL')
    // The server detects the kill when the connection closes, which may happen after this test does.
    await leasesOf(address, 1)
    await mine.stop()
    expect(await postmaster()).to.equal(undefined)
  })

  it('outlives the process that started it @slow', async () => {
    const child = await startUserProcess(dir)
    child.kill('SIGKILL')
    await nextEvent(child, 'exit')
    expect(await postmaster()).to.have.property('state', 'ready')
    await user().start()
  })

  it("reports the server's own error if it does not start @slow", async () => {
    const server = await openServer()
    await server.initialise()
    await writeFile(join(dir, 'data', 'postgresql.conf'), 'no_such_setting = 1\n')
    const error = await failure(server.start())
    expect(codeOf(error)).to.equal('embedded-postgres-failed')
    expect(String(error)).to.match(/did not start: .*FATAL|no_such_setting/)
  })

  describe('embedded Postgres started by root', () => {
    before(function () {
      if (!asRoot) this.skip()
    })

    it('keeps using the directory that holds the data, although the home directory is accessible now', async () => {
      const [home, shared] = [join(root, 'home'), join(root, 'shared')]
      await mkdir(home, { mode: 0o700 })
      expect(await defaultEmbeddedDir(home, shared)).to.equal(shared)
      await chmod(home, 0o755)
      expect(await defaultEmbeddedDir(home, shared)).to.equal(join(home, '.troop', 'postgres'))
      await mkdir(join(shared, 'data'), { recursive: true })
      expect(await defaultEmbeddedDir(home, shared)).to.equal(shared)
    })

    it('runs as an unprivileged account @slow', async () => {
      await user().start()
      const { pid } = (await postmaster()) ?? expect.fail('no server')
      const status = await readFile(`/proc/${pid}/status`, 'utf8')
      const ids = /^Uid:\s+(\d+)\s+(\d+)/m.exec(status)
      expect(Number(ids?.[1])).to.not.equal(0)
      expect(Number(ids?.[2])).to.not.equal(0)
    })

    it("rejects a directory that this account can't reach, and reports the blocking directory and the fix @slow", async () => {
      await unused()
      await chmod(root, 0o700)
      const error = await failure(user().start())
      await chmod(root, 0o755)
      expect(error).to.have.property('code', 'no-embedded-postgres')
      expect(String(error)).to.include(dir).and.include(`cannot access ${root}`)
      expect(error).to.have.property('hint').that.includes(`chmod o+x ${root}`)
    })

    it('makes its directory accessible under any umask @slow', async () => {
      const umask = process.umask(0o077)
      try {
        dir = join(root, 'deep', 'postgres')
        expect(await query(await user().start(), 'select 1 as one')).to.deep.equal([{ one: 1 }])
      } finally {
        process.umask(umask)
      }
    })
  })

  it('creates the library links that an install script would create @slow', async () => {
    const shipped = await shippedBinaries(process.platform, process.arch)
    const native = join(root, 'native')
    await cp(join(shipped.native, 'pg-symlinks.json'), join(native, 'pg-symlinks.json'))
    await cp(join(shipped.native, 'lib'), join(native, 'lib'), { recursive: true, verbatimSymlinks: true })
    const links = JSON.parse(await readFile(join(native, 'pg-symlinks.json'), 'utf8'))
    const paths: string[] = links.map(({ target }: { target: string }) => join(root, target))
    expect(paths).to.not.be.empty
    await Promise.all(paths.map((path) => unlink(path)))
    expect(await createLinks(native)).to.equal(true)
    for (const path of paths) expect((await stat(path)).isFile(), path).to.equal(true)
  })

  it('reports the missing package for a platform, and the fix', async () => {
    const error = await failure(shippedBinaries('plan9', 'mips'))
    expect(error).to.have.property('code', 'no-embedded-postgres')
    expect(String(error)).to.include('@embedded-postgres/plan9-mips')
    expect(error).to.have.property('hint').that.includes('postgres.host')
  })
})

async function query(address: ServerAddress, text: string): Promise<unknown[]> {
  const client = new pg.Client(address)
  client.on('error', () => {})
  await client.connect()
  try {
    return (await client.query(text)).rows
  } finally {
    await client.end()
  }
}

async function failure(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise
  } catch (error) {
    return error
  }
  return expect.fail('it did not fail')
}

/** The process id of a process that has ended. */
async function deadPid(): Promise<number> {
  const child = spawn(process.execPath, ['--version'], { stdio: 'ignore' })
  await nextEvent(child, 'exit')
  return child.pid as number
}

function pidFile(pid: number, dir: string): string {
  return [pid, join(dir, 'data'), 1_700_000_000, 5432, '', '127.0.0.1', '  123456  0', 'ready   ', ''].join(
    '\n',
  )
}

/** Resolves once `count` leases are held. */
async function leasesOf(address: ServerAddress, count: number): Promise<void> {
  const leases = `select count(*)::int as leases from pg_stat_activity where application_name = 'troop lease'`
  await eventually(async () => expect(await query(address, leases)).to.deep.equal([{ leases: count }]))
}

/** A logger that can be waited on. */
function listeningLogger(): { logger: Logger; sentence(text: string): Promise<LogFields | undefined> } {
  const heard: { text: string; fields: LogFields | undefined }[] = []
  const waiting = new Set<() => void>()
  const hear = (text: string, fields?: LogFields) => {
    heard.push({ text, fields })
    for (const wake of waiting) wake()
  }
  const logger: Logger = { scope: () => logger, debug: hear, info: hear, warn: hear, error: hear }
  return {
    logger,
    sentence(text) {
      return new Promise((resolve) => {
        const look = () => {
          const found = heard.find((line) => line.text === text)
          if (!found) return
          waiting.delete(look)
          resolve(found.fields)
        }
        waiting.add(look)
        look()
      })
    },
  }
}

/** Another process that holds the server in `dir`; resolves once it holds the server. */
async function startUserProcess(dir: string) {
  const program = `
    import { systemClock } from './src/base/clock.ts'
    import { silentLogger as logger } from './src/base/logs/logger.ts'
    import { systemRandom } from './src/base/random.ts'
    import { defaultEmbeddedDir, EmbeddedPostgres } from './src/datastore/postgres/embedded/embedded.ts'
    const options = { dir: process.argv[1], clock: systemClock, random: systemRandom, logger, ...${JSON.stringify(speed)} }
    await new EmbeddedPostgres(options).start()
    console.log('holds it')
    process.stdin.resume()`
  const child = spawn(process.execPath, ['--input-type=module-typescript', '--eval', program, dir], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  for await (const line of createInterface(child.stdout)) if (line === 'holds it') return child
  return expect.fail('the other process did not get hold of the server')
}
