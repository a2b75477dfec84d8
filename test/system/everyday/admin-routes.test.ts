// Admin routes that no other test of `npm test` covers (test/runner/everyday.test.ts lists the missing ones).
import { X509Certificate } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { certificate, sitesCertificate, sitesCertificateKey } from '../../support/network/certificate.ts'
import { asWriter, type SharedCluster, sharedCluster } from '../../support/node/shared-cluster.ts'
import { eventually, until } from '../../support/wait.ts'

describe('Admin routes of a cluster', () => {
  let cluster: SharedCluster

  before(async () => {
    cluster = await sharedCluster()
  })

  const add = async (path: string, body: JsonObject) => (await cluster.write('POST', path, body)).body
  const ask = (method: string, path: string) => cluster.two.askGateway(method, path, undefined, asWriter)

  async function read(path: string) {
    const { status, text, body } = await ask('GET', path)
    expect(status, `${path}: ${text}`).to.equal(200)
    return body
  }

  /** Expects that each path returns the entity, or a list with it. */
  async function expectAt({ id }: { id: string }, ...paths: string[]): Promise<void> {
    for (const path of paths) {
      const body = await read(path)
      expect(
        (body.data ?? [body]).map(({ id }: JsonObject) => id),
        path,
      ).to.include(id)
    }
  }

  it('link from a certificate to its names, services and upstreams, and back', async () => {
    const stored = await add('/certificates', { cert: sitesCertificate, key: sitesCertificateKey })
    const { id } = stored
    const sni = await add(`/certificates/${id}/snis`, { name: 'shop.example' })
    await expectAt(sni, '/snis', `/certificates/${id}/snis/shop.example`)
    const service = await add('/services', {
      name: 'mutual',
      url: 'https://127.0.0.1',
      client_certificate: { id },
    })
    await expectAt(service, `/certificates/${id}/services`, `/certificates/${id}/services/mutual`)
    const upstream = await add('/upstreams', { name: 'mutual', client_certificate: { id } })
    await expectAt(upstream, `/certificates/${id}/upstreams`, `/certificates/${id}/upstreams/mutual`)
    await expectAt(stored, '/services/mutual/client_certificate', '/upstreams/mutual/client_certificate')
  })

  it('link from a plugin to its route, service and consumer, and back', async () => {
    const route = (await cluster.addRoute('owned')).body
    const consumer = await add('/consumers', { username: 'owner' })
    const owners = { route: { id: route.id }, service: route.service, consumer: { id: consumer.id } }
    const plugin = await add('/plugins', { name: 'request-termination', ...owners })
    await expectAt(plugin, `/routes/owned/plugins/${plugin.id}`, `/services/owned/plugins/${plugin.id}`)
    await expectAt(route, `/plugins/${plugin.id}/route`)
    await expectAt(route.service, `/plugins/${plugin.id}/service`)
    await expectAt(consumer, `/plugins/${plugin.id}/consumer`)
  })

  it('link from a consumer group to its members and plugins, and back', async () => {
    const group = await add('/consumer_groups', { name: 'gold' })
    const consumer = await add('/consumers', { username: 'member' })
    const plugin = await add('/consumer_groups/gold/plugins', { name: 'request-termination' })
    const membership = await add('/consumers/member/consumer_group_consumers', {
      consumer_group: { name: 'gold' },
    })
    const { id } = membership
    await expectAt(
      membership,
      '/consumer_group_consumers',
      `/consumer_group_consumers/${id}`,
      `/consumers/member/consumer_group_consumers/${id}`,
      '/consumer_groups/gold/consumer_group_consumers',
      `/consumer_groups/gold/consumer_group_consumers/${id}`,
    )
    await expectAt(plugin, `/consumer_groups/gold/plugins/${plugin.id}`)
    await expectAt(consumer, '/consumer_groups/gold/consumers', `/consumer_group_consumers/${id}/consumer`)
    await expectAt(
      group,
      '/consumers/member/consumer_groups',
      `/consumer_group_consumers/${id}/consumer_group`,
      `/plugins/${plugin.id}/consumer_group`,
    )
    expect(await read('/consumer_groups/gold/consumers/member')).to.deep.equal({ consumer })
    expect(await read('/consumers/member/consumer_groups/gold')).to.deep.equal({ consumer_group: group })
    await cluster.write('DELETE', '/consumer_groups/gold')
    expect((await read('/consumer_group_consumers')).data).to.deep.equal([])
  })

  it('store vaults, keys and key sets', async () => {
    await expectAt(await add('/vaults', { name: 'env', prefix: 'own' }), '/vaults', '/vaults/own')
    const set = await add('/key-sets', { name: 'ring' })
    const publicKey = new X509Certificate(certificate).publicKey.export({ type: 'spki', format: 'pem' })
    const key = await add('/key-sets/ring/keys', {
      name: 'first',
      kid: '1',
      pem: { public_key: String(publicKey) },
    })
    await expectAt(key, '/keys/first', '/key-sets/ring/keys/first')
    await expectAt(set, '/key-sets', '/key-sets/ring', '/keys/first/set')
  })

  it("set a target's health by its host name or any spelling of its address, which stream metrics also show", async () => {
    await add('/upstreams', { name: 'named', healthchecks: { passive: { unhealthy: { http_failures: 5 } } } })
    for (const [target, address] of [
      ['localhost:81', 'localhost:81'],
      ['127.0.0.1:81', 'localhost:81'],
      ['[::1]:8000', '[::1]'],
    ] as const) {
      const path = `/upstreams/named/targets/${(await add('/upstreams/named/targets', { target })).id}`
      const health = async () => (await read('/upstreams/named/health')).data[0].health
      await until(async () => (await health()) === 'HEALTHY')
      await cluster.write('PUT', `${path}/${address}/unhealthy`)
      expect(await health(), address).to.equal('UNHEALTHY')
      await cluster.write('PUT', `${path}/other.test:82/healthy`)
      expect(await health(), 'another port').to.equal('UNHEALTHY')
      const { text } = await cluster.two.askGateway('GET', '/metrics', undefined, asWriter)
      const lines = text.matchAll(/upstream="named".*state="unhealthy",subsystem="(\w+)"/g)
      expect([...new Set(lines.map(([, subsystem]) => subsystem))]).to.deep.equal(['http', 'stream'])
      await cluster.write('DELETE', path)
    }
    await cluster.write('DELETE', '/upstreams/named')
  })

  it('mark a target and its address as unhealthy and healthy on every node', async () => {
    const target = new URL(cluster.upstream.url).host
    const healthchecks = { passive: { unhealthy: { http_failures: 5 } } }
    const { id } = await add('/upstreams', { name: 'pool', healthchecks })
    const stored = await add('/upstreams/pool/targets', { target })
    await expectAt(stored, '/upstreams/pool/targets/all', `/upstreams/pool/targets/${target}`)
    await cluster.addRoute('pooled', 'http://pool')
    for (const [path, status] of [
      [`/upstreams/pool/targets/${target}/unhealthy`, 503],
      [`/upstreams/pool/targets/${target}/healthy`, 200],
      [`/upstreams/pool/targets/${target}/${target}/unhealthy`, 503],
      [`/upstreams/pool/targets/${target}/${target}/healthy`, 200],
    ] as const) {
      await cluster.write('PUT', path)
      expect((await cluster.two.call('/pooled')).status, path).to.equal(status)
    }
    expect((await read('/upstreams/pool/health')).data[0]).to.include({ target, health: 'HEALTHY' })
    expect((await read(`/cluster/targets?upstream=${id}`)).data[0]).to.deep.include({
      target,
      unhealthy_on: [],
    })
    expect((await read('/cluster/upstreams')).data.find((one: JsonObject) => one.id === id)).to.include({
      targets: 1,
    })
  })

  it('report the traffic of a route, and no problem with it', async () => {
    const { id } = (await cluster.addRoute('busy')).body
    await cluster.one.call('/busy')
    const figures = async () =>
      (await read('/cluster/traffic/routes')).data.find((one: JsonObject) => one.id === id)
    await until(async () => (await figures()) !== undefined)
    expect(await figures()).to.include({ requests: 1, errors: 0 })
    const { data } = await read('/cluster/traffic/responses')
    expect(
      data.flatMap(({ routes }: { routes: Record<string, JsonObject> }) => routes[id]?.requests ?? []),
    ).to.deep.equal([1])
    expect(JSON.stringify((await read('/cluster/problems')).data)).to.not.include(id)
  })

  it('report a jump in the rejections of a route, with the change that preceded it', async () => {
    const { id } = (await cluster.addRoute('locked-out')).body
    const send = () => Promise.all(Array.from({ length: 12 }, () => cluster.one.call('/locked-out')))
    await send()
    const { headers } = await cluster.write('POST', '/routes/locked-out/plugins', { name: 'key-auth' })
    const disabled = (await cluster.write('POST', '/plugins', { name: 'key-auth', enabled: false })).body
    await send()
    await eventually(async () => {
      const { data } = await read('/cluster/traffic/jumps')
      const { plugin, change } = data.find(({ route }: { route: JsonObject }) => route.id === id) ?? {}
      expect([plugin, `${change?.position}`]).to.deep.equal(['key-auth', headers.get('x-troop-position')])
    })
    for (const path of ['/routes/locked-out', `/plugins/${disabled.id}`]) await cluster.write('DELETE', path)
  })

  it('list data planes only on a control plane', async () => {
    for (const path of ['/clustering/data-planes', '/clustering/status']) {
      const { status, body } = await ask('GET', path)
      expect([status, body.message], path).to.deep.equal([
        400,
        'this endpoint is only available when Kong is configured to run as Control Plane for the cluster',
      ])
    }
  })

  it('show and purge the responses that proxy-cache keeps', async () => {
    await cluster.addRoute('cached')
    const { id } = await add('/routes/cached/plugins', {
      name: 'proxy-cache',
      config: { strategy: 'memory' },
    })
    const key = (await cluster.two.call('/cached')).headers.get('x-cache-key')
    const path = `/proxy-cache/${id}/caches/${key}`
    await eventually(async () => expect((await ask('GET', path)).status).to.equal(200))
    await cluster.write('DELETE', '/proxy-cache')
    expect((await ask('GET', path)).status).to.equal(404)
  })

  it('report that acme is not configured', async () => {
    for (const path of ['/acme/certificates', '/acme/certificates/shop.example'])
      expect((await ask('GET', path)).body).to.include({ message: 'The acme plugin is not configured' })
  })

  it('show the timers of a node', async () => {
    expect((await read('/timers')).worker).to.deep.equal({ id: 0, count: 1 })
  })

  it('change the log level, and restore it', async () => {
    for (const path of [
      '/debug/node/log-level/debug',
      '/debug/cluster/log-level/debug',
      '/debug/cluster/control-planes-nodes/log-level/debug',
    ]) {
      expect((await ask('PUT', path)).body).to.deep.equal({ message: 'log level changed' })
      expect(await read('/debug/node/log-level')).to.deep.equal({ message: 'log level: debug' })
      await ask('PUT', `${path}?timeout=0`)
      expect(await read('/debug/node/log-level')).to.deep.equal({ message: 'log level: info' })
    }
  })

  it('describe an API of Kong 0.8 as a service', async () => {
    const api = { name: 'former', request_path: '/former', upstream_url: cluster.upstream.url }
    await cluster.one.ask('POST', '/apis', api, asWriter)
    expect((await read('/config/from-apis')).config).to.include('name: former')
  })

  it('explain a request that matches no route', async () => {
    expect(await add('/explain', { url: 'http://localhost/nowhere' })).to.include({ outcome: 'unmatched' })
  })

  it("find the credentials of Kong 0.8's consumers by their id", async () => {
    const send = (method: string, path: string, body?: JsonObject) =>
      cluster.one.ask(method, path, body, asWriter)
    await send('POST', '/consumers', { username: 'signer' })
    const jwt = (await send('POST', '/consumers/signer/jwt', { key: 'issuer' })).body
    const hmac = (await send('POST', '/consumers/signer/hmac-auth', { username: 'signer' })).body
    expect((await send('GET', `/consumers/signer/jwt/${jwt.id}`)).body).to.include({ key: 'issuer' })
    expect((await send('GET', `/consumers/signer/hmac-auth/${hmac.id}`)).body).to.include({
      username: 'signer',
    })
  })
})
