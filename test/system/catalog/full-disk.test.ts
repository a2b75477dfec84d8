// Tests full disks, for the working directory and for the datastore. Both are small in-memory file systems.

import { execFile, execFileSync } from 'node:child_process'
import { chown, mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { serverAccount } from '../../../src/datastore/postgres/embedded/embedded-account.ts'
import { isServing } from '../../../src/node/control/readiness.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { noKeys } from '../../support/permissive-options.ts'
import { until } from '../../support/wait.ts'

describe('full disk', () => {
  let database: TestDatabase
  let upstream: Upstream
  let node: NodeProcess | undefined
  /** The mounted file systems, newest first. */
  const mounted: string[] = []

  before(async function () {
    const dir = await mountSmall(512)
    if (dir === undefined) {
      console.warn('      this user may not mount a file system')
      this.skip()
    }
    database = await testDatabase()
    upstream = await new Upstream().start()
  })
  afterEach(async () => {
    await node?.remove()
    node = undefined
  })
  after(async () => {
    await upstream?.stop()
    await database?.drop()
    for (const dir of mounted) {
      execFileSync('umount', [dir])
      await rm(dir, { recursive: true })
    }
  })

  /** Mounts a file system of this size in KB. Returns undefined if this user may not mount one. */
  async function mountSmall(kb: number): Promise<string | undefined> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-disk-'))
    try {
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${kb}k`, 'tmpfs', dir], { stdio: 'ignore' })
      mounted.unshift(dir)
      return dir
    } catch {
      await rm(dir, { recursive: true })
      return undefined
    }
  }

  /** Writes until the disk is full. */
  const fill = (dir: string) =>
    writeFile(join(dir, 'filler'), Buffer.alloc(2 ** 23)).catch(({ code }) => expect(code).to.equal('ENOSPC'))
  const makeRoom = (dir: string) => rm(join(dir, 'filler'))

  it('refuses to start with a full working directory, while a running node continues, reloads and stops', async () => {
    const [dir = ''] = mounted
    node = await NodeProcess.prepare(database, { working_dir: dir })
    await fill(dir)
    const refused = await node.launch().catch(({ message }) => message)
    expect(refused).to.match(new RegExp(`ended with 1:[\\s\\S]*working directory ${dir} has no space left`))
    expect(refused).to.match(/free up disk/)
    expect(await readdir(dir)).to.have.members(['filler', 'logs'])
    await makeRoom(dir)
    await node.launch()
    await fill(dir)
    await addRoute(node, 'a', upstream.url, { paths: ['/'] })
    expect((await node.call('/')).status).to.equal(200)
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/)
    expect((await node.call('/')).status).to.equal(200)
    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
    expect(await readdir(dir)).to.not.include('troop.pid')
    await makeRoom(dir)
  })

  it('finishes a start during which the disk fills, and accepts commands once space is free', async () => {
    const dir = (await mountSmall(4096)) as string
    node = await NodeProcess.prepare(database, { working_dir: dir })
    const started = node.launch()
    await node.logged(/"msg":"registered"/)
    node.signal('SIGSTOP')
    await fill(dir)
    node.signal('SIGCONT')
    await started
    expect((await node.askGateway('GET', '/ready')).status).to.equal(200)
    await makeRoom(dir)
    await until(async () => (await isServing(workingDirAt(dir).controlFile, systemClock)) === true)
  })

  it('refuses a restart, and keeps the local copy across a stop during an outage', async () => {
    await using releases = new AsyncDisposableStack()
    const wire = releases.adopt(await TcpProxy.to(database.host, database.port), (wire) => wire.stop())
    const dir = (await mountSmall(4096)) as string
    const { receiptFile, controlFile } = workingDirAt(dir)
    node = await NodeProcess.start({ ...database, port: wire.port }, { working_dir: dir })
    await addRoute(node, 'kept', upstream.url)
    await until(
      async () => !!(await readReceipt(receiptFile, await readCopyId(controlFile), noKeys()))?.leaseEndsAt,
    )
    await wire.stop()
    await fill(dir)

    const restart = promisify(execFile)(process.execPath, [troopProgram, 'restart', '-c', node.configPath])
    const { stdout, stderr } = await restart.catch((error) => error)
    expect(stdout + stderr).to.match(/Not restarted: working directory .* has no space left/)
    expect((await node.call('/kept')).status).to.equal(200)

    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
    await makeRoom(dir)
    expect(await readCopyId(controlFile)).to.be.a('string')
    await node.launch()
    expect((await node.call('/kept')).status).to.equal(200)
  })

  it('serves every key from Postgres while the local copy has no disk space or is read-only, and fills it afterwards', async () => {
    const dir = (await mountSmall(4096)) as string
    const running = await NodeProcess.prepare(database, { cluster: { profile: 'wan' } })
    node = running
    await mkdir(join(running.dir, 'work'))
    await symlink(dir, join(running.dir, 'work', 'copy'))
    const post = async (path: string, body: JsonObject) =>
      expect((await running.askGateway('POST', path, body)).status).to.equal(201)
    const expectNewKeyToWork = async (key: string) => {
      await post('/consumers/bob/key-auth', { key })
      const calls = [key, `not-${key}`].map((one) => running.call(`/keys?apikey=${one}`))
      expect((await Promise.all(calls)).map(({ status }) => status)).to.deep.equal([200, 401])
    }
    await running.launch()
    await addRoute(running, 'keys', upstream.url)
    await post('/routes/keys/plugins', { name: 'key-auth' })
    await post('/consumers', { username: 'bob' })
    await running.logged(/local copy is complete/)
    await fill(dir)
    await expectNewKeyToWork('full')
    await running.logged(/disk is full.*local copy discarded/)
    await makeRoom(dir)
    await running.logged(/local copy discarded[\s\S]*local copy is complete/)
    running.signal('SIGTERM')
    expect(await running.ended()).to.equal(0)

    execFileSync('mount', ['-o', 'remount,ro', dir])
    await running.launch()
    await running.logged(/read-only.*local copy discarded/i)
    await expectNewKeyToWork('read-only')
    execFileSync('mount', ['-o', 'remount,rw', dir])
    await running.logged(/local copy is complete/)
  })

  it('responds with 503 only to writes while the disk of Postgres is full, until space is free', async () => {
    const dir = (await mountSmall(4096)) as string
    const account = await serverAccount()
    if (account) await chown(dir, account.uid, account.gid)
    const tablespace = `small_${database.database}`
    await database.query(`create tablespace ${tablespace} location '${dir}'`)
    for (const table of ['gateway_routes', 'events'])
      await database.query(`alter table ${table} set tablespace ${tablespace}`)
    node = await NodeProcess.start(database)
    const running = node
    const write = (i: number) => addRoute(running, `b${i}`, `${upstream.url}/${'x'.repeat(2000)}`)
    expect((await write(0)).status).to.equal(201)
    await database.query('create table filler (text text) tablespace '.concat(tablespace))
    const filled = database.query(
      `insert into filler select repeat(md5(i::text), 50) from generate_series(1, 10000) i`,
    )
    expect(await filled.catch(({ code }) => code)).to.equal('53100')
    let i = 1
    await until(async () => (await write(i++)).status === 503)
    const refused = await write(i)
    expect([refused.status, refused.body.message]).to.deep.equal([
      503,
      'The datastore has no room left on its disk; nothing was changed',
    ])
    const condition = async () => (await running.askGateway('GET', '/health')).body.datastore.condition
    const heartbeat = async () =>
      String((await database.query('select last_seen::text from nodes'))[0].last_seen)
    const last = await heartbeat()
    await until(async () => (await heartbeat()) !== last)
    expect(await condition()).to.equal('full')
    const status = await promisify(execFile)(process.execPath, [
      troopProgram,
      'status',
      '-c',
      node.configPath,
    ])
    expect(status.stdout + status.stderr).to.include('the database has no room left on its disk')
    expect((await node.askGateway('GET', '/health')).status).to.equal(200)
    expect((await node.askGateway('GET', '/routes/b0')).status).to.equal(200)
    expect((await node.call('/b0')).status).to.equal(200)
    expect((await node.askGateway('GET', '/ready')).status).to.equal(200)
    await database.query('drop table filler')
    expect((await write(i)).status).to.equal(201)
    expect((await node.call(`/b${i}`)).status).to.equal(200)
    expect(await condition()).to.equal(undefined)

    // A child process applies a large file. A change from elsewhere ends the condition too.
    const consumers = Array.from({ length: 5000 }, (_, n) => ({ username: `user-${n}`.padEnd(1000, '-') }))
    const files = [{ name: 'kong.json', text: JSON.stringify({ _format_version: '3.0', consumers }) }]
    const applied = await node.askGateway('POST', '/config/apply', { files })
    expect([applied.status, applied.body.message]).to.deep.equal([503, refused.body.message])
    expect(await condition()).to.equal('full')
    execFileSync('mount', ['-o', 'remount,size=8m', dir])
    await database.query(`delete from gateway_routes where name = 'b0'`)
    await until(async () => (await condition()) === undefined)
    await node.remove()
    for (const table of ['gateway_routes', 'events'])
      await database.query(`alter table ${table} set tablespace pg_default`)
    await database.query(`drop tablespace ${tablespace}`)
  })
})
