// `troop config from-apis` on a running node: once the Kong 0.8 APIs are deleted, the converted routes give
// the same responses.
import { mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { CommandLine, type Ran } from '../../support/cli/command-line.ts'
import { basic, oldHash } from '../../support/model/passwords.ts'
import { sitesCertificate, sitesCertificateKey } from '../../support/network/certificate.ts'
import { UdpSink } from '../../support/network/udp-sink.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { credentialKinds } from '../../support/plugins/credentials.ts'
import { ask, connectTls } from '../../support/proxy/raw-http.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { root } from '../../support/sources.ts'
import { until } from '../../support/wait.ts'

interface Case {
  readonly config?: JsonObject
  readonly request?: RequestInit
  /** What the plugin does, besides the status. */
  readonly effect?: (answer: TestResponse) => unknown
}

const upstreamHeader = (name: string) => (answer: TestResponse) => answer.body?.headers?.[name]
const header = (name: string) => (answer: TestResponse) => answer.headers.get(name)

const isOfApi = ({ headers }: TestResponse) => !headers.has('x-kong-request-id')

describe('Kong 0.8 APIs that become services and routes', () => {
  let group: NodeGroup
  let node: NodeProcess
  let line: CommandLine
  let datagrams: UdpSink
  let stream: Server
  let dir: string

  before(async () => {
    group = await NodeGroup.make()
    node = await group.start()
    line = await CommandLine.on(group.database)
    datagrams = await new UdpSink().start()
    dir = await mkdtemp(join(tmpdir(), 'troop-records-'))
  })
  after(async () => {
    stream?.close()
    await datagrams?.stop()
    await line?.remove()
    await group?.remove()
    await rm(dir, { recursive: true, force: true })
  })

  const add = async (path: string, row: JsonObject): Promise<JsonObject> => {
    const { status, text, body } = await node.ask('POST', path, row)
    expect(status, text).to.equal(201)
    return body
  }
  const addApi = (name: string, row: JsonObject = {}) =>
    add('/apis', { name, request_path: `/${name}`, upstream_url: `${group.upstream.url}/base`, ...row })
  const run = (...words: string[]): Promise<Ran> =>
    line.run(['config', ...words, '--admin', node.gatewayAdmin])

  /**
   * Plugins besides those that authenticate. Receivers report whether a record has come since the request.
   */
  async function casesOf(): Promise<Readonly<Record<string, Case>>> {
    const file = join(dir, 'records')
    await writeFile(file, '')
    let received = ''
    stream = createServer((socket) => socket.on('data', (chunk) => (received += chunk))).listen(
      0,
      '127.0.0.1',
    )
    const isReceived = async () => {
      await until(() => received.includes('\n'))
      received = ''
      return true
    }
    const isSent = (plugin: string) => async () => {
      await until(() => datagrams.all.splice(0).some((text) => text.includes(plugin)))
      return true
    }
    const isWritten = async () => {
      await until(async () => (await readFile(file)).length > 0)
      await truncate(file)
      return true
    }
    const isPosted = async () => {
      await until(() => group.upstream.seen.splice(0).some(({ url }) => url === '/records'))
      return true
    }
    await until(() => stream.listening)
    const receiver = { host: '127.0.0.1', port: datagrams.port }
    return {
      'ip-restriction': { config: { blacklist: ['127.0.0.0/8'] } },
      'bot-detection': { request: { headers: { 'user-agent': 'Googlebot/2.1' } } },
      cors: { config: { origin: 'https://a.test' }, effect: header('access-control-allow-origin') },
      'correlation-id': {
        config: { header_name: 'x-id', generator: 'uuid' },
        effect: (answer) => upstreamHeader('x-id')(answer)?.length,
      },
      'rate-limiting': { config: { hour: 9 }, effect: header('x-ratelimit-limit-hour') },
      'response-ratelimiting': {
        config: { limits: { video: { hour: 9 } } },
        effect: header('x-ratelimit-limit-video-hour'),
      },
      'request-size-limiting': {
        config: { allowed_payload_size: 0.001 },
        request: { method: 'POST', body: 'x'.repeat(1100) },
      },
      'request-transformer': {
        config: { add: { headers: ['x-price:$(5)'] } },
        effect: upstreamHeader('x-price'),
      },
      'response-transformer': { config: { add: { headers: ['x-added:1'] } }, effect: header('x-added') },
      'ldap-auth': {
        config: { ldap_host: '127.0.0.1', ldap_port: 1, base_dn: 'dc=test', attribute: 'uid' },
        request: { headers: { authorization: basic('bob', 'x').replace('Basic', 'ldap') } },
      },
      'file-log': { config: { path: file }, effect: isWritten },
      'http-log': { config: { http_endpoint: `${group.upstream.url}/records` }, effect: isPosted },
      'tcp-log': {
        config: { host: '127.0.0.1', port: (stream.address() as AddressInfo).port },
        effect: isReceived,
      },
      'udp-log': { config: receiver, effect: isSent('udp-log') },
      syslog: {},
      loggly: { config: { ...receiver, key: 'token' }, effect: isSent('loggly') },
      statsd: { config: receiver, effect: isSent('statsd') },
      datadog: { config: { ...receiver, tags: ['env:test'] }, effect: isSent('datadog') },
      galileo: { config: { service_token: 'x' } },
    }
  }

  it('serve with the plugins and credentials that they had', async () => {
    const requests: [plugin: string, Case][] = Object.entries(await casesOf())
    for (const [plugin, { config = {} }] of requests) {
      await addApi(plugin)
      await add(`/apis/${plugin}/plugins`, { name: plugin, config })
    }
    const bob = await add('/consumers', { username: 'bob' })
    for (const kind of credentialKinds.filter(({ isForRoutes }) => !isForRoutes)) {
      const { plugin, after, config, needs, collection } = kind
      const api = await addApi(plugin)
      await add(`/apis/${plugin}/plugins`, { name: plugin, config: config?.('first') ?? {} })
      if (after) await add(`/apis/${plugin}/plugins`, { name: after })
      const needed = needs?.('bob')
      const owner = needed && (await add(`/consumers/bob/${needed.path}`, needed.attributes))
      const row = { [kind.name]: 'first', ...(kind.secret && { [kind.secret]: 'secret' }) }
      if (!collection) await add(`/consumers/bob/${kind.path ?? plugin}`, row)
      else {
        const references = { [collection.owner]: owner?.id ?? null, api_id: api.id ?? null }
        await add(collection.path, { ...row, ...collection.attributes, ...references })
      }
      const headers = kind.show({ name: 'first', secret: 'secret', by: 'bob' })
      requests.push([plugin, { request: { headers }, effect: upstreamHeader('x-consumer-id') }])
    }
    await group.database.query(
      `insert into basicauth_credentials (consumer_id, username, password) values ($1, 'old', $2)`,
      [bob.id, oldHash('sesame', String(bob.id))],
    )
    requests.push(['basic-auth', { request: { headers: { authorization: basic('old', 'sesame') } } }])

    const askAll = async (ofApi: boolean) => {
      const answers: unknown[][] = []
      for (const [plugin, { request, effect }] of requests) {
        const answer = await node.call(`/${plugin}/x?y=1`, request)
        expect(isOfApi(answer), plugin).to.equal(ofApi)
        answers.push([plugin, answer.status, answer.body?.url, await effect?.(answer)])
      }
      return answers
    }
    const before = await askAll(true)
    const applied = await run('from-apis', '--apply')
    expect(applied.code, applied.stdout + applied.stderr).to.equal(0)
    expect((await run('from-apis', '--apply')).stdout).to.match(/^Nothing to change\. /)
    expect(await askAll(true), 'beside the routes').to.deep.equal(before)
    for (const name of new Set(requests.map(([name]) => name)))
      expect((await node.ask('DELETE', `/apis/${name}`)).status).to.equal(204)
    expect(await askAll(false), 'without the APIs').to.deep.equal(before)
  })

  it('lose no request when they are deleted', async () => {
    await addApi('busy')
    expect((await run('from-apis', '--apply')).code).to.equal(0)
    const traffic = new Traffic(node, ['/busy', '/busy/x'])
    const served = async (more: number) => {
      const before = group.upstream.requests
      await until(() => group.upstream.requests > before + more)
    }
    await served(20)
    await node.ask('DELETE', '/apis/busy')
    await served(20)
    for (const counts of (await traffic.stop()).values()) expect(Object.keys(counts)).to.deep.equal(['200'])
    expect(isOfApi(await node.call('/busy'))).to.equal(false)
  })

  it('keep their certificate, and reject plain HTTP requests', async () => {
    await addApi('secure', { request_host: 'shop.example' })
    const config = { cert: sitesCertificate, key: sitesCertificateKey, only_https: true }
    await add('/apis/secure/plugins', { name: 'ssl', config })
    const served = async () => {
      const socket = await connectTls(node.tlsPort, { servername: 'shop.example', rejectUnauthorized: false })
      const { subject } = socket.getPeerCertificate()
      socket.destroy()
      const plain = await ask(Number(new URL(node.proxy).port), '/', { headers: ['Host', 'shop.example'] })
      return [subject.CN, plain.status, (await node.call('/secure')).status]
    }
    const before = await served()
    expect(before).to.deep.equal(['shop.example', 426, 426])
    expect((await run('from-apis', '--apply')).code).to.equal(0)
    await node.ask('DELETE', '/apis/secure')
    expect(await served()).to.deep.equal(before)
  })
})

describe('a file of converted APIs', () => {
  let group: NodeGroup
  let node: NodeProcess
  let line: CommandLine

  before(async () => {
    group = await NodeGroup.make()
    node = await group.start({ custom_plugins: [join(root, 'test/support/plugins/api-badges.ts')] })
    line = await CommandLine.on(group.database)
    const rows: [path: string, row: JsonObject][] = [
      ['/apis', { name: 'open', request_path: '/open', upstream_url: 'http://open.test/v1?a=1' }],
      [
        '/apis',
        { name: 'shop', request_host: '*.shop.test', request_path: '/', upstream_url: 'http://shop.test' },
      ],
      ['/apis', { name: 'staff', request_path: '/staff', upstream_url: 'http://staff.test' }],
      ['/apis/staff/plugins', { name: 'badges' }],
      ['/plugins', { name: 'rate-limiting', config: { minute: 5 } }],
      ['/apis/open/plugins', { name: 'rate-limiting', config: { minute: 9, policy: 'local' } }],
      ['/apis/open/plugins', { name: 'runscope', config: { access_token: 'x', bucket_key: 'y' } }],
      ['/consumers', { username: 'bob' }],
      ['/consumers/bob/key-auth', { key: 'bobs-key' }],
    ]
    for (const [path, row] of rows) {
      const { status, text } = await node.ask('POST', path, row)
      expect(status, text).to.equal(201)
    }
  })
  after(async () => {
    await line?.remove()
    await group?.remove()
  })

  it('contains everything that has an equivalent, and the command reports the rest', async () => {
    const run = (...words: string[]) => line.run(['config', ...words, '--admin', node.gatewayAdmin])
    const { stdout, stderr } = await run('from-apis')
    const { body: bob } = await node.ask('GET', '/consumers/bob')
    expect(stdout.replace(bob.id, '<id of bob>')).to.equal(`_format_version: "3.0"
_transform: false
services:
  - name: open
    url: http://open.test/v1/
    routes:
      - name: open
        paths:
          - ~/open(?:/|$)
        regex_priority: 1
        strip_path: false
    plugins:
      - name: rate-limiting
        config:
          minute: 9
          fault_tolerant: false
  - name: shop
    url: http://shop.test
    routes:
      - name: shop
        hosts:
          - "*.shop.test"
        paths:
          - ~/
        regex_priority: 11
        strip_path: false
      - name: shop-path
        paths:
          - /
        strip_path: false
    plugins:
      - name: rate-limiting
        config:
          minute: 5
          policy: cluster
          fault_tolerant: false
consumers:
  - id: <id of bob>
    username: bob
    keyauth_credentials:
      - key: bobs-key
`)
    expect(stderr).to.equal(`! api open, upstream_url: its query string is dropped
  Add it with request-transformer: config.add.querystring.
! api staff, plugin badges: remains an API: name: this plugin stores data for the consumers of APIs, so it only works with APIs
  The API keeps serving requests. Fix this, then run the command again.
! apis, request_host: routes ignore X-Host-Override, and Host is case-sensitive
  Clients must send the name in Host, in lowercase.
! plugin rate-limiting: now configured on each service, because a global plugin would also apply to other routes
  Add it to any services that you create later.
! plugin runscope: skipped because its service has shut down
  Use http-log to send records elsewhere.
`)
    const path = join(line.dir, 'kong.yml')
    expect(await run('from-apis', '-o', path)).to.deep.equal({ code: 0, stdout: '', stderr })
    expect((await run('apply', path)).stdout).to.match(/to create\.\nOn 1 of 1 nodes/)
    expect((await run('from-apis', '--apply')).stdout).to.match(/^Nothing to change\. /)
    await node.ask('PATCH', '/apis/staff', { upstream_url: 'http://other.test' })
    await node.ask('PATCH', '/apis/shop', { upstream_url: 'http://other.test' })
    const refused = await run('from-apis', '--apply')
    expect(refused).to.include({
      code: 1,
      stdout: '~ service shop  host shop.test -> other.test\n\n1 to update, 8 unchanged.\n',
    })
    expect(refused.stderr).to.include('Nothing was changed: 1 update requires confirmation')
    expect((await run('from-apis', '--apply', '--yes')).stdout).to.match(/On 1 of 1 nodes/)
  })
})
