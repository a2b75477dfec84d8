import { existsSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, readFile, rename, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { LineSink } from '../../../../src/base/logs/line-sink.ts'
import { type LogFields, openLog, silentLogger } from '../../../../src/base/logs/logger.ts'
import { hasOpenForWriting } from '../../../../src/base/os/process.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import type { Phases } from '../../../../src/plugins/api/plugin.ts'
import { LogWriter } from '../../../../src/plugins/kit/logging/log-writer.ts'
import { fileLog } from '../../../../src/plugins/shipped/file-log/file-log.ts'
import { standaloneHost } from '../../../../src/testing/standalone-host.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { collect, TestGateway } from '../../../support/proxy/gateway.ts'
import { forEachModel, ModelSetup, route } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

describe('file-log', () => {
  let directory: string
  let path: string

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'troop-file-log-'))
    path = join(directory, 'requests.log')
  })

  afterEach(() => rm(directory, { recursive: true, force: true }))

  const linesOf = async (file: string) =>
    (await readFile(file, 'utf8'))
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line))

  forEachModel((model) => {
    it('writes a record for every request, also rejected ones, with client_ip and request headers', async () => {
      const upstream = await new Upstream().start()
      const gateway = await new TestGateway().start()
      const setup = new ModelSetup(model, gateway, upstream)
      await setup.add('file-log', { path })
      setup.configure('recorder', {})
      await ask(gateway.port, '/?a=1', { headers: ['Host', 'test', 'X-Mine', 'mine'] })
      await setup.add('key-auth')
      await ask(gateway.port, '/', { headers: ['Host', 'test'] })
      await gateway.record(2)
      await gateway.stop()
      await upstream.stop()

      const records = await linesOf(path)
      expect(records.map(({ response }) => response.status)).deep.equal([200, 401])
      expect(records[0]).deep.include({ client_ip: '127.0.0.1' })
      expect(records[0].request.headers).include({ 'x-mine': 'mine' })
      expect(records[0]).have.property(model.isApi ? 'api' : 'service')
      expect((await stat(path)).mode & 0o777).equal(0o640 & ~process.umask())
    })
  })

  it('needs an absolute path for a route, which all nodes use', async () => {
    const add = async (path: string) => (await route.complete('file-log', { path })).path
    expect(await add('/dev/stdout')).equal('/dev/stdout')
    for (const wrong of ['relative.log', '~/x.log', '/var/log/'])
      expect(await add(wrong).catch(String)).include(`expected the absolute path of a file, got '${wrong}'`)
  })

  it('gives a slow reader five seconds at shutdown', async () => {
    const clock = new ManualClock()
    let written = ''
    const write = ([first]: readonly Buffer[]) => {
      if (clock.now() < 4900) throw Object.assign(new Error('the reader lags'), { code: 'EAGAIN' })
      written += first
      return (first as Buffer).length
    }
    const sink = new LineSink({ write }, clock)
    const writer = new LogWriter({ clock, logger: silentLogger }, { name: path, sink })
    writer.write({ path }, Buffer.from('last\n'))
    const stopped = writer.stop()
    for (; clock.now() < 5000; clock.advance(10)) await nextTurn()
    await stopped
    expect(written).equal('last\n')
  })

  it("follows the rotation of a file that also has the node's own log", async () => {
    const writer = new LogWriter({ clock: systemClock, logger: silentLogger }, openLog(path))
    await rename(path, `${path}.old`)
    writer.write({ path }, Buffer.from('{"n":1}\n'))
    await writer.stop()
    expect(await linesOf(path)).deep.equal([{ n: 1 }])
  })

  describe('file-log writer', () => {
    /** Monotonic time is set by the test, so that a second passes only when the test advances it. */
    let now = 0
    let lines: { sentence: string; fields: LogFields }[]
    let phases: Phases

    beforeEach(() => {
      lines = []
      now = 0
      const clock = { ...systemClock, monotonic: () => now }
      const host = standaloneHost({ logger: collect(lines), clock, random: systemRandom })
      const writer = new LogWriter(host)
      const opened = fileLog.open({ ...host, writeLines: writer.write })
      phases = {
        ...opened,
        async stop() {
          await opened.stop?.()
          await writer.stop()
        },
      }
    })

    const log = (n: number, file = path, more = {}) => phases.log?.({ n }, { path: file, ...more })
    const numbers = async (file = path) => (await linesOf(file)).map(({ n }) => n)

    /** Resolves when `file` has `count` lines. */
    async function written(count: number, file = path): Promise<void> {
      await until(async () => (await linesOf(file).catch(() => [])).length >= count)
    }

    it('writes queued records in order before it stops', async () => {
      for (let n = 0; n < 1000; n++) log(n)
      await phases.stop?.()
      expect(await numbers()).deep.equal(Array.from({ length: 1000 }, (_, n) => n))
    })

    it('appends to an existing file, and keeps several files apart', async () => {
      await writeFile(path, '{"n":"before"}\n')
      log(1)
      log(2, `${path}-2`)
      await phases.stop?.()
      expect(await numbers()).deep.equal(['before', 1])
      expect(await numbers(`${path}-2`)).deep.equal([2])
    })

    it('closes a file that was not written for a minute when it opens another one', async () => {
      log(1)
      await written(1)
      const first = await stat(path, { bigint: true })
      for (let n = 2; await hasOpenForWriting(process.pid, first); n++) {
        now += 60_000
        log(n, `${path}-${n}`)
        await written(1, `${path}-${n}`)
      }
      log(2)
      await phases.stop?.()
      expect(await numbers()).deep.equal([1, 2])
    })

    it('creates a file again after it was moved away, without losing records', async () => {
      log(1)
      await written(1)
      await rename(path, `${path}.old`)
      log(2)
      await written(2, `${path}.old`)
      now += 1000
      log(3)
      await phases.stop?.()
      expect(await numbers(`${path}.old`)).deep.equal([1, 2])
      expect(await numbers()).deep.equal([3])
    })

    it('creates a moved file again before the next record with reopen', async () => {
      log(1, path, { reopen: true })
      await written(1)
      await rename(path, `${path}.old`)
      log(2, path, { reopen: true })
      await phases.stop?.()
      expect([await numbers(`${path}.old`), await numbers()]).deep.equal([[1], [2]])
    })

    it("drops a record if the file can't be opened, logs that, and keeps the next ones for another try", async () => {
      const later = join(directory, 'later', 'requests.log')
      log(1, later)
      await until(() => lines.length > 0)
      expect(lines[0]?.fields).include({ path: later, dropped: 1 })
      await mkdir(join(directory, 'later'))
      for (let n = 2; n < 10; n++) log(n, later)
      await phases.stop?.()
      expect(await numbers(later)).deep.equal([2, 3, 4, 5, 6, 7, 8, 9])
      expect(lines.map(({ fields }) => fields.dropped).filter(Boolean)).deep.equal([1])
    })

    it('drops records while the disk is full, logs that, and continues when there is space again', async function () {
      if (!existsSync('/dev/full')) this.skip()
      await symlink('/dev/full', path)
      log(1)
      await until(() => lines.length > 0)
      expect(lines[0]?.fields).include({ path, dropped: 1 })
      expect(lines[0]?.fields.error).include({ code: 'ENOSPC' })
      await rm(path)
      now += 10_000
      log(2)
      await phases.stop?.()
      expect(await numbers()).deep.equal([2])
    })

    it('drops and counts records beyond the queue limit @slow', async () => {
      const big = 'x'.repeat(1024 * 1024)
      for (let n = 0; n < 40; n++) phases.log?.({ n, big }, { path })
      await phases.stop?.()
      expect(await numbers()).deep.equal(Array.from({ length: 15 }, (_, n) => n))
      expect(lines[0]?.sentence).match(/dropped/)
    })

    it('drops records without harm if the path is a directory', async () => {
      log(1, directory)
      await phases.stop?.()
      expect(lines[0]?.fields.dropped).equal(1)
      await chmod(directory, 0o755)
    })
  })
})
