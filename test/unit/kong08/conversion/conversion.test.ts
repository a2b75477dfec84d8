import { expect } from 'chai'
import { parse } from 'yaml'
import { readGateway } from '../../../../src/admin/declarative/declarative.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { convertApis } from '../../../../src/kong08/conversion/conversion.ts'
import { kong08Plugins } from '../../../../src/kong08/plugins/plugins.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { exportRows } from '../../../support/admin/exports.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'

const model = new GatewayModel({
  clock: systemClock,
  random: systemRandom,
  plugins: pluginTypes(kong08Plugins),
})
const timeouts = { connect_timeout: 60_000, write_timeout: 60_000, read_timeout: 5000 }

const idOf = (number: number) => `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`

/**
 * Rows by table, as 0.8 stores them. Returns the file without its header, and the notes as
 * `entity, field: message`.
 */
async function convert(tables: Readonly<Record<string, readonly JsonObject[]>>) {
  const plugins = kong08Plugins
  const store = {
    async scan(entities, take) {
      for (const entity of entities) take(entity, (tables[entity.name] ?? []) as Row[])
      return { value: 0, stamp: { position: 1, digest: '' } }
    },
  } satisfies Parameters<typeof convertApis>[0]['store']
  const { rows, notes } = await convertApis({ store, model, plugins, timeouts })
  const text = await exportRows(rows, { entities: model.entities, keepsConsumers: true })
  const { errors } = await readGateway([{ name: 'f', bytes: Buffer.from(text) }], { model, environment: {} })
  expect(errors.map(String)).to.deep.equal([])
  const { _format_version: _, _transform: __, ...file } = parse(text)
  return {
    file,
    notes: notes.map(
      ({ entity, field, message }) => `${[entity, field].filter(Boolean).join(', ')}: ${message}`,
    ),
  }
}

const api = (number: number, row: JsonObject): JsonObject => {
  const fields = {
    name: `api-${number}`,
    request_host: null,
    request_path: null,
    upstream_url: 'http://u.test',
  }
  return { id: idOf(number), created_at: number, ...fields, ...row }
}
const plugin = (name: string, config: JsonObject, row: JsonObject = {}): JsonObject => {
  return { id: idOf(100 + name.length), name, config, enabled: true, api_id: null, consumer_id: null, ...row }
}

