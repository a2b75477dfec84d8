// A token from a vault file reaches the service, can be rotated, and appears nowhere else.
import { mkdir, mkdtempDisposable, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Seen } from '../../../src/testing/upstream.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { eventually, until } from '../../support/wait.ts'

const variables = { EMPTY: '', LINES: 'hush\r\nEvil: 1', KEY_ID: 'key-0001', KEY: 'key-0001.hush' }

describe("a service's token from a vault @slow", () => {
  const resources = new AsyncDisposableStack()
  let dir: string
  let group: NodeGroup
  let node: NodeProcess

  before(async () => {
    dir = resources.use(await mkdtempDisposable(join(tmpdir(), 'troop-tokens-'))).path
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    for (const index of [0, 1, 2]) {
      await mkdir(join(dir, `vault-${index}`))
      await put(index, 'token', 'hush-1\n')
      await put(index, 'odd', 'hush $(headers.host) {vault://fs/token} a&b=ü/+!')
      const settings = { vault_fs_prefix: join(dir, `vault-${index}`), log_level: 'debug' }
      await group.start(settings, { env: { ...variables, POD_NAME: `pod-${index}` } })
    }
    node = group.nodes[0] as NodeProcess
    await node.askGateway('POST', '/services', { name: 'shop', url: group.upstream.url })
  })
  afterEach(() => {
    group.upstream.answer = undefined
  })
  after(() => resources.disposeAsync())

  async function put(index: number, name: string, text: string): Promise<void> {
    await writeFile(join(dir, 'next'), text)
    await rename(join(dir, 'next'), join(dir, `vault-${index}`, name))
  }

  /** Adds the route `/<name>` with these plugins, and returns their warnings. */
  async function addRoute(name: string, plugins: Readonly<Record<string, JsonObject>>): Promise<string> {
    await node.askGateway('POST', '/services/shop/routes', { name, paths: [`/${name}`] })
    const warnings = []
    for (const [plugin, config] of Object.entries(plugins)) {
      const answer = await node.askGateway('POST', `/routes/${name}/plugins`, { name: plugin, config })
      expect(answer.status, answer.text).to.equal(201)
      warnings.push(answer.headers.get('x-troop-warning') ?? '')
    }
    return warnings.join('')
  }

  const bearer = { add: { headers: ['Authorization:Bearer {vault://fs/token}'] } }
  const seenAt = async (path: string, init?: RequestInit): Promise<Seen> => (await node.call(path, init)).body

  it('is inserted as it is, and never for a reference that a client sends', async () => {
    const headers = ['X-Odd:$(headers.x_in)|{vault://fs/odd}|{vault://fs/token}', 'X-Copy:$(query_params.in)']
    const add = { headers, querystring: ['key:{vault://fs/odd}', 'copy:$(headers.x_in)'] }
    expect(await addRoute('literal', { 'request-transformer': { add } })).to.equal('')
    const reference = '{vault://fs/token}'
    const odd = await readFile(join(dir, 'vault-0/odd'), 'utf8')
    const seen = await seenAt(`/literal?in=${reference}`, { headers: { 'X-In': reference } })
    expect(Buffer.from(seen.headers['x-odd'] ?? '', 'latin1').toString()).to.equal(
      `${reference}|${odd}|hush-1`,
    )
    expect(seen.headers).to.include({ 'x-in': reference, 'x-copy': reference })
    const query = Object.fromEntries(new URL(seen.url, 'http://shop').searchParams)
    expect(query).to.deep.equal({ in: reference, copy: reference, key: odd })
  })

  it('gives 503 and calls no service while its value is missing or is not a valid header value', async () => {
    const before = group.upstream.requests
    for (const [name, path] of Object.entries({ late: 'fs/late', empty: 'env/empty', lines: 'env/lines' })) {
      await addRoute(name, { 'request-transformer': { append: { headers: [`X-Key:a {vault://${path}}`] } } })
      expect((await node.call(`/${name}`)).status, name).to.equal(503)
    }
    expect(group.upstream.requests).to.equal(before)
    const problems = async () => (await node.askGateway('GET', '/cluster/problems')).text
    await eventually(async () => expect(await problems()).to.include('{vault://fs/late} has no valid value'))

    await put(0, 'late', 'hush-late')
    await eventually(async () => expect((await seenAt('/late')).headers?.['x-key']).to.equal('a hush-late'))
    await put(0, 'late', 'hush\nEvil: 1')
    await eventually(async () => expect(await problems()).to.include('request-transformer plugin rejects'))
    expect((await seenAt('/late')).headers['x-key']).to.equal('a hush-late')
    await rm(join(dir, 'vault-0/late'))
    await eventually(async () => expect((await node.call('/late')).status).to.equal(503))
    expect((await problems()) + node.output).to.not.include('hush')
  })

  it('is resolved in the plugin of a consumer', async () => {
    await addRoute('own', { 'key-auth': {} })
    await node.askGateway('POST', '/consumers', { username: 'ann' })
    await node.askGateway('POST', '/consumers/ann/key-auth', { key: 'of-ann' })
    await node.askGateway('POST', '/consumers/ann/plugins', { name: 'request-transformer', config: bearer })
    expect((await seenAt('/own?apikey=of-ann')).headers.authorization).to.equal('Bearer hush-1')
  })

  it('reaches the service from Lua too, but no log record or explanation', async () => {
    const path = join(dir, 'records.log')
    const logger = { path, custom_fields_by_lua: { pod: 'return kong.vault.get("{vault://env/pod-name}")' } }
    const get = 'kong.vault.get("{vault://fs/odd}")'
    const send = 'kong.service.request.set_header("X-Key", key) kong.service.request.set_query({ key = key })'
    const senders = {
      edited: {
        'request-transformer': {
          add: { headers: ['X-Key:{vault://fs/odd}'], querystring: ['key:{vault://fs/odd}'] },
        },
      },
      read: { 'pre-function': { access: [`local key = ${get} ${send}`] } },
      kept: { 'pre-function': { access: [`local key = ${get} return function() ${send} end`] } },
    }
    group.upstream.answer = ({ url = '', headers }, response) =>
      response.writeHead(302, { Location: url }).end(`${url} ${headers['x-key']}`)
    const reports = []
    for (const [name, plugins] of Object.entries(senders)) {
      expect(await addRoute(name, { ...plugins, 'file-log': logger })).to.equal('')
      // More requests than workers, so that some use a function that is already set up.
      for (let i = 0; i < 4; i++)
        expect((await node.call(`/${name}`, { redirect: 'manual' })).text).to.match(/key=hush.* hush /)
      const question = { url: `http://shop.test/${name}`, show_secrets: true }
      reports.push((await node.askGateway('POST', '/explain', question)).text)
    }
    const records = async () => (await readFile(path, 'utf8')).trim().split('\n')
    await eventually(async () => expect(await records()).to.have.length(12))
    for (const line of await records()) {
      const { upstream_uri, request, pod } = JSON.parse(line)
      expect([upstream_uri, request.headers['x-key'], pod]).to.deep.equal([
        '/?key=REDACTED',
        'REDACTED',
        'pod-0',
      ])
    }
    expect(reports[0]).to.include('?key=REDACTED')
    expect([...(await records()), ...reports, node.output].join()).to.not.include('hush')
  })

  it('is redacted in the message of a Lua error', async () => {
    const access = ['kong.service.request.set_method(kong.vault.get("{vault://fs/token}"))']
    await addRoute('failing', { 'pre-function': { access } })
    expect((await node.call('/failing')).status).to.equal(500)
    await node.logged(/invalid method/)
    expect(node.output).to.include('invalid method: REDACTED').and.not.include('hush')
  })

  it('is redacted completely if an earlier plugin has read a part of it', async () => {
    const path = join(dir, 'parts.log')
    await writeFile(path, '')
    await addRoute('parts', {
      'pre-function': { access: ['kong.vault.get("{vault://env/key-id}")'] },
      'request-transformer': { add: { headers: ['X-Key:{vault://env/key}'] } },
      'file-log': { path },
    })
    expect((await seenAt('/parts')).headers['x-key']).to.equal('key-0001.hush')
    await eventually(async () => expect(await readFile(path, 'utf8')).to.include('"x-key":"REDACTED"'))
  })

  it('is rotated on three nodes under traffic, with no failed request', async () => {
    const snippet =
      'kong.service.request.set_header("Authorization", "Bearer " .. kong.vault.get("{vault://fs/token}"))'
    await addRoute('header', { 'request-transformer': bearer })
    await addRoute('snippet', { 'pre-function': { access: [snippet] } })
    const accepted = new Set(['Bearer hush-1'])
    group.upstream.answer = ({ headers: { authorization = '' } }, response) =>
      response.writeHead(accepted.has(authorization) ? 200 : 401).end(authorization)
    const clients = group.nodes.flatMap((one) =>
      ['/header', '/snippet'].map((path) => ({ call: () => one.call(path), token: '', streak: 0 })),
    )
    const failures: string[] = []
    let isRunning = true
    const traffic = clients.map(async (client) => {
      while (isRunning) {
        const { status, text } = await client.call().catch((error) => ({ status: 0, text: String(error) }))
        if (status !== 200) failures.push(`${status} ${text}`)
        client.streak = text === client.token ? client.streak + 1 : 0
        client.token = text
      }
    })
    const allSend = (token: string) =>
      until(() => clients.every((client) => client.token === token && client.streak >= 20))
    try {
      for (const round of [2, 3]) {
        await allSend(`Bearer hush-${round - 1}`)
        accepted.add(`Bearer hush-${round}`)
        for (const index of [0, 1, 2]) {
          // Tools either rename a new file, or truncate the old one and write to it.
          if (round === 2) await put(index, 'token', 'hush-2\n')
          else await writeFile(join(dir, `vault-${index}/token`), 'hush-3\n')
        }
        await allSend(`Bearer hush-${round}`)
        accepted.delete(`Bearer hush-${round - 1}`)
        for (const client of clients) client.streak = 0
      }
      await allSend('Bearer hush-3')
    } finally {
      isRunning = false
      await Promise.all(traffic)
    }
    expect(failures).to.deep.equal([])
    expect(group.nodes.map(({ output }) => output).join()).to.not.include('hush')
  })
})
