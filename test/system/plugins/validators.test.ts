// Both validators on a node with a proxy and on a data plane. Under `npm test`, the nodes run the bundle.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { Exposition } from '../../support/node/exposition.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { validatorConfigs } from '../../support/plugins/validator-configs.ts'
import { eventually } from '../../support/wait.ts'

const secret = 'hushhush'
const numbers = { type: 'array', items: { type: 'integer' }, description: secret }
const configs = validatorConfigs(numbers)
const asJson = configs['oas-validation'].api_spec as string
const asYaml = stringify(JSON.parse(asJson))

const oas = (api_spec: string, more: JsonObject = {}) => ({
  name: 'oas-validation',
  config: { api_spec, ...more },
})

/** By the name of the route. */
const plugins = {
  json: oas(asJson),
  yaml: oas(asYaml),
  schema: { name: 'request-validator', config: configs['request-validator'] },
  notifying: oas(asJson, { notify_only_request_validation_failure: true }),
}

describe('request validation on real nodes @slow', () => {
  const resources = new AsyncDisposableStack()
  let planes: Planes
  let hub: NodeProcess
  let edge: NodeProcess
  let line: CommandLine

  before(async () => {
    planes = resources.adopt(await Planes.make(), (made) => made.remove())
    line = resources.adopt(await CommandLine.on(planes.group.database), (made) => made.remove())
    hub = await planes.startControlPlane({
      proxy_listen: '127.0.0.1:0',
      admin_api_tokens: ['writer'],
      admin_api_read_tokens: ['reader'],
    })
    edge = await planes.startDataPlane([hub], { 'proxy.validation_budget': 2_000_000 })
    const applied = await apply(plugins)
    expect(applied.code, applied.stderr).to.equal(0)
  })
  after(() => resources.disposeAsync())

  function fileOf(byRoute: Readonly<Record<string, JsonObject>>): string {
    const routes = Object.entries(byRoute).map(([name, plugin]) => ({
      name,
      paths: [`/${name}`],
      plugins: [{ ...plugin, instance_name: name }],
    }))
    const services = [{ name: 'shop', url: planes.group.upstream.url, routes }]
    return stringify({ _format_version: '3.0', services })
  }

  async function apply(byRoute: Readonly<Record<string, JsonObject>>) {
    const path = join(line.dir, 'kong.yml')
    await writeFile(path, fileOf(byRoute))
    return line.runWith('writer', ['config', 'apply', path, '--yes', '--admin', hub.gatewayAdmin])
  }

  function ask(request: string, body?: JsonObject, token = 'writer') {
    const [method = '', path = ''] = request.split(' ')
    return hub.askGateway(method, path, body, { authorization: `Bearer ${token}` })
  }

  const headers = { 'content-type': 'application/json' }
  const post = (node: NodeProcess, path: string, body: string) =>
    node.call(path, { method: 'POST', headers, body })

  it('enforces a JSON document, a YAML document and a schema, also on a data plane', async () => {
    for (const node of [hub, edge])
      for (const path of ['/json', '/yaml', '/schema']) {
        expect((await post(node, path, '["1"]')).status, path).to.equal(400)
        expect((await post(node, path, '[ 1.0 ]')).body.body, path).to.equal('[ 1.0 ]')
      }
  })

  it('counts each invalid request once, also if it is forwarded, but not for explain', async () => {
    const readCounts = async () => {
      const { text } = await hub.ask('GET', '/metrics', undefined, { authorization: 'Bearer writer' })
      const samples = new Exposition(text).samples('troop_invalid_requests_total')
      return new Map(samples.map(({ labels, value }) => [`${labels.route} ${labels.part}`, value]))
    }
    const before = await readCounts()
    const explained = await ask('POST /explain', {
      method: 'POST',
      url: `${hub.proxy}/json`,
      headers,
      body: '{}',
    })
    const statuses = [explained.body.status]
    for (const path of ['/json', '/schema', '/notifying', '/yaml/a/b'])
      statuses.push((await post(hub, path, '{}')).status)
    await post(hub, '/json', '[]')
    expect(statuses).to.deep.equal([400, 400, 400, 200, 400])
    const added = [...(await readCounts())].map(([key, count]) => `${key} ${count - (before.get(key) ?? 0)}`)
    expect(added.filter((text) => !text.endsWith(' 0'))).to.have.members([
      'json body 1',
      'schema body 1',
      'notifying body 1',
      'yaml operation 1',
    ])
  })

  it('accepts more values on a node with a larger proxy.validation_budget', async () => {
    const body = JSON.stringify(Array(250_000).fill(0))
    const [rejected, accepted] = [await post(hub, '/json', body), await post(edge, '/json', body)]
    expect([rejected.status, accepted.status]).to.deep.equal([413, 200])
    expect(rejected.text).to.include('proxy.validation_budget')
  })

  it('warns about unchecked parts of a document, and rejects one that does not compile', async () => {
    const write = (api_spec: string) => ask('PATCH /plugins/notifying', { config: { api_spec } })
    const broken = await write(asJson.replaceAll('{"type":"integer"}', '{"$ref":"#/absent"}'))
    expect(broken.status).to.equal(400)
    expect(broken.body.fields.config.api_spec).to.include('/schema/items')
    const partial = await write(asJson)
    expect(partial.status).to.equal(200)
    expect(partial.headers.get('x-troop-warning')).to.include('not checked: */* body of GET /')
  })

  it("warns if the document's paths begin with the service's path, in a write and in a file", async () => {
    const api_spec = JSON.stringify({ openapi: '3.1.0', paths: { '/api/books': { get: {} } } })
    const hint = 'set include_service_path'
    const url = `${planes.group.upstream.url}/api`
    await ask('POST /services', { name: 'books', url })
    await ask('POST /services/books/routes', { name: 'books', paths: ['/shop'] })
    for (const owner of ['/services/books', '/routes/books', ''])
      for (const include_service_path of [false, true]) {
        const { body, headers } = await ask(`POST ${owner}/plugins`, oas(api_spec, { include_service_path }))
        expect(String(headers.get('x-troop-warning')).includes(hint), owner).to.equal(!include_service_path)
        expect((await edge.call('/shop/books')).status, owner).to.equal(include_service_path ? 200 : 400)
        await ask(`DELETE /plugins/${body.id}`)
      }
    for (const path of ['/routes/books', '/services/books']) await ask(`DELETE ${path}`)

    const path = join(line.dir, 'books.yml')
    for (const [suffix, isWarned] of [
      ['', true],
      ['/', true],
      ['s', false],
    ] as const) {
      const routes = [{ paths: ['/shop'], plugins: [oas(api_spec)] }]
      const services = [
        { name: 'books', url: url + suffix, routes: routes.map((one) => ({ name: 'books', ...one })) },
      ]
      await writeFile(path, stringify({ _format_version: '3.0', services }))
      for (const command of [
        ['validate', path],
        ['diff', path, '--admin', hub.gatewayAdmin],
      ]) {
        const { stdout, stderr } = await line.runWith('writer', ['config', ...command])
        expect((stdout + stderr).includes(hint), stdout + stderr).to.equal(isWarned)
      }
    }
  })

  it('masks documents and schemas for a read-only token', async () => {
    for (const path of ['/plugins/json', '/plugins/yaml', '/plugins/schema']) {
      expect((await ask(`GET ${path}`)).text).to.include(secret)
      const { status, text } = await ask(`GET ${path}`, undefined, 'reader')
      expect([status, text.includes(secret)], path).to.deep.equal([200, false])
    }
  })

  it('needs --allow-guard-changes for a new document in a shadow run, and does not print it', async () => {
    const text = fileOf({ ...plugins, json: oas(asJson.replaceAll('integer', 'number')) })
    const plan = await ask('POST /config/plan', { files: [{ name: 'kong.yml', text }], shadow_ms: 1000 })
    expect(plan.body.shadow.reasons[0].hint, plan.text).to.include('--allow-guard-changes')
    expect(plan.text).to.not.include(secret)
  })

  it('returns 503 for a document that was broken with SQL, and reports it until it is fixed', async () => {
    const store = (text: string) =>
      planes.group.database.query(
        `update gateway_plugins set config = jsonb_set(config, '{api_spec}', to_jsonb($1::text))
         where instance_name = 'json'`,
        [text],
      )
    const expectState = (status: number, problems: number) =>
      eventually(async () => {
        for (const node of [hub, edge]) expect((await post(node, '/json', '[]')).status).to.equal(status)
        expect((await ask('GET /cluster/problems')).body.data).to.have.length(problems)
      })
    const readStatus = async () => (await line.run(['status', '-c', hub.configPath])).stdout
    const { id } = (await ask('GET /plugins/json')).body
    await store('{"swagger": "2.0"}')
    await expectState(503, 1)
    expect(await readStatus())
      .to.include(id)
      .and.include('Swagger')
    await store(asJson)
    await expectState(200, 0)
    expect(await readStatus()).to.not.include(id)
  })
})
