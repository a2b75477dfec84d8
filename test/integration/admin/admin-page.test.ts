// How the Admin UI page is served, and the help texts of its forms. test/clients has the page in a browser.
import { hash } from 'node:crypto'
import { get } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { expect } from 'chai'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../support/admin/gateway-admin.ts'

const browser = { accept: 'text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8' }
const token = { authorization: 'Bearer secret' }

describe('Admin UI page', () => {
  const plugins = pluginTypes([])
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdmin({ store: new MemoryStore(), plugins, tokens: ['secret'] })
  })
  after(() => admin.stop())

  const ask = (path: string, headers: Record<string, string>) =>
    new Promise<{ status: number | undefined; headers: Record<string, unknown>; body: Buffer }>(
      (resolve, reject) => {
        get(admin.origin + path, { headers }, async (response) => {
          resolve({ status: response.statusCode, headers: response.headers, body: await buffer(response) })
        }).on('error', reject)
      },
    )

  it('is served to browsers without a token and under any Host, while its data requires a token', async () => {
    const page = await ask('/', { ...browser, host: 'other.test' })
    expect([page.status, page.headers['content-type']]).to.deep.equal([200, 'text/html; charset=utf-8'])
    for (const path of ['/routes', '/cluster', '/cluster/changes', '/cluster/refusals', '/cluster/traffic'])
      expect((await ask(path, browser)).status, path).to.equal(401)
  })

  it('is not served to clients other than browsers, even if they accept HTML', async () => {
    const java = 'text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2'
    for (const accept of ['*/*', 'application/json', java]) {
      const { headers, body } = await ask('/', { ...token, accept })
      expect(JSON.parse(String(body)).version).to.equal('3.9.3')
      expect(headers.vary).to.include('Accept')
    }
  })

  it('is at most 150 kB compressed, and is not sent again while it is unchanged', async () => {
    const { headers, body } = await ask('/', { ...browser, 'accept-encoding': 'gzip' })
    expect(body.length).to.be.below(150_000)
    expect(gunzipSync(body)).to.deep.equal((await ask('/', browser)).body)
    expect((await ask('/', { ...browser, 'if-none-match': String(headers.etag) })).status).to.equal(304)
  })

  it('imports only the types of reports, so its bundle does not contain zod', async () => {
    expect(String((await ask('/', browser)).body).includes('_zod')).to.equal(false)
  })

  it('has a content security policy that allows only its own script and style', async () => {
    const { headers, body } = await ask('/', browser)
    const policy = String(headers['content-security-policy']).split('; ')
    for (const element of ['script', 'style']) {
      const [, text = ''] = new RegExp(`<${element}>(.*?)</${element}>`, 's').exec(String(body)) ?? []
      expect(policy).to.include(`${element}-src 'sha256-${hash('sha256', text, 'base64')}'`)
    }
    expect(policy).to.include.members(["default-src 'none'", "connect-src 'self'", "frame-ancestors 'none'"])
  })

  it("receives the list of a custom plugin's secret fields", () => {
    const config = { token: { type: 'string', secret: true }, greeting: { type: 'string' } } as const
    const own = pluginTypes([definePlugin({ name: 'own', priority: 1, config, phases: {} })])
    const fields = own.find(({ name }) => name === 'own')?.fields.config?.fields
    expect([fields?.token?.encrypted, fields?.greeting?.encrypted]).to.deep.equal([true, undefined])
  })

  it('gets the help texts for its forms with the schema documents, and OpenAPI has the same texts', async () => {
    const read = async (path: string) => JSON.parse(String((await ask(path, token)).body))
    // biome-ignore lint/suspicious/noExplicitAny: a schema document
    const fieldOf = ({ fields }: any, name: string) => Object.assign({}, ...fields)[name]
    const { description } = fieldOf(await read('/schemas/routes'), 'strip_path')
    expect(description).to.match(/^Removes the matched part of the path/)
    const { schemas } = (await read('/openapi.json')).components
    expect(schemas.routes.properties.strip_path).to.include({ description })
    const config = fieldOf(await read('/schemas/plugins/rate-limiting'), 'config')
    expect(fieldOf(fieldOf(config, 'redis'), 'port').description).to.equal('The port of the Redis server.')
  })
})
