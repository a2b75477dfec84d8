// The plugin canary on three real nodes, and its undo by `config apply --watch`.

import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import https from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import type { Rise } from '../../../src/admin/history/regression-check.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { eventually, until } from '../../support/wait.ts'

describe('canary on three nodes @slow', () => {
  let group: NodeGroup
  let line: CommandLine
  const servers = { original: new Upstream(), canary: new Upstream() }
  let failing: readonly string[] = []
  const node = (i = 0) => group.nodes[i % 3] as NodeProcess
  const canaryPort = () => Number(new URL(servers.canary.url).port)
  const consumers = Array.from({ length: 1000 }, (_, i) => ({
    id: `00000000-0000-4000-8000-${String(i).padStart(12, '0')}`,
    username: `user${i}`,
    keyauth_credentials: [{ key: `key${i}` }],
    acls: i === 0 ? [{ group: 'beta' }] : [],
  }))

  before(async () => {
    group = await NodeGroup.make()
    line = await CommandLine.on(group.database)
    for (const [name, server] of Object.entries(servers)) {
      await server.start()
      server.answer = ({ headers, url }, response) =>
        response
          .writeHead(failing.includes(name) ? 500 : 200, {
            'Content-Type': 'text/plain',
            'X-Url': `${headers.host}${url}`,
          })
          .end(name)
    }
    await group.start()
    await Promise.all([group.start(), group.start()])
    await eventually(async () =>
      expect((await node().askGateway('GET', '/cluster/traffic/responses')).body.data.length).equal(3),
    )
    await apply('consumers', { consumers })
  })
  afterEach(() => {
    failing = []
  })
  after(async () => {
    await line.remove()
    await Promise.all([group.remove(), servers.original.stop(), servers.canary.stop()])
  })

  const canary = (config: JsonObject) => ({
    name: 'canary',
    config: { upstream_port: canaryPort(), ...config },
  })
  const fileOf = (name: string, plugins: JsonObject[], service: JsonObject = {}) => ({
    services: [
      { name, url: servers.original.url, routes: [{ name, paths: [`/${name}`] }], plugins, ...service },
    ],
  })
  const textOf = (file: JsonObject) => JSON.stringify({ _format_version: '3.0', ...file })
  async function apply(name: string, file: JsonObject) {
    const { status, text, body } = await node().askGateway('POST', '/config/apply', {
      files: [{ name, text: textOf(file) }],
      tags: [name],
      list_routes: true,
    })
    expect(status, text).equal(200)
    return body
  }
  /** Writes the rows of `fileOf` one by one, which is quicker than an apply. Returns the route's id. */
  async function route(name: string, ...plugins: JsonObject[]): Promise<string> {
    const put = async (path: string, row: JsonObject) => {
      const { status, text, body } = await node().askGateway('PUT', `/services/${name}${path}`, {
        ...row,
        tags: [name],
      })
      expect(status, text).equal(200)
      return body.id
    }
    await put('', { url: servers.original.url })
    for (const plugin of plugins) await put(`/plugins/${name}-${plugin.name}`, plugin)
    return put(`/routes/${name}`, { paths: [`/${name}`] })
  }
  const variantAt = async (name: string, headers = {}, i = 0) =>
    (await node(i).call(`/${name}`, { headers })).text
  /**
   * Sends a request for each of the first callers, and returns the numbers of the callers that got the
   * canary.
   */
  async function canaryCallers(name: string, count: number, shift = 0): Promise<number[]> {
    const variants: string[] = []
    while (variants.length < count) {
      const callers = Array.from({ length: 20 }, (_, i) => variants.length + i)
      variants.push(
        ...(await Promise.all(callers.map((i) => variantAt(name, { apikey: `key${i}` }, i + shift)))),
      )
    }
    return variants.flatMap((variant, i) => (variant === 'canary' ? [i] : []))
  }
  const byKey = { hash: 'header', hash_header: 'apikey' }

  it("selects the canary's callers by their ACL groups", async () => {
    await route('groups', { name: 'key-auth' }, canary({ hash: 'allow', groups: ['beta'] }))
    expect(await canaryCallers('groups', 20)).deep.equal([0])
    await route('groups', { name: 'key-auth' }, canary({ hash: 'deny', groups: ['beta'] }))
    expect(await canaryCallers('groups', 20))
      .length(19)
      .and.not.include(0)
  })

  it('also matches consumer groups against its list of groups', async () => {
    await node().askGateway('POST', '/consumer_groups', { name: 'gold' })
    await node().askGateway('POST', '/consumer_groups/gold/consumers', { consumer: 'user3' })
    await route('plans', { name: 'key-auth' }, canary({ hash: 'allow', groups: ['beta', 'gold'] }))
    expect(await canaryCallers('plans', 20)).deep.equal([0, 3])
  })

  it('distinguishes callers without a consumer by their credentials', async () => {
    const access = ['kong.client.authenticate(nil, { id = kong.request.get_header("apikey") })']
    await route('users', { name: 'pre-function', config: { access } }, canary({ percentage: 50 }))
    const half = await canaryCallers('users', 40)
    expect(half).length.within(10, 30)
    expect(await canaryCallers('users', 40, 1)).deep.equal(half)
  })

  const checked = (name: string, { url }: Upstream) => ({
    name,
    targets: [{ target: new URL(url).host }],
    healthchecks: { passive: { unhealthy: { http_failures: 1 } } },
  })

  it("applies its port to the service's targets, and leaves their health alone", async () => {
    const plugin = canary({ percentage: 100, canary_by_header_name: 'wish' })
    await apply('beside', {
      ...fileOf('beside', [plugin], { url: 'http://pool' }),
      upstreams: [checked('pool', servers.original)],
    })
    failing = ['canary']
    expect(await canaryCallers('beside', 20)).length(20)
    expect(await variantAt('beside', { wish: 'never' })).equal('original')
    const { data } = (await node().askGateway('GET', '/cluster/upstreams')).body
    expect(data.find(({ name }: JsonObject) => name === 'pool')).deep.include({ failing: [], unhealthy: [] })
  })

  it('increases its share over time, and warns of a start time that is long past', async () => {
    const duration = 1_000_000
    await route('timed', canary({ ...byKey, duration }))
    expect(await canaryCallers('timed', 20)).length(0)
    await route('timed', canary({ ...byKey, duration: 0.001 }))
    await eventually(async () => expect(await variantAt('timed')).equal('canary'))
    await route('timed', canary({ ...byKey, duration, start: Date.now() / 1000 - duration / 2 }))
    expect(await canaryCallers('timed', 100)).length.within(35, 65)
    const { warnings } = await apply('timed', fileOf('timed', [canary({ ...byKey, start: 1 })]))
    expect(warnings[0].message).include('the canary receives all requests')
    expect(await canaryCallers('timed', 20)).length(20)
  })

  it('keeps the variants apart in proxy-cache, and counts each response for its own variant', async () => {
    const cache = { name: 'proxy-cache', config: { strategy: 'memory' } }
    const id = await route('cached', cache, canary({ percentage: 50, canary_by_header_name: 'wish' }))
    for (const i of [0, 0, 1, 1]) {
      expect(await variantAt('cached', { wish: 'always' }, i)).equal('canary')
      expect(await variantAt('cached', { wish: 'never' }, i)).equal('original')
    }
    const { variants } = (await node(2).askGateway('GET', `/cluster/traffic?route=${id}`)).body
    expect([variants.canary.requests, variants.original.requests]).deep.equal([2, 2])
    const metrics = new Exposition((await node().ask('GET', '/metrics')).text)
    expect(
      metrics.value('troop_canary_responses_total', { route: 'cached', variant: 'canary', status: '200' }),
    ).equal(1)
  })

  it('changes Host and path as troop explain predicts', async () => {
    await route('told', canary({ percentage: 100, upstream_uri: '/v2' }))
    const url = `127.0.0.1:${canaryPort()}/v2?a=1`
    expect((await node().call('/told/x?a=1')).headers.get('x-url')).equal(url)
    const { stdout } = await line.troop(
      'explain',
      `${node().proxy}/told/x?a=1`,
      '--admin',
      node().gatewayAdmin,
    )
    expect(stdout)
      .include(url)
      .and.match(/to the canary: bucket \d+ of 1000 by address/)
  })

  it("sends the canary's name as the TLS server name, and reuses the connection", async () => {
    const server = https.createServer({ cert: certificate, key: certificateKey }, ({ socket }, response) =>
      response.end(`${(socket as TLSSocket).servername} ${socket.remotePort}`),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    try {
      const plugin = canary({
        percentage: 100,
        upstream_host: 'localhost',
        upstream_port: (server.address() as AddressInfo).port,
      })
      await apply(
        'tls',
        fileOf('tls', [plugin], { url: servers.original.url.replace('http', 'https'), tls_verify: false }),
      )
      const seen = new Set<string>()
      for (let i = 0; i < 10; i++) seen.add(await variantAt('tls'))
      expect([...seen][0]).match(/^localhost /)
      expect(seen.size).below(5)
    } finally {
      server.close().closeAllConnections()
    }
  })

  it('skips an upstream without a healthy target, and watches its targets as part of the canary', async () => {
    const file = fileOf('spare', [
      canary({ percentage: 100, upstream_host: 'next', upstream_fallback: true }),
    ])
    await apply('spare', { ...file, upstreams: [{ name: 'next' }] })
    expect(await variantAt('spare')).equal('original')
    const targets = [{ target: `127.0.0.1:${canaryPort()}` }]
    const { routes } = await apply('spare', { ...file, upstreams: [{ name: 'next', targets }] })
    expect(routes[0]).include({ name: 'spare', canary: 'only' })
    expect((await node().call('/spare')).headers.get('x-url')).equal(`127.0.0.1:${canaryPort()}/`)
  })

  it('sends a request to the original service if the canary was removed while it waited for another plugin', async () => {
    await route(
      'late',
      { name: 'forward-auth', config: { uri: group.upstream.url } },
      canary({ percentage: 100 }),
    )
    group.upstream.answer = (_request, response) =>
      void node()
        .askGateway('DELETE', '/plugins/late-canary')
        .then(() => response.end())
    expect(await variantAt('late')).equal('original')
  })

  it('compares the variants only after a change that advances the canary', async () => {
    const markOf = async (percentage: number) =>
      (await apply('marks', fileOf('marks', [canary({ percentage })]))).routes[0].canary
    const marks = [await markOf(5), await markOf(9), await markOf(2)]
    expect(marks).deep.equal(['also', 'only', undefined])
  })

  it('treats a change from test groups to a percentage as advancing the canary, and the reverse as a retreat', async () => {
    await route('steps', canary({ hash: 'allow', groups: ['a'] }))
    const steps: [JsonObject, string?][] = [
      [{ percentage: 2 }, 'only'],
      [{ hash: 'allow', groups: ['a', 'b'] }],
      [{ hash: 'allow', groups: ['a'] }],
      [{ hash: 'deny', groups: ['a'] }, 'only'],
      [{ hash: 'deny', groups: ['a', 'b'] }],
    ]
    for (const [config, mark] of steps) {
      const { routes } = await apply('steps', fileOf('steps', [canary(config)]))
      expect(routes[0].canary, JSON.stringify(config)).equal(mark)
    }
  })

  /**
   * Adds a canary to a route with a history of successful requests. The variants in `broken` fail once it is
   * saved.
   */
  async function watch(name: string, percentage: number, time: string, broken: readonly string[]) {
    await route(name)
    await canaryCallers(name, 100)
    const path = join(line.dir, 'kong.yml')
    await writeFile(path, textOf(fileOf(name, [canary({ hash: 'none', percentage })])))
    let isRunning = true
    const flags = ['--yes', '--tags', name, '--watch', time, '--admin', node().gatewayAdmin]
    const running = line.troop('config', 'apply', path, ...flags).finally(() => {
      isRunning = false
    })
    await until(
      async () =>
        !isRunning || (await node().askGateway('GET', `/services/${name}/plugins`)).body.data.length > 0,
    )
    failing = broken
    while (isRunning) await canaryCallers(name, 20)
    return running
  }

  it('undoes a canary of 2% that returns 500, which then gets no request', async () => {
    const { code, stderr } = await watch('bad', 2, '10m', ['canary'])
    expect(code, stderr).equal(5)
    expect(stderr).match(/the canary of route bad: .* had errors, the original 0 of .*\n.*on 3 of 3 nodes/)
    expect(await canaryCallers('bad', 400)).length(0)
  })

  it('undoes nothing in an outage of both variants', async () => {
    const { code, stderr } = await watch('outage', 20, '2s', ['canary', 'original'])
    expect(code, stderr).equal(0)
    expect(await canaryCallers('outage', 100)).not.length(0)
  })

  it('undoes a canary that hangs or has no healthy target, but tolerates long polls', async () => {
    const hanging = new Upstream()
    await hanging.start()
    hanging.answer = () => {}
    const half = { percentage: 50, canary_by_header_name: 'wish', ...byKey }
    const toHanging = canary({ ...half, upstream_port: Number(new URL(hanging.url).port) })
    const files = [
      fileOf('hung', [toHanging]),
      fileOf('polls', [toHanging], { url: hanging.url }),
      fileOf('out', [canary({ ...half, upstream_host: 'none', upstream_fallback: true })]),
    ]
    const services = files.flatMap((file) => file.services)
    await apply('open', { services: services.map((service) => ({ ...service, plugins: [] })) })
    const path = join(line.dir, 'kong.yml')
    await writeFile(path, textOf({ services, upstreams: [{ name: 'none' }] }))
    let isRunning = true
    const flags = ['--yes', '--json', '--tags', 'open', '--watch', '12s', '--admin', node().gatewayAdmin]
    const running = line.troop('config', 'apply', path, ...flags).finally(() => {
      isRunning = false
    })
    await until(async () => (await node().askGateway('GET', '/upstreams/none')).status === 200)
    const leaving = new AbortController()
    let turn = 0
    // The watch begins after the commit and ignores older requests, so new ones come until it ends.
    await until(async () => {
      const caller = { apikey: `key${turn++}` }
      const leaveOpen = (name: string, headers: Record<string, string>) =>
        fetch(`${node(turn).proxy}/${name}`, { headers, signal: leaving.signal }).catch(() => {})
      void leaveOpen('hung', { wish: 'always' })
      void leaveOpen('polls', caller)
      await variantAt('out', caller)
      await variantAt('hung', { wish: 'never' })
      return !isRunning
    })
    leaving.abort()
    await hanging.stop()
    const { code, stdout } = await running
    const rises: Rise[] = JSON.parse(stdout).watch.rises
    expect(rises.map(({ route, kind }) => `${route?.name} ${kind}`)).members(['hung hangs', 'out diverted'])
    expect(code).equal(5)
  })

  it('gives 1,000 consumers the same variant on all nodes, and moves nobody back to the original when the share grows', async () => {
    await route('sticky', { name: 'key-auth' }, canary({ percentage: 10 }))
    const tenth = await canaryCallers('sticky', 1000)
    expect(tenth.length).within(75, 125)
    for (const shift of [1, 2]) expect(await canaryCallers('sticky', 1000, shift)).deep.equal(tenth)
    await route('sticky', { name: 'key-auth' }, canary({ percentage: 20 }))
    expect(await canaryCallers('sticky', 1000))
      .include.members(tenth)
      .and.have.length.within(165, 235)
  })
})
