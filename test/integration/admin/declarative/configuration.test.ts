// Files applied by the Admin API, on Postgres.

import { expect } from 'chai'
import { OutcomeUnknown } from '../../../../src/datastore/postgres/errors.ts'
import { record, text } from '../../../../src/model/fields.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import { isPassword } from '../../../../src/model/tables/password-hash.ts'
import type { ConfigurationReport } from '../../../../src/reports/configuration-change.ts'
import { MemoryStore } from '../../../../src/testing/memory-store.ts'
import {
  type GatewayAdmin,
  startGatewayAdmin,
  startGatewayAdminOnPostgres,
} from '../../../support/admin/gateway-admin.ts'
import { oldHash } from '../../../support/model/passwords.ts'
import { withShippedEntities } from '../../../support/model/shipped-entities.ts'
import { rootCertificate } from '../../../support/network/certificate.ts'

const plugins = withShippedEntities([
  {
    name: 'greeter',
    fields: {
      config: record({
        greeting: text({ default: 'hello' }),
        token: text({ encrypted: true, referenceable: true }),
      }),
    },
  },
])

const file = `_format_version: "3.0"
services:
- name: orders
  url: https://orders.test/v1
  routes:
  - name: orders-read
    paths: [/orders]
    methods: [GET]
  plugins:
  - name: greeter
    config: { token: s3cret }
consumers:
- username: ann
  keyauth_credentials:
  - key: k-ann
  acls:
  - group: staff
`

