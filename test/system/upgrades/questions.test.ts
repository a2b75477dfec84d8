// The queries between nodes, from the last release to this version and back. The querying node has no proxy,
// so each fact about traffic must come from the node of the other version.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { programOf, troopProgram } from '../../support/node/bundle.ts'
import type { Launch, NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { eventually, until } from '../../support/wait.ts'

const withProxy = { proxy_listen: '127.0.0.1:0' }

for (const direction of ['to', 'from'])
  describe(`cluster queries ${direction} a node of ${lastRelease.version}`, () => {
    const resources = new AsyncDisposableStack()
    let planes: Planes
    let asker: NodeProcess
    let other: NodeProcess
    let otherName: string
    let target: string

    before(async function () {
      const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) =>
        made.remove(),
      )
      planes = resources.adopt(await Planes.make(), (made) => made.remove())
      const launches: Launch[] = [{}, { checkout: release.dir }]
      if (direction === 'from') launches.reverse()
      asker = await planes.startControlPlane({}, launches[0])
      other = await planes.startControlPlane({ ...withProxy, admin_api_insecure: true }, launches[1])
      otherName = (await other.askGateway('GET', '/cluster')).body.node
      target = new URL(planes.group.upstream.url).host
      const healthchecks = { passive: { unhealthy: { http_failures: 5 } } }
      await write('POST', '/upstreams', { name: 'pool', healthchecks })
      await write('POST', '/upstreams/pool/targets', { target })
      await write('POST', '/services', { name: 'shop', url: 'http://pool' })
      await write('POST', '/services/shop/routes', { name: 'shop', paths: ['/shop'] })
      expect((await other.call('/shop')).status).to.equal(200)
    })
    after(() => resources.disposeAsync())

    async function write(method: string, path: string, body?: JsonObject) {
      const answer = await asker.askGateway(method, path, body)
      expect(answer.headers.get('x-troop-applied'), `${path}: ${answer.text}`).to.equal('2/2')
      return answer.body
    }

    async function read(path: string) {
      const { status, text, body } = await asker.askGateway('GET', path)
      expect([status, body.unanswered ?? []], `${path}: ${text}`).to.deep.equal([200, []])
      return body
    }

    it('report the rejections', async () => {
      const [{ requests, rejections }] = (await read('/cluster/traffic/routes')).data
      expect([requests, rejections]).to.deep.equal([1, { count: 0, requests: 1 }])
      expect(await read('/cluster/traffic/jumps')).to.deep.equal({ data: [], omitted: 0, unanswered: [] })
      await read('/cluster/refusals?claimed=true')
    })

    it('report changes, traffic, targets and problems', async () => {
      const [route, upstream] = [await read('/routes/shop'), await read('/upstreams/pool')]
      await eventually(async () => {
        expect((await read('/cluster/changes')).data[0].nodes).to.include.keys(otherName)
        expect((await read('/cluster/traffic')).recent).to.include({ requests: 1 })
        expect((await read('/cluster/traffic/routes')).data[0]).to.include({ id: route.id, requests: 1 })
        const { data } = await read('/cluster/traffic/responses')
        expect(data.find(({ node }: JsonObject) => node === otherName).all).to.include({ requests: 1 })
        expect((await read(`/cluster/targets?upstream=${upstream.id}`)).data[0]).to.include({ target })
        expect((await read('/cluster/problems')).unanswered).to.deep.equal([])
      })
    })

    it('show a rejected request, live and afterwards', async () => {
      const tail = await EventClient.open(`${asker.gatewayAdmin}/cluster/requests`)
      resources.defer(() => tail.cut())
      await until(() => tail.events.some(({ name }) => name === 'ready'))
      await other.call('/nowhere')
      await until(() => tail.events.some(({ data }) => data.uri === '/nowhere' && data.node === otherName))
      expect((await read('/cluster/refusals')).data[0]).to.include({ path: '/nowhere', node: otherName })
    })

    it('end an open request', async () => {
      const { upstream } = planes.group
      const arrived = Promise.withResolvers<void>()
      upstream.answer = () => arrived.resolve()
      const open = other.call('/shop').catch(() => undefined)
      await arrived.promise
      upstream.answer = undefined
      expect(await write('POST', '/end-requests', { route: 'shop' })).to.include({ requests: 1 })
      expect((await open)?.status).to.not.equal(200)
    })

    it('list the keys of the keyring', async () => {
      const { nodes, unanswered } = await read('/keyring')
      expect(nodes).to.include(otherName)
      expect(unanswered).to.deep.equal([])
    })

    it('compare the access settings', async () => {
      const { checkout } = asker.how
      const args = [checkout ? programOf(checkout) : troopProgram, 'status', '-c', asker.configPath]
      // The comparison leaves out a node that a busy machine holds up for a second.
      await eventually(async () => {
        const { stdout } = await promisify(execFile)(process.execPath, args)
        expect(stdout).to.include('admin_api_insecure differs')
      })
    })

    it('explain a request', async () => {
      const { body } = await asker.askGateway('POST', '/explain', { url: 'http://localhost/shop' })
      expect(body).to.include({ outcome: 'served', target })
    })

    it('reach a plugin', async () => {
      const { id } = await write('POST', '/plugins', { name: 'proxy-cache', config: { strategy: 'memory' } })
      const cacheStatus = async () => (await other.call('/shop')).headers.get('x-cache-status')
      await until(async () => (await cacheStatus()) === 'Hit')
      await write('DELETE', '/proxy-cache')
      expect(await cacheStatus()).to.equal('Miss')
      await write('DELETE', `/plugins/${id}`)
    })

    it('change its log level', async () => {
      const { status, headers } = await asker.askGateway('PUT', '/debug/cluster/log-level/debug')
      expect([status, headers.get('x-troop-applied')]).to.deep.equal([200, '2/2'])
      const { body } = await other.askGateway('GET', '/debug/node/log-level')
      expect(body).to.deep.equal({ message: 'log level: debug' })
    })

    it("override a target's health, report it, and pass the override to a node that starts", async () => {
      await write('PUT', `/upstreams/pool/targets/${target}/unhealthy`)
      expect((await other.call('/shop')).status).to.equal(503)
      expect((await read('/upstreams/pool/health')).data[0]).to.include({ health: 'UNHEALTHY' })
      expect((await read('/cluster/upstreams')).data[0].unhealthy).to.deep.equal([target])
      asker.signal('SIGQUIT')
      await asker.ended()
      await asker.configure(withProxy)
      await asker.launch()
      expect((await asker.call('/shop')).status).to.equal(503)
    })
  })
