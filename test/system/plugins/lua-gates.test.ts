// Lua security plugins on real nodes: a banned user never passes, and `configure` has each write before the
// next request. TEST_RELEASE chooses the commit of the nodes.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import type { Launch, NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { checkOutRelease, type ReleasedCheckout } from '../../support/node/released-checkout.ts'
import { banList, keyList, timerLogger, writeLuaPlugin } from '../../support/plugins/lua-folder.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

const workers = 2

describe('Lua security plugins on real nodes @slow', () => {
  let release: ReleasedCheckout | undefined
  let how: Launch

  before(async function () {
    const commit = process.env.TEST_RELEASE
    release = commit ? await checkOutRelease(this, commit) : undefined
    how = release ? { checkout: release.dir } : {}
  })
  after(() => release?.remove())

  const portOf = (node: NodeProcess) => Number(new URL(node.proxy).port)

  async function stop(node: NodeProcess): Promise<void> {
    node.signal('SIGTERM')
    await node.ended()
  }

  async function reload(node: NodeProcess): Promise<void> {
    const from = node.output.length
    node.signal('SIGHUP')
    await node.logged(/reloaded/, from)
  }

  describe('with a ban list that takes 200 ms to load', () => {
    let planes: Planes
    let node: NodeProcess
    let list: Upstream
    let receiver: Upstream

    before(async () => {
      ;[planes, list, receiver] = await Promise.all([
        Planes.make(),
        new Upstream().start(),
        new Upstream().start(),
      ])
      list.answer = (_, response) => systemClock.after(200, () => response.end('eve'))
      receiver.answer = () => {}
      const crash = join(planes.dir, 'crash.mjs')
      await writeFile(
        crash,
        `import { definePlugin } from 'troop'
        export default definePlugin({ name: 'crash', phases: { access: () => process.exit(1) } })`,
      )
      const custom_plugins = [
        await writeLuaPlugin(planes.dir, 'ban', banList(list.url)),
        await writeLuaPlugin(planes.dir, 'logger', timerLogger(receiver.url, 50_000)),
        crash,
      ]
      node = await planes.group.start({ workers, custom_plugins, proxy_listen: await freeAddress() }, how)
      await node.askGateway('POST', '/services', { name: 'shop', url: planes.group.upstream.url })
      for (const name of ['ban', 'logger', 'crash']) {
        await node.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
        await node.askGateway('POST', `/routes/${name}/plugins`, { name })
      }
    })
    after(() => Promise.all([planes?.remove(), list?.stop(), receiver?.stop()]))

    const statusOf = (path: string, user: string) =>
      ask(portOf(node), path, { headers: ['Host', 'shop', 'User', user] }).then(
        ({ status }) => String(status),
        () => 'cut',
      )

    /** Returns how often the banned user got each status during `event`, and for 200 requests after it. */
    async function during(event: () => Promise<void>): Promise<Record<string, number>> {
      const counts: Record<string, number> = {}
      let left = Infinity
      const visit = async () => {
        while (left-- > 0) {
          const status = await statusOf('/ban', 'eve')
          counts[status] = (counts[status] ?? 0) + 1
          // A closed port refuses at once, and the starting node needs the CPU.
          if (status === 'cut') await systemClock.sleep(5)
        }
      }
      const clients = Array.from({ length: 4 }, visit)
      await event().finally(() => {
        left = 200
      })
      await Promise.all(clients)
      console.log(`        ${JSON.stringify(counts)}`)
      expect(await statusOf('/ban', 'ann')).to.equal('200')
      return counts
    }

    it('reject the banned user from the start', async () => {
      await stop(node)
      expect(await during(() => node.launch())).to.have.keys('cut', '403')
    })

    it('reject the banned user across 20 reloads', async () => {
      const counts = await during(async () => {
        for (let round = 0; round < 20; round++) await reload(node)
      })
      expect(counts).to.have.keys('403')
    })

    it('reject the banned user across the crash of a worker', async () => {
      const { cut: _, ...answered } = await during(async () => {
        const from = node.output.length
        await statusOf('/crash', 'ann')
        await node.logged(/a worker was replaced/, from)
      })
      expect(answered).to.have.keys('403')
    })

    it("reject the banned user while another plugin's log receiver hangs", async () => {
      const counts = await during(async () => {
        const visit = async () => {
          for (let round = 0; round < 1000; round++) await statusOf('/logger', 'ann')
        }
        await Promise.all(Array.from({ length: 4 }, visit))
      })
      expect(counts).to.have.keys('403')
      expect(node.output).to.not.include('stayed full')
    })
  })

  describe('with a configure handler, on a node and a data plane', () => {
    let planes: Planes
    let control: NodeProcess
    let proxies: NodeProcess[]
    let folder: string
    let barriers = 0

    before(async () => {
      planes = await Planes.make()
      folder = await writeLuaPlugin(planes.dir, 'keys', keyList)
      const settings = { workers, custom_plugins: [folder] }
      control = await planes.startControlPlane({ custom_plugins: [folder] }, how)
      proxies = [
        await planes.group.start(settings, how),
        await planes.startDataPlane([control], settings, how),
      ]
      await write('POST', '/services', { name: 'shop', url: planes.group.upstream.url })
      await write('POST', '/services/shop/routes', { name: 'probe', paths: ['/probe'] })
      await add('/routes/probe', 'probe')
    })
    after(() => planes?.remove())

    async function write(method: string, path: string, body?: JsonObject): Promise<TestResponse> {
      const answer = await control.askGateway(method, path, body)
      expect(answer.status, answer.text).to.be.below(300)
      return answer
    }

    const add = async (owner: string, key: string): Promise<string> =>
      (await write('POST', `${owner}/plugins`, { name: 'keys', config: { key } })).body.id

    /** Sends requests until each worker has responded, and expects this list in every response. */
    async function expectKeys(...keys: string[]): Promise<void> {
      const asking = proxies.map(async (node) => {
        const answered = new Set<unknown>()
        await until(async () => {
          const { status, body, headers } = await ask(portOf(node), '/probe')
          expect(`${status} ${body}`).to.equal(`200 ${[...keys, 'probe'].sort().join(' ')}`)
          return answered.add(headers.worker).size === workers
        })
      })
      await Promise.all(asking)
    }

    /** SQL waits for no node, so a write through the Admin API follows it. */
    async function sql(text: string): Promise<void> {
      await planes.group.database.query(text)
      await write('POST', '/consumers', { username: `barrier-${++barriers}` })
    }

    const setKey = (id: string, key: string) =>
      `update gateway_plugins set config = config || '{"key": "${key}"}' where id = '${id}'`
    const withoutEvents = (statement: string) =>
      `alter table gateway_plugins disable trigger user; ${statement}; alter table gateway_plugins enable trigger user`

    const owners = {
      services: { name: 'own', url: 'http://127.0.0.1:1' },
      routes: { name: 'own', paths: ['/own'] },
      consumers: { username: 'own' },
      consumer_groups: { name: 'own' },
    }
    for (const [kind, owner] of Object.entries(owners))
      it(`pass each write of a configuration for one of the ${kind}, and the deletion of its owner, to the handler`, async () => {
        await write('POST', `/${kind}`, owner)
        const id = await add(`/${kind}/own`, 'a')
        try {
          await expectKeys('a')
          await write('PATCH', `/plugins/${id}`, { config: { key: 'b' } })
          await expectKeys('b')
          await write('PATCH', `/plugins/${id}`, { enabled: false })
          await expectKeys()
          await write('PATCH', `/plugins/${id}`, { enabled: true })
          await expectKeys('b')
          await sql(setKey(id, 'c'))
          await expectKeys('c')
          await write('DELETE', `/plugins/${id}`)
          await expectKeys()
          await add(`/${kind}/own`, 'd')
          await expectKeys('d')
        } finally {
          await write('DELETE', `/${kind}/own`)
        }
        await expectKeys()
      })

    describe('and a configuration for a consumer', () => {
      let id: string
      let consumer: string
      beforeEach(async () => {
        consumer = (await write('POST', '/consumers', { username: 'ann' })).body.id
        id = await add('/consumers/ann', 'a')
      })
      afterEach(async () => {
        await write('DELETE', `/plugins/${id}`)
        await write('DELETE', '/consumers/ann')
      })

      it('pass that configuration to the handler on a data plane that starts from its local copy', async () => {
        const [, dataPlane] = proxies as [NodeProcess, NodeProcess]
        await dataPlane.logged(/local copy is complete/)
        for (const node of [control, dataPlane]) await stop(node)
        await dataPlane.launch()
        await expectKeys('a').finally(() => control.launch())
        await dataPlane.logged(/the start from the local copy is completed/)
      })

      it('notify the handler when that configuration becomes global, and when it changes back', async () => {
        await write('PATCH', `/plugins/${id}`, { consumer: null, config: { key: 'b' } })
        await expectKeys('b')
        await write('PATCH', `/plugins/${id}`, { consumer: { id: consumer }, config: { key: 'c' } })
        await expectKeys('c')
      })

      it('notify the handler of an applied file with 1,200 more configurations, and of its undo', async () => {
        const keys = Array.from({ length: 1200 }, (_, index) => `k${index}`)
        const consumers = keys.map((key) => ({ username: key, plugins: [{ name: 'keys', config: { key } }] }))
        const text = JSON.stringify({ _format_version: '3.0', consumers })
        const { headers } = await write('POST', '/config/apply', { files: [{ name: 'kong.json', text }] })
        const position = Number(headers.get('x-troop-position'))
        const undo = () => write('POST', '/config/undo', { position, allow_opening: true })
        await expectKeys('a', ...keys).finally(undo)
        await expectKeys('a')
      })

      it('pass the current rows to the handler after a reset of the event log', async () => {
        const reset = "select append_event('log', 'reset', null, null, 1)"
        await sql(`${withoutEvents(setKey(id, 'b'))}; ${reset}`)
        await expectKeys('b')
      })

      it('pass that configuration to a handler that a reload has added', async () => {
        const [node] = proxies as [NodeProcess]
        await writeLuaPlugin(planes.dir, 'keys', 'function Plugin:access() end')
        await stop(node)
        await node.launch()
        await writeLuaPlugin(planes.dir, 'keys', keyList)
        for (const proxy of proxies) await reload(proxy)
        await expectKeys('a')
      })

      it('notify the handler of a change that had no event, after a cache purge', async () => {
        const [node] = proxies as [NodeProcess]
        await planes.group.database.query(withoutEvents(setKey(id, 'b')))
        expect((await node.askGateway('DELETE', '/cache')).status).to.equal(204)
        await eventually(async () => expect((await node.call('/probe')).text).to.equal('b probe'))
      })

      it('report the plugin in the status while configure fails', async () => {
        const [node] = proxies as [NodeProcess]
        const closedRows = async () => (await node.askGateway('GET', '/health')).body.closed_rows
        await write('PATCH', `/plugins/${id}`, { config: { key: 'invalid' } })
        expect((await node.call('/probe')).status).to.equal(503)
        await eventually(async () => expect(await closedRows()).to.equal(1))
        await write('PATCH', `/plugins/${id}`, { config: { key: 'b' } })
        await expectKeys('b')
        await eventually(async () => expect(await closedRows()).to.equal(undefined))
      })
    })
  })
})
