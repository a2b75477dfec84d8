// Templates and `custom_fields_by_lua` that need the runtime, and the warnings about Lua in configurations.
import { json } from 'node:stream/consumers'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { formatLine } from '../../../../src/testing/captured-lines.ts'
import { type Bench, startBench } from '../../../../src/testing/testing.ts'
import { luaTemplates } from '../../../support/plugins/lua-fields.ts'

describe('Lua in the fields of plugins', () => {
  let bench: Bench
  before(async () => {
    bench = await startBench({ routes: true, print: () => {} })
  })
  after(() => bench.stop())
  afterEach(async () => {
    for (const { id } of (await bench.admin('GET', '/plugins')).body.data)
      await bench.admin('DELETE', `/plugins/${id}`)
  })

  const send = () => bench.fetch('/a?n=4', { headers: { 'X-User': 'joe' } })
  const withTemplate = (template: string) => ({ add: { headers: [`x-made:${template}`] } })

  async function render(template: string): Promise<string> {
    await bench.configure('request-transformer', withTemplate(template))
    return ((await (await send()).json()) as { headers: Record<string, string> }).headers['x-made'] as string
  }

  async function warningOf(name: string, config: JsonObject): Promise<string | null> {
    const { status, headers } = await bench.admin('POST', '/plugins', { name, config })
    expect(status).to.equal(201)
    return headers.get('x-troop-warning')
  }

  for (const [template, text] of luaTemplates)
    it(`renders ${template} as ${text}`, async () => expect(await render(template)).to.equal(text))

  it('gives a template the values that a snippet has shared', async () => {
    await bench.configure('pre-function', { access: ['kong.ctx.shared.team = "red"'] })
    expect(await render('$(shared.team)')).to.equal('red')
  })

  it("gives a template the capture groups of the route's path", async () => {
    await bench.admin('PATCH', '/routes/bench', { paths: ['~/(?<first>a)', '/'] })
    expect(await render('$(uri_captures.first:rep(2) .. uri_captures[1])')).to.equal('aaa')
  })

  it('keeps kong.ctx.shared apart for each request after an assignment to it', async () => {
    const access = [
      'kong.ctx.shared = kong.ctx.shared or {} kong.ctx.shared.n = (kong.ctx.shared.n or 0) + 1',
    ]
    await bench.configure('pre-function', { access })
    expect([await render('$(shared.n)'), await render('$(shared.n)')]).to.deep.equal(['1', '1'])
  })

  it('does not let the result of a template escape the path', async () => {
    await bench.configure('request-transformer', { replace: { uri: '/v2/$(("."):rep(2))' } })
    expect((await send()).status).to.equal(400)
  })

  it('responds with 500 for a template that fails', async () => {
    await bench.configure('request-transformer', withTemplate('$(headers.none + 1)'))
    expect((await send()).status).to.equal(500)
  })

  it('warns of a misspelt name in a template', async () => {
    expect(await warningOf('request-transformer', withTemplate('$(header.a)'))).to.include(
      'Troop does not support header',
    )
  })

  it('warns of the missing names in a snippet, with their lines', async () => {
    const access = [
      'local a = kong.request.get_path()\nreturn kong.db.routes, require "ffi", ngx.var.geo_city',
    ]
    expect(await warningOf('pre-function', { access })).to.match(
      /config.access\[0\]: line 2: Troop does not support kong.db.*line 2: Troop does not support the module ffi.*ngx.var.geo_city/,
    )
  })

  it('logs custom fields, and removes the member whose Lua fails', async () => {
    const { promise: logged, resolve } = Promise.withResolvers<JsonObject>()
    bench.upstream.answer = async (request, response) => {
      if (request.url === '/log') resolve((await json(request)) as JsonObject)
      response.end()
    }
    await bench.configure('http-log', {
      http_endpoint: `${bench.upstream.url}/log`,
      custom_fields_by_lua: {
        mine: 'local user = kong.request.get_header("x-user") return { user:upper(), kong.response.get_status() / 2 }',
        client_ip: 'return ngx.ctx.none.masked',
      },
    })
    await send()
    expect(await logged)
      .to.deep.include({ mine: ['JOE', 100] })
      .and.not.have.property('client_ip')
    expect(bench.lines.map(formatLine).join()).to.include('client_ip: custom_fields_by_lua:1:')
  })
})
