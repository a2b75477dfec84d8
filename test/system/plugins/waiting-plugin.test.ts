// A plugin that waits in `access` on a real node, while the configuration of its request changes.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'

/** Each run calls the test's server, which decides how long the plugin waits. */
const pluginAsking = (url: string) => `
  import { definePlugin } from 'troop'
  export default definePlugin({
    name: 'waiting',
    priority: 10,
    phases: { access: async () => void (await (await fetch('${url}')).text()) },
  })`

describe('plugin that waits in the access phase @slow', () => {
  let folder: string
  let database: TestDatabase
  let upstream: Upstream
  let gate: Upstream
  let node: NodeProcess

  async function write(method: string, path: string, body?: JsonObject): Promise<void> {
    const answer = await node.askGateway(method, path, body)
    expect(answer.status, JSON.stringify(answer.body)).to.be.below(300)
  }

  /** Sends a request whose plugin waits for `act` in each run. */
  async function send(path: string, act: () => Promise<unknown>): Promise<{ status: number; runs: number }> {
    let runs = 0
    gate.answer = (_request, response) => {
      runs++
      void act().finally(() => response.end())
    }
    const { status } = await node.call(path, { headers: { apikey: 'k' } })
    return { status, runs }
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-waiting-'))
    database = await testDatabase()
    upstream = await new Upstream().start()
    gate = await new Upstream().start()
    const file = join(folder, 'waiting.ts')
    await writeFile(file, pluginAsking(gate.url))
    node = await NodeProcess.start(database, { workers: 1, custom_plugins: [file] })
    for (const name of ['key-auth', 'waiting']) await write('POST', '/plugins', { name })
    await write('POST', '/consumers', { username: 'ada' })
    await write('POST', '/consumers/ada/key-auth', { key: 'k' })
  })
  after(async () => {
    await node?.remove()
    await upstream?.stop()
    await gate?.stop()
    await database?.drop()
    await rm(folder, { recursive: true, force: true })
  })

  it('runs once for 1.5 s while its service gets a new tag twice a second', async () => {
    await write('POST', '/services', { name: 'tagged', url: upstream.url })
    await write('POST', '/services/tagged/routes', { paths: ['/tagged'] })
    let tags = 0
    const tagThreeTimes = async () => {
      for (let i = 0; i < 3; i++)
        await Promise.all([write('PATCH', '/services/tagged', { tags: [`tag-${++tags}`] }), sleep(500)])
    }
    expect(await send('/tagged', tagThreeTimes)).to.deep.equal({ status: 200, runs: 1 })
    expect(tags).to.equal(3)
  })

  describe('with an upstream', () => {
    before(async () => {
      for (const name of ['blue', 'green']) {
        await write('POST', '/upstreams', { name: `${name}.invalid` })
        await write('POST', `/upstreams/${name}.invalid/targets`, { target: `127.0.0.1:${upstream.port}` })
      }
      await write('POST', '/services', { name: 'balanced', host: 'blue.invalid' })
      await write('POST', '/services/balanced/routes', { paths: ['/balanced'] })
    })

    it('runs once if the service keeps its upstream', async () => {
      const tag = () => write('PATCH', '/services/balanced', { tags: ['new'] })
      expect(await send('/balanced', tag)).to.deep.equal({ status: 200, runs: 1 })
    })

    it('runs again, after the request is matched again, if the upstream was deleted', async () => {
      const replace = async () => {
        await write('PATCH', '/services/balanced', { host: 'green.invalid' })
        await write('DELETE', '/upstreams/blue.invalid')
      }
      expect(await send('/balanced', replace)).to.deep.equal({ status: 200, runs: 2 })
    })
  })
})