describe('configuration files', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdminOnPostgres({
      plugins,
      publish: async () => ({ applied: 2, of: 3, lagging: ['gw-3'] }),
    })
  })
  after(() => admin.stop())

  async function ask(
    method: string,
    path: string,
    body?: string | object,
    // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
  ): Promise<{ status: number; body: any }> {
    const response = await fetch(admin.origin + path, {
      method,
      headers: { 'content-type': typeof body === 'string' ? 'application/yaml' : 'application/json' },
      ...(body !== undefined && { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    })
    return { status: response.status, body: await response.json() }
  }
  const change = async (act: 'plan' | 'apply', text: string, options: object = {}) => {
    const { status, body } = await ask('POST', `/config/${act}`, {
      files: [{ name: 'kong.yml', text }],
      ...options,
    })
    return { status, told: body as ConfigurationReport }
  }
  const labels = ({ changes }: ConfigurationReport) =>
    changes.map(({ action, label }) => `${action} ${label}`)

  it('are applied as planned, and applying them again changes nothing', async () => {
    const { told: planned } = await change('plan', file)
    expect(labels(planned)).to.deep.equal([
      'create service orders',
      'create route orders-read',
      'create consumer ann',
      'create plugin greeter on service orders',
      'create keyauth credential of consumer ann',
      'create acl staff of consumer ann',
    ])
    expect(planned).to.deep.include({ outcome: 'planned', create: 6, errors: [] })
    expect(JSON.stringify(planned)).to.not.match(/s3cret|k-ann/)
    const { told, status } = await change('apply', file)
    expect(status).to.equal(200)
    expect(told).to.deep.include({ outcome: 'saved', applied: 2, nodes: 3, lagging: ['gw-3'], create: 6 })
    expect(told.position).to.equal((planned.position as number) + 6)
    expect((await change('apply', file, { prune: true })).told).to.deep.include({
      outcome: 'unchanged',
      keep: 6,
    })
  })

  it('are exported in a form that can be applied again', async () => {
    const { body } = await ask('GET', '/config')
    expect(body.config).to.equal(`_format_version: "3.0"
_transform: false
services:
  - name: orders
    url: https://orders.test/v1
    routes:
      - name: orders-read
        methods:
          - GET
        paths:
          - /orders
    plugins:
      - name: greeter
        config:
          token: s3cret
consumers:
  - username: ann
    keyauth_credentials:
      - key: k-ann
    acls:
      - group: staff
`)
    expect((await change('plan', body.config, { prune: true })).told).to.deep.include({
      changes: [],
      keep: 6,
    })
    expect((await ask('POST', '/config', body)).status).to.equal(201)
    expect((await ask('POST', '/config', body.config)).body).to.include({ outcome: 'unchanged' })
  })

  it('restore a deleted consumer with its id, and keep the id of an existing consumer', async () => {
    const create = async () => (await ask('POST', '/consumers', { username: 'bob' })).body.id
    const remove = (name = 'bob') => fetch(`${admin.origin}/consumers/${name}`, { method: 'DELETE' })
    const idOf = async (name: string) => (await ask('GET', `/consumers/${name}`)).body.id
    const id = await create()
    const { config } = (await ask('GET', '/config')).body
    expect((await ask('GET', '/config?format=deck')).body.config).to.not.include(id)
    await remove()
    await ask('POST', '/config', config)
    expect(await idOf('bob')).to.equal(id)

    await ask('PATCH', '/consumers/bob', { username: 'robert' })
    const other = await create()
    expect((await change('apply', config)).told).to.deep.include({ errors: [], changes: [] })
    expect([await idOf('bob'), await idOf('robert')]).to.deep.equal([other, id])

    await remove()
    await ask('POST', '/config', config)
    expect(await idOf('bob')).to.equal(id)
    await remove()
  })

  describe('with credentials', () => {
    const consumerId = '4c5d0a3e-1111-4111-8111-111111111111'
    const credentials = (...lines: string[]) =>
      ['_format_version: "3.0"', ...lines, 'consumers:', `- {id: ${consumerId}, username: cid`].join('\n')
    const clear = `${credentials()},
  basicauth_credentials: [{username: cid, password: sesame}],
  hmacauth_credentials: [{username: cid}],
  jwt_secrets: [{key: cid, algorithm: HS512}],
  oauth2_credentials: [{name: app, client_id: cid, client_secret: s1, hash_secret: true}]}`
    const outcome = async (text: string) => {
      const { outcome, create, update, keep, errors } = (await change('apply', text)).told
      return errors.length > 0 ? errors[0] : `${outcome}: ${[create, update, keep].join()}`
    }
    const stored = async () => (await ask('GET', '/basic-auths/cid')).body.password as string

    it('change a credential only if its secret differs', async () => {
      expect(await outcome(clear)).to.equal('saved: 5,0,0')
      expect(await outcome(clear)).to.equal('unchanged: 0,0,5')
      expect(await isPassword('sesame', await stored())).to.equal(true)
      for (const format of ['kong', 'deck'])
        expect(await outcome((await ask('GET', `/config?format=${format}`)).body.config)).to.match(
          /^unchanged/,
        )
      expect(await outcome(clear.replace('sesame', 'poppy').replace('s1', 's2'))).to.equal('saved: 0,2,3')
      expect(await isPassword('poppy', await stored())).to.equal(true)
    })

    it("can contain Kong's password hashes", async () => {
      const digest = oldHash('sesame', consumerId)
      const hashed = (password: string) =>
        `${credentials('_transform: false')}, basicauth_credentials: [{username: cid, password: ${password}}]}`
      expect(await outcome(hashed(digest))).to.equal('saved: 0,1,1')
      expect(await stored()).to.equal(digest)
      expect(await outcome(hashed(digest))).to.equal('unchanged: 0,0,2')
      expect((await ask('GET', '/config')).body.config, 'the id, with which it is made').to.include(
        consumerId,
      )
      expect(await outcome(clear)).to.match(/^saved: 0,1/)
      expect(await stored()).to.equal(digest)
      expect(await outcome(hashed('sesame'))).to.include({
        message: 'must be a hash because _transform is false',
        field: 'password',
      })
    })

    it('keep the tokens that were issued to applications', async () => {
      const credential = { client_id: 'cid' }
      const token = { credential, access_token: 'at', expires_in: 60 }
      expect((await ask('POST', '/oauth2_tokens', token)).status).to.equal(201)
      expect((await change('apply', clear, { prune: true })).told.outcome).to.equal('saved')
      expect((await ask('GET', '/oauth2_tokens/at')).status).to.equal(200)
    })
  })

  it('change fields, and delete nothing unless asked to', async () => {
    const other = file
      .replace('/v1', ':8443/v1')
      .replace(/ {2}plugins:\n.*\n.*\n/, '')
      .replace('[GET]', '[GET, PUT]')
    const { told } = await change('plan', other)
    expect(told.changes.map(({ label, fields }) => [label, fields])).to.deep.equal([
      ['service orders', { port: { old: 443, new: 8443 } }],
      ['route orders-read', { methods: { old: ['GET'], new: ['GET', 'PUT'] } }],
    ])
    expect(labels((await change('plan', other, { prune: true })).told).at(-1)).to.equal(
      'delete plugin greeter on service orders',
    )
  })

  it('show references to other rows by name in the plan', async () => {
    const moved = file.replace(
      'consumers:\n',
      '- { name: returns, host: returns.test, routes: [{ name: orders-read, paths: [/orders], methods: [GET] }] }\nconsumers:\n',
    )
    const text = moved.replace(/ {2}routes:\n.*\n.*\n.*\n/, '')
    const { changes } = (await change('plan', text)).told
    expect(changes.map(({ label, fields }) => [label, fields.service])).to.deep.equal([
      ['service returns', undefined],
      ['route orders-read', { old: 'orders', new: 'returns' }],
    ])
  })

  it('must not contain plugins that no request can use', async () => {
    const only = (protocol: string) =>
      file.replace('- name: greeter', `- name: greeter\n    protocols: [${protocol}]`)
    expect((await change('plan', only('http'))).told.errors).to.deep.equal([])
    expect((await change('plan', only('grpc'))).told.errors[0]).to.include({
      line: 10,
      entity: 'plugin greeter on service orders',
      field: 'protocols',
      message: "must match the protocols of at least one route pointing to this Plugin's service",
    })
  })

  it('are rejected with all errors, in which case nothing changes', async () => {
    const wrong = `${file}plugins:\n- name: greeter\n  route: nowhere\n`
    const { status, told } = await change('apply', wrong)
    expect([status, told.outcome]).to.deep.equal([400, 'refused'])
    expect(told.errors).to.deep.equal([
      {
        code: 'file-invalid',
        message: 'route nowhere does not exist in the file or on the gateway',
        hint: null,
        file: 'kong.yml',
        line: 19,
        column: 3,
        entity: 'plugin greeter on route nowhere',
        field: 'route',
      },
    ])
    for (const empty of ['', '_format_version: "3.0"\n', '{}'])
      expect((await change('apply', empty, { prune: true })).status, empty).to.equal(400)
    expect((await ask('POST', '/config', '_format_version: "3.0"\n')).body).to.include({ code: 14 })
    const faulty = file
      .replace('https://orders.test/v1', 'orders')
      .replace('[/orders]', '[/orders, orders]')
      .replace('- username: ann', '- username: bob\n- username: ann\n  custom: 1')
    expect((await ask('POST', '/config', faulty)).body.fields).to.deep.equal({
      services: [
        {
          url: 'must have the form http://host:port/path',
          routes: [{ paths: [null, 'should start with: / (fixed path) or ~/ (regex path), got "orders"'] }],
        },
      ],
      consumers: [null, { custom: 'unknown field' }],
    })
    expect((await ask('GET', '/services')).body.data).to.have.length(1)
  })

  it('accepts a file without entities with a warning, unless its select_tags select rows', async () => {
    const empty = '_format_version: "3.0"\n_info: {select_tags: [leaving]}\n'
    const { told } = await change('apply', empty)
    expect(told.outcome).to.equal('unchanged')
    expect(told.warnings[0]?.message).to.include('no entities')
    await change('apply', `${empty}consumers: [{username: last}]\n`)
    expect((await change('apply', empty)).status).to.equal(400)
  })

  describe('at POST /config', () => {
    it('get errors that identify a missing plugin and an unknown field', async () => {
      const { body } = await ask('POST', '/config', `${file}  nick: a\nplugins: [{name: ask-porter}]`)
      const lacking = 'plugin ask-porter: not available on this gateway'
      expect(body.message).to.equal(
        `declarative config is invalid: config:18: consumer ann, nick: unknown field; config:19: ${lacking}`,
      )
      expect(body.fields.plugins).to.deep.equal([{ '@entity': [lacking] }])
    })

    it('get their errors grouped by entity with flatten_errors, also in one line of JSON', async () => {
      const wrong = { name: 'b', paths: ['nope'], tags: ['team'] }
      const routes = [
        { name: 'a', paths: ['/a'] },
        { ...wrong, plugins: [{ name: 'greeter' }] },
      ]
      const sent = { _format_version: '3.0', other: 1, services: [{ host: 'h', routes }] }
      const { body } = await ask('POST', '/config?flatten_errors=1', sent)
      const message = 'should start with: / (fixed path) or ~/ (regex path), got "nope"'
      expect(body.flattened_errors).to.deep.equal([
        {
          entity_type: 'route',
          entity_name: 'b',
          entity_tags: ['team'],
          entity: wrong,
          errors: [{ type: 'field', field: 'paths[0]', message }],
        },
      ])
      expect(body.fields).to.deep.equal({ other: 'unknown field' })
    })

    it('report a field of any name without changing other objects', async () => {
      const { body } = await ask('POST', '/config', `${file}  __proto__.stray: 1`)
      expect(JSON.stringify(body.fields)).to.equal('{"consumers":[{"__proto__":{"stray":"unknown field"}}]}')
      expect({}).to.not.have.property('stray')
    })

    it('report fields whose names are digits, or members of every object or list', async () => {
      const lines = ['constructor: 1', 'tags: [[]]', 'tags.length.x: 1', 'limits: 1', 'limits.1000: 1']
      const { body } = await ask('POST', '/config', file + lines.map((line) => `  ${line}\n`).join(''))
      const tags = ['expected a string, got []']
      expect(body.fields).to.deep.equal({
        consumers: [{ constructor: 'unknown field', tags, limits: { 1000: 'unknown field' } }],
      })
    })

    it('get 400 for a field whose name has thousands of dots @slow', async () => {
      const sent = JSON.stringify({ _format_version: '3.0', ['a.'.repeat(20_000)]: 1 })
      expect((await ask('POST', '/config', sent)).body).to.include({ code: 14 })
    })

    it('get a response with the stored entities by kind and id, along with the report', async () => {
      await ask('POST', '/config', file)
      const { body } = await ask('POST', '/config', file.replace('[GET]', '[PUT]'))
      expect(body).to.include({ outcome: 'saved', update: 1, nodes: 3 }).and.not.have.property('upstreams')
      for (const kind of ['services', 'routes', 'plugins', 'consumers', 'acls']) {
        const [row] = (await ask('GET', `/${kind}`)).body.data
        expect(body[kind], kind).to.deep.equal({ [row.id]: row })
      }
    })

    it('get 304 with check_hash, unless someone has changed the gateway', async () => {
      const post = async () =>
        (await fetch(`${admin.origin}/config?check_hash=1`, { method: 'POST', body: file })).status
      await post()
      expect(await post()).to.equal(304)
      await ask('PATCH', '/services/orders', { retries: 1 })
      expect(await post()).to.equal(201)
    })
  })

  it('can be as large as validate allows @slow', async () => {
    const padded = (megabytes: number) => `${file}# ${'x'.repeat(megabytes * 2 ** 20)}\n`
    expect((await change('plan', padded(15))).status).to.equal(200)
    expect((await change('plan', padded(16))).told.errors[0]?.message).to.equal(
      'kong.yml is larger than 16 MB',
    )
  })

  describe('with features that the gateway lacks', () => {
    const shop = `_format_version: "3.0"
services:
- name: shop
  host: shop.test
  routes:
  - {name: bays, paths: [/bays]}
  - {paths: [/carts]}
`
    before(() => change('apply', file, { prune: true }))

    const skipping = async (more: string, options: object = {}) => {
      const { told } = await change('plan', shop + more, { skip_unknown: true, ...options })
      expect(told.errors).to.deep.equal([])
      return told.warnings.map(({ line, entity, message }) => `${line} ${entity}: ${message}`)
    }
    const routesOf = async (more: string, options?: object) =>
      (await skipping(more, options)).map((line) => /; routes? (.*) runs? without/.exec(line)?.[1])
    const all = 'orders-read, bays and at kong.yml:7'

    it('get a warning that a plugin is skipped, with each line and each route that runs without it', async () => {
      const more = `  - {name: till, paths: [/till], plugins: [{name: porter}]}
plugins:
- {name: porter, route: bays}`
      expect(await skipping(more)).to.deep.equal([
        '8 plugin porter: skipped here and in line 10 because it is not available on this gateway; routes till and bays run without it',
      ])
    })

    it("get a warning that lists the routes of a skipped plugin's service, also those that are not in the file", async () => {
      expect(await routesOf('  plugins: [{name: porter}]')).to.deep.equal(['bays and at kong.yml:7'])
      expect(await routesOf('plugins: [{name: porter, service: {name: orders}}]')).to.deep.equal([
        'orders-read',
      ])
    })

    it('get a warning that lists all remaining routes for a skipped global, consumer or group plugin', async () => {
      expect(await routesOf('plugins: [{name: porter}]')).to.deep.equal([all])
      expect(await routesOf('plugins: [{name: porter}]', { prune: true })).to.deep.equal([
        'bays and at kong.yml:7',
      ])
      expect(await routesOf('consumers: [{username: bob, plugins: [{name: porter}]}]')).to.deep.equal([all])
      expect(await routesOf('consumer_groups: [{name: gold, plugins: [{name: porter}]}]')).to.deep.equal([
        all,
      ])
    })

    it('get a warning that lists the routes with filter chains, and those whose plugins refer to a vault', async () => {
      expect(await routesOf('filter_chains: [{route: bays}]')).to.deep.equal(['bays'])
      const vault = `vaults: [{name: hcv, prefix: safe}]
plugins: [{name: greeter, route: bays, config: {token: "{vault://safe/token}"}}]`
      expect(await routesOf(vault)).to.deep.equal(['bays'])
    })

    it('get no route listed for a skipped plugin that would not have run', async () => {
      expect(await skipping('plugins: [{name: porter, enabled: false}]\nlicenses: [{}]')).to.deep.equal([
        '8 plugin porter: skipped because it is not available on this gateway',
        '9 licenses: skipped because they are not available on this gateway',
      ])
    })
  })

  it('are rejected if a row has changed since the plan', async () => {
    const renewed = file.replace('orders.test', 'other.test')
    const { told: planned } = await change('plan', renewed)
    await ask('PATCH', '/services/orders', { retries: 1 })
    const { status, told } = await change('apply', renewed, { planned_at: planned.position })
    expect(status).to.equal(409)
    expect(told.errors[0]?.message).to.match(
      /^the plan is out of date: admin-api \S+ changed service orders at /,
    )
    expect((await change('apply', file)).told).to.include({ outcome: 'saved', update: 1 })
  })

  it('are rejected if they would delete a row that was created since the plan', async () => {
    const { told: planned } = await change('plan', file)
    await ask('POST', '/services', { name: 'newer', host: 'newer.test' })
    expect((await change('apply', file, { prune: true, planned_at: planned.position })).status).to.equal(409)
    expect((await ask('GET', '/services/newer')).status).to.equal(200)
    expect((await change('apply', file, { prune: true })).told).to.include({ outcome: 'saved' })
  })

  it('manage only the entities with their tags, and leave the rest alone', async () => {
    const team = (names: string[]) =>
      `_format_version: "3.0"\nservices:\n${names.map((name) => `- {name: ${name}, host: a.test}\n`).join('')}`
    const tags = ['team-b']
    expect(labels((await change('apply', team(['b1', 'b2']), { tags })).told)).to.have.length(2)
    expect(labels((await change('apply', team(['b1']), { tags })).told)).to.deep.equal(['delete service b2'])
    expect((await change('plan', team(['b1']), { tags: ['team-c'] })).told.errors[0]?.message).to.equal(
      'it exists on the gateway with different tags: team-b',
    )
    const { config } = (await ask('GET', '/config?tags=team-b&format=deck')).body
    expect(config).to.match(
      /^_format_version: "3.0"\n_info:\n {2}select_tags:\n {4}- team-b\nservices:\n {2}- name: b1\n/,
    )
  })

  it('delete nothing that other entities depend on', async () => {
    const tags = ['team-d']
    const team = (names: string[]) =>
      `_format_version: "3.0"\nservices:\n${names.map((name) => `- {name: ${name}, host: a.test}\n`).join('')}`
    await change('apply', team(['d1', 'd2']), { tags })
    await ask('POST', '/services/d2/routes', { name: 'of-others', paths: ['/d2'] })
    const { told } = await change('apply', team(['d1']), { tags })
    expect(told.errors.map(({ message }) => message)).to.deep.equal([
      'route of-others depends on service d2, which would be deleted',
    ])
    const referring = `${team(['d1'])}routes: [{name: of-others, paths: [/d2], service: d2}]\n`
    expect((await change('apply', referring, { prune: true })).told.errors).to.have.nested.property(
      '[0].message',
      'service d2 would be deleted because it is not in the file',
    )
  })

  it('can contain upstreams, CA certificates, keys and vaults', async () => {
    const [authority, moved] = ['1', '2'].map((n) => `00000000-0000-4000-8000-00000000000${n}`)
    const cert = JSON.stringify(rootCertificate)
    const text = (id = authority) => `_format_version: "3.0"
ca_certificates: [{id: ${id}, cert: ${cert}, tags: [g]}]
upstreams: [{name: pool, tags: [g], targets: [{target: a.test, tags: [g]}, {target: "a.test:80", weight: 0, tags: [g]}]}]
key_sets: [{name: ring, tags: [g], keys: [{kid: k, jwk: "{vault://safe/jwk}", tags: [g]}]}]
vaults: [{name: env, prefix: safe, config: {prefix: APP_}, tags: [g]}]
`
    const tags = ['g']
    const { told } = await change('apply', text(), { tags })
    expect([told.errors, labels(told)]).to.deep.equal([
      [],
      [
        'create vault safe',
        `create ca certificate ${authority}`,
        'create key set ring',
        'create key of key set ring',
        'create upstream pool',
        'create target a.test:8000 of upstream pool',
        'create target a.test:80 of upstream pool',
      ],
    ])
    const { config } = (await ask('GET', '/config?tags=g')).body
    for (const again of [text(), config])
      expect((await change('apply', again, { tags })).told).to.deep.include({ errors: [], changes: [] })

    const service = { name: 'private', url: 'https://a.test', ca_certificates: [authority] }
    await ask('POST', '/services', service)
    const without = text().replace(/^ca_certificates.*$/m, '')
    expect(
      (await change('apply', without, { tags })).told.errors.map(({ message }) => message),
    ).to.deep.equal([`service private depends on ca certificate ${authority}, which would be deleted`])
    expect((await change('apply', text(moved), { tags })).told.errors).to.deep.equal([])
    expect((await ask('GET', '/services/private')).body.ca_certificates).to.deep.equal([moved])
    expect((await fetch(`${admin.origin}/ca_certificates/${moved}`, { method: 'DELETE' })).status).to.equal(
      400,
    )
  })

  it('cannot be applied together if their select_tags differ', async () => {
    const files = ['e', 'f'].map((team) => ({
      name: `${team}.yml`,
      text: `_format_version: "3.0"\n_info: {select_tags: [${team}]}\nservices: [{name: ${team}, host: a.test}]\n`,
    }))
    const { status, body } = await ask('POST', '/config/apply', { files })
    expect([status, body.errors[0].message]).to.deep.equal([
      400,
      'files with different select_tags cannot be applied together',
    ])
    expect((await ask('POST', '/config/apply', { files: files.slice(0, 1) })).status).to.equal(200)
    expect((await ask('GET', '/services/e')).body.tags).to.deep.equal(['e'])
  })

  it('are rejected if they contain strings that cannot be stored', async () => {
    const { told } = await change('apply', '_format_version: "3.0"\nconsumers:\n- username: "a\\0b"\n')
    expect(told.errors[0]).to.include({ line: 3, code: 'file-invalid' })
  })

  it('get an unknown outcome if the response to the commit is lost', async () => {
    class Lossy extends MemoryStore {
      override write = () => Promise.reject(new OutcomeUnknown(new Error('closed')))
    }
    const other = await startGatewayAdmin({ plugins, store: new Lossy() })
    const body = JSON.stringify({ files: [{ name: 'kong.yml', text: file }] })
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${other.origin}/config/apply`, { method: 'POST', headers, body })
    expect(response.status).to.equal(503)
    expect(await response.json()).to.include({ outcome: 'unknown', position: null, create: 6 })
    await other.stop()
  })

  it('get an error with the line of a unique value that another writer took after the plan', async () => {
    class Racing extends MemoryStore {
      override async write(...given: Parameters<MemoryStore['write']>) {
        const row = { name: 'orders', protocol: 'http', host: 'a.test', port: 80 }
        await super.write('oncall', (rows) => rows.insert(gatewayTables.services, row))
        return super.write(...given)
      }
    }
    const other = await startGatewayAdmin({ plugins, store: new Racing() })
    const body = JSON.stringify({ files: [{ name: 'kong.yml', text: file }] })
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`${other.origin}/config/apply`, { method: 'POST', headers, body })
    const { errors } = (await response.json()) as ConfigurationReport
    await other.stop()
    expect([response.status, errors]).to.deep.equal([
      409,
      [
        {
          code: 'rows-changed',
          message: "the plan is out of date: already exists with value 'orders'",
          hint: 'run the command again to get a new plan',
          file: 'kong.yml',
          line: 3,
          column: 3,
          entity: 'service orders',
          field: 'name',
        },
      ],
    ])
  })
})