describe('the conversion of Kong 0.8 APIs', () => {
  it('reports existing consumers, services and global plugins that would conflict with the new rows', async () => {
    const service = { protocol: 'http', host: 'u.test', port: 80, path: null }
    const { notes } = await convert({
      apis: [api(1, { request_path: '/' }), api(2, { request_path: '/' })],
      consumers: [1, 2].map((n) => ({ id: idOf(n), username: `user-${n}` })),
      gateway_consumers: [1, 2].map((n) => ({ id: idOf(n * 9 - 8), username: `user-${n}` })),
      gateway_services: [
        { ...service, name: 'api-1' },
        { ...service, name: 'api-2', port: 81 },
      ],
      gateway_plugins: [
        { name: 'key-auth', enabled: true },
        { name: 'cors', enabled: false },
        { name: 'acl', enabled: true, service: idOf(7) },
      ],
    })
    expect(notes.map((note) => note.split(':')[0])).to.deep.equal([
      'api api-2',
      'consumer user-2',
      'plugin key-auth',
    ])
  })

  it('keeps a string that looks like a placeholder', async () => {
    const username = ['a\\$', '{{ env "A" }}\nb'].join('')
    const { file } = await convert({ consumers: [{ id: idOf(1), username }] })
    expect(file.consumers).to.deep.equal([{ id: idOf(1), username }])
  })

  it('converts any upstream URL that an API can have', async () => {
    const urls = ['http://[::1]:81/a%20b', 'https://user:x@u.test:443', 'grpcs://g.test:50051', 'nothing']
    const apis = urls.map((upstream_url, n) => api(n, { upstream_url, request_host: `A${n}.test` }))
    const { file, notes } = await convert({ apis })
    const common = { read_timeout: 5000 }
    const routes = (n: number, row: JsonObject) => [{ name: `api-${n}`, hosts: [`a${n}.test`], ...row }]
    expect(file).to.deep.equal({
      services: [
        {
          ...common,
          name: 'api-0',
          host: '::1',
          port: 81,
          path: '/a%20b/',
          routes: routes(0, { strip_path: false }),
        },
        { ...common, name: 'api-1', url: 'https://u.test', routes: routes(1, { strip_path: false }) },
        {
          ...common,
          name: 'api-2',
          protocol: 'grpcs',
          host: 'g.test',
          port: 50_051,
          routes: routes(2, { protocols: ['grpc', 'grpcs'] }),
        },
      ],
    })
    expect(notes).to.include('api api-3, upstream_url: remains an API: it is not a URL')
  })

  it('keeps per-consumer plugins and disabled plugins', async () => {
    const [consumer_id, api_id] = [idOf(50), idOf(1)]
    const { file, notes } = await convert({
      apis: [api(1, { request_host: 'a.test' })],
      consumers: [{ id: consumer_id, username: null, custom_id: 'c' }],
      plugins: [
        plugin('rate-limiting', { minute: 5, hour: null, async: true }, { consumer_id }),
        plugin('request-transformer', { add: null }, { api_id, consumer_id }),
        plugin('key-auth', { key_names: ['k'], hide_credentials: false }, { enabled: false }),
        plugin('key-auth', { key_names: ['l'] }, { consumer_id }),
      ],
      basicauth_credentials: [{ id: idOf(60), consumer_id, username: 'u', password: null }],
    })
    const limit = { minute: 5, policy: 'cluster', fault_tolerant: false, sync_rate: 1 }
    expect([file.consumers, file.plugins, file.services[0].plugins]).to.deep.equal([
      [{ id: consumer_id, custom_id: 'c', plugins: [{ name: 'rate-limiting', config: limit }] }],
      [
        { name: 'key-auth', config: { key_names: ['k'], hide_credentials: false }, enabled: false },
        { name: 'request-transformer', service: 'api-1', consumer: consumer_id },
      ],
      undefined,
    ])
    expect(notes).to.include.members([
      'basicauth credential u: skipped because it has no password and never worked',
      "plugin rate-limiting: a consumer's requests to all services are counted together",
    ])
  })

  it('leaves out credentials whose secret is a vault reference, and reports them', async () => {
    const [consumer_id, reference] = [idOf(1), '{vault://env/a}']
    const { file, notes } = await convert({
      consumers: [{ id: consumer_id, username: 'bob' }],
      keyauth_credentials: [{ id: idOf(2), consumer_id, key: reference }],
      hmacauth_credentials: [{ id: idOf(3), consumer_id, username: 'bobs', secret: reference }],
    })
    expect(file.consumers).to.deep.equal([{ id: consumer_id, username: 'bob' }])
    expect(notes).to.deep.equal([
      'hmacauth credential bobs: skipped because its secret is a vault reference, which never authenticates anyone',
      `keyauth credential ${idOf(2)}: skipped because its key is a vault reference, which never authenticates anyone`,
    ])
  })

  it('gives each service the global API plugins that its own plugins do not replace', async () => {
    const { file } = await convert({
      apis: [api(1, { request_host: 'a.test' }), api(2, { request_host: 'b.test' })],
      plugins: [
        plugin('ssl', { cert: certificate, key: certificateKey }),
        plugin('acl', { whitelist: ['all'] }),
        plugin('acl', { whitelist: [], blacklist: ['own'] }, { api_id: idOf(1) }),
        plugin('acl', { whitelist: ['off'] }, { api_id: idOf(2), enabled: false }),
      ],
    })
    expect(file.services.map(({ plugins }: JsonObject) => plugins)).to.deep.equal([
      [{ name: 'acl', config: { deny: ['own'] } }],
      [{ name: 'acl', config: { allow: ['all'] } }],
    ])
    expect(file.certificates[0].snis).to.deep.equal([{ name: 'a.test' }, { name: 'b.test' }])
  })

  it('does not let more origins send cookies', async () => {
    const pluginsFor = async (config: JsonObject) => {
      const plugins = [plugin('cors', config, { api_id: idOf(1) })]
      return (await convert({ apis: [api(1, { request_host: 'a.test' })], plugins })).file.services[0].plugins
    }
    expect(await pluginsFor({ credentials: true })).to.deep.equal([{ name: 'cors' }])
    expect(await pluginsFor({ credentials: true, origin: 'https://a.test' })).to.deep.equal([
      { name: 'cors', config: { origins: ['https://a.test'], credentials: true } },
    ])
  })
})
