// A node supervises and replaces a mock plugin server. test/clients/plugin-servers.test.ts has real servers.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { isRunning } from '../../../src/base/os/process.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { root } from '../../support/sources.ts'
import { retryUntil, until } from '../../support/wait.ts'

const key = { 'x-key': 'open' }

describe('the plugin server of a node', () => {
  let dir: string
  let database: TestDatabase
  let upstream: Upstream
  let node: NodeProcess

  /** @param start  default: the mock server */
  function settingsWith(start?: string[]) {
    const socket = join(dir, 'socket')
    const mock = [process.execPath, join(root, 'test/support/plugins/guard-server.ts'), socket]
    return {
      plugin_servers: { mock: { start: start ?? mock, query: [...mock, '-dump'], socket, timeout: '3s' } },
    }
  }

  const statusOf = async (headers: Record<string, string>) => (await node.call('/', { headers })).status
  const reload = () => runProgram(process.execPath, troopProgram, 'reload', '-c', node.configPath)

  /** Waits until a server admits a request. */
  async function servingPid(): Promise<number> {
    const { body } = await retryUntil(
      () => node.call('/', { headers: key }),
      ({ status }) => status === 200,
    )
    return Number(body.headers['x-pid'])
  }

  /** Returns the distinct statuses of the requests that are sent until `work` has ended. */
  async function statusesDuring(work: Promise<unknown>, headers: Record<string, string>): Promise<number[]> {
    const statuses = new Set<number>()
    let isDone = false
    const send = async () => {
      while (!isDone) statuses.add(await statusOf(headers))
    }
    const done = work.finally(() => {
      isDone = true
    })
    await Promise.all([done, send()])
    return [...statuses]
  }

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-server-'))
    database = await testDatabase()
    upstream = await new Upstream().start()
    node = await NodeProcess.start(database, settingsWith())
    await node.askGateway('POST', '/services', { name: 'echo', url: upstream.url })
    await node.askGateway('POST', '/services/echo/routes', { paths: ['/'] })
    await node.askGateway('POST', '/plugins', { name: 'scripted' })
  })
  after(async () => {
    await node?.remove()
    await upstream?.stop()
    await database?.drop()
    await rm(dir, { recursive: true, force: true })
  })

  for (const [task, reason] of Object.entries({ crash: 'it exited with 1', hang: 'it did not respond' }))
    it(`is replaced after a ${task}, and lets no request without a key pass meanwhile`, async () => {
      const pid = await servingPid()
      const logStart = node.output.length
      expect(await statusOf({ 'x-task': task })).to.equal(503)
      expect([401, 503]).to.include.members(await statusesDuring(servingPid(), {}))
      expect(await servingPid()).to.not.equal(pid)
      expect(await isRunning(pid)).to.equal(false)
      expect(await statusOf({})).to.equal(401)
      await node.logged(new RegExp(`${reason}.*a plugin server is down`), logStart)
    })

  it('is replaced by a reload, which fails no request', async () => {
    const pid = await servingPid()
    expect(await statusesDuring(reload(), key)).to.deep.equal([200])
    await until(async () => !(await isRunning(pid)))
    expect(await statusOf(key)).to.equal(200)
  })

  it('keeps serving if the new server of a reload deletes the socket and then fails', async () => {
    const pid = await servingPid()
    await node.configure(settingsWith(['rm', join(dir, 'socket')]))
    const output = await reload().catch(({ stdout, stderr }) => `failed: ${stdout}${stderr}`)
    expect(output).to.match(/^failed.*server mock cannot be used: it exited/s)
    expect(await servingPid()).to.equal(pid)
  })

  it('exits when its node is killed', async () => {
    const pid = await servingPid()
    node.signal('SIGKILL')
    await until(async () => !(await isRunning(pid)))
  })
})
