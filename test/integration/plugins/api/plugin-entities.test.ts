// Entities that a custom plugin declares for the consumers of routes, in the Admin API and in files.
import { hash } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import {
  commonFields,
  createCredentialTable,
  credentialFields,
  defineEntity,
  definePlugin,
} from '../../../../src/index.ts'
import { maskTable } from '../../../../src/model/tables/masks.ts'
import { pluginTypes, shippedParts } from '../../../../src/node/host/plugins.ts'
import { joinPlugins } from '../../../../src/plugins/api/plugin-loader.ts'
import { type GatewayAdmin, startGatewayAdminOnPostgres } from '../../../support/admin/gateway-admin.ts'

const card = defineEntity({
  name: 'cards',
  fields: {
    ...credentialFields,
    code: { type: 'string', unique: true, secret: true, default: ({ random }) => `c-${random.hex(4)}` },
    door: { type: 'string', pattern: /^[a-z]+$/, immutable: true, help: 'which door it opens' },
    pin: { type: 'string', seal: async (text) => hash('sha256', text) },
  },
  alias: 'code',
  lookups: [{ prefix: 'cards', by: ['code'] }],
  owner: { column: 'consumer', path: 'card' },
  collection: { path: 'door-cards' },
})

const visit = defineEntity({
  name: 'visits',
  fields: {
    ...credentialFields,
    card: { type: 'id', references: 'cards' },
    expires_at: { type: 'timestamp' },
  },
  lookups: [],
  expires: 'expires_at',
  issued: true,
})

const lock = defineEntity({
  name: 'locks',
  fields: {
    ...credentialFields,
    card: { type: 'id', references: 'cards' },
    algorithm: { type: 'string', default: 'sha256' },
    seed: { type: 'string', secret: true },
  },
  lookups: [],
})

const doors = definePlugin({
  name: 'doors',
  entities: [card, visit, lock],
  migrations: {
    '0001_cards': createCredentialTable('cards', {
      columns: { code: 'text not null', door: 'text', pin: 'text' },
      unique: ['code'],
    }),
    '0002_visits': createCredentialTable('visits', {
      columns: { card: 'uuid references cards on delete cascade', expires_at: 'bigint' },
    }),
    '0003_locks': createCredentialTable('locks', {
      columns: { card: 'uuid references cards on delete cascade', algorithm: 'text', seed: 'text' },
    }),
  },
  phases: {},
})

describe('entities of a custom plugin for the consumers of routes', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdminOnPostgres({ plugins: pluginTypes([doors]) }, [doors])
  })
  after(() => admin?.stop())
  beforeEach(async () => {
    for (const name of ['bob', 'ann']) await ask('DELETE', `/consumers/${name}`)
    await ask('POST', '/consumers', { username: 'bob' })
  })

  async function ask(method: string, path: string, body?: JsonObject) {
    const init = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const response = await fetch(`${admin.origin}${path}`, { method, ...init })
    const text = await response.text()
    return { status: response.status, body: text === '' ? undefined : JSON.parse(text) }
  }

  const apply = async (text: string, options: JsonObject = {}) =>
    (await ask('POST', '/config/apply', { files: [{ name: 'kong.yml', text }], ...options })).body
  const planPruning = async (text: string) =>
    (await ask('POST', '/config/plan', { files: [{ name: 'kong.yml', text }], prune: true })).body
  const fileOf = (consumers: string) => `_format_version: "3.0"\nconsumers: ${consumers}`
  const cards = async () => (await ask('GET', '/door-cards')).body.data

  it('serves rows under their consumer and at the top level, with generated values, hashes and tags', async () => {
    const { status, body: made } = await ask('POST', '/consumers/bob/card', { pin: '1234', tags: ['blue'] })
    expect([status, made.pin]).to.deep.equal([201, hash('sha256', '1234')])
    expect(made.code).to.match(/^c-[0-9a-f]{8}$/)
    expect(await cards()).to.deep.equal([made])
    expect((await ask('GET', `/door-cards/${made.code}/consumer`)).body.username).to.equal('bob')
    expect((await ask('GET', '/tags/blue')).body.data[0]).to.include({ entity_name: 'cards' })
    expect((await ask('PATCH', `/door-cards/${made.id}`, { code: 'new' })).body).to.include({ pin: made.pin })
  })

  it('rejects values that violate the field table, and duplicate values', async () => {
    await ask('POST', '/consumers/bob/card', { code: 'one', door: 'front' })
    const answers = [
      await ask('POST', '/consumers/bob/card', { door: 'No 1' }),
      await ask('PATCH', '/door-cards/one', { door: 'back' }),
      await ask('POST', '/consumers/bob/card', { colour: 'red' }),
      await ask('POST', '/consumers/bob/card', { code: 'one' }),
    ]
    expect(answers.map(({ status, body }) => [status, body.fields])).to.deep.equal([
      [400, { door: 'door has an invalid value' }],
      [400, { door: 'door cannot be updated' }],
      [400, { colour: 'unknown field' }],
      [409, { code: 'one' }],
    ])
  })

  it('lists them along with the shipped credentials, without the rows that plugins issue', async () => {
    const { data } = (await ask('GET', '/schemas/consumers/credentials')).body
    expect(data.map(({ name }: JsonObject) => name)).to.have.members([
      'acls',
      'basicauth_credentials',
      'consumer_group_consumers',
      'hmacauth_credentials',
      'jwt_secrets',
      'keyauth_credentials',
      'mtls_auth_credentials',
      'oauth2_credentials',
      'cards',
      'locks',
    ])
    expect(data).to.deep.include({
      name: 'cards',
      table: 'cards',
      paths: { all: 'door-cards', owned: 'card' },
      key: 'code',
      secrets: ['code', 'pin'],
    })
  })

  it('describes them in /schemas and in OpenAPI @slow', async () => {
    const { fields } = (await ask('GET', '/schemas/cards')).body
    expect(Object.assign({}, ...fields).door).to.include({
      type: 'string',
      description: 'which door it opens',
    })
    const { paths, components } = (await ask('GET', '/openapi.json')).body
    expect(paths).to.include.keys('/door-cards', '/consumers/{consumers}/card/{cards}')
    expect(components.schemas.cards.properties).to.include.keys('code', 'consumer')
  })

  it('applies a file twice with the same rows, and shows no secret in the plan @slow', async () => {
    const file = fileOf('[{username: ann, cards: [{door: front}, {code: sesame, pin: "4711"}]}]')
    const first = await apply(file)
    expect(first).to.include({ outcome: 'saved', create: 3 })
    expect(JSON.stringify(first)).not.to.match(/sesame|"4711"/)
    const rows = await cards()
    expect(rows.find(({ door }: JsonObject) => door === 'front').code).to.match(/^c-/)
    expect(rows.find(({ door }: JsonObject) => door === null).pin).to.equal(hash('sha256', '4711'))
    expect(await apply(file)).to.include({ outcome: 'unchanged' })
    expect(await cards()).to.deep.equal(rows)
  })

  it('restores them from an exported file @slow', async () => {
    const { body: made } = await ask('POST', '/consumers/bob/card', { door: 'front', pin: '1234' })
    const { config } = (await ask('GET', '/config')).body
    expect(await apply(config, { prune: true })).to.include({ outcome: 'unchanged' })
    await ask('DELETE', '/consumers/bob')
    expect(await cards()).to.deep.equal([])
    await apply(config)
    expect((await cards())[0]).to.include({ code: made.code, door: 'front', pin: made.pin })
  })

  it('keeps rows that a file lacks, also if their consumer gets another id, unless it prunes @slow', async () => {
    await ask('POST', '/consumers/bob/card', { code: 'one' })
    const id = '00000000-0000-4000-8000-000000000001'
    const file = fileOf(`[{username: bob, id: ${id}}]`)
    expect(await apply(file)).to.include({ outcome: 'saved', delete: 0 })
    expect((await cards())[0]).to.deep.include({ code: 'one', consumer: { id } })
    const { changes } = await apply(file, { prune: true })
    expect(changes).to.have.length(1)
    expect(changes[0]).to.include({ action: 'delete', label: 'card of consumer bob' })
  })

  it('neither exports nor prunes issued rows, which can expire and refer to other rows', async () => {
    await ask('POST', '/consumers/bob/card', { code: 'one' })
    const made = await ask('POST', '/consumers/bob/visits', { card: { code: 'one' }, ttl: 600 })
    expect(made.body.ttl).to.be.within(590, 600)
    const { config } = (await ask('GET', '/config')).body
    expect(config).not.to.include('visits')
    await apply(config, { prune: true })
    expect((await ask('GET', '/door-cards/one/visits')).body.data).to.have.length(1)
  })

  it('warns that pruning a consumer deletes the rows that a plugin has issued to it', async () => {
    await ask('POST', '/consumers/bob/visits', {})
    await ask('POST', '/consumers/bob/visits', {})
    await ask('POST', '/consumers', { username: 'ann' })
    const { warnings } = await planPruning(fileOf('[{username: carol}]'))
    expect(warnings.map(({ code, message }: JsonObject) => [code, message])).to.deep.equal([
      ['issued-rows-deleted', 'deleting consumer bob also deletes its visits (2)'],
    ])
  })

  it('counts the issued rows of fifty pruned consumers, and notes that other consumers may have some too @slow', async () => {
    await ask('POST', '/consumers/bob/visits', {})
    await apply(fileOf(JSON.stringify(Array.from({ length: 59 }, (_, n) => ({ username: `user-${n}` })))))
    const { warnings } = await planPruning(fileOf('[{username: ann}]'))
    expect(warnings.at(-1)?.message).to.equal('deleting 10 more consumers also deletes any of their visits')
    await apply(fileOf('[{username: ann}]'), { prune: true })
  })

  it("rejects a vault reference in a sealed field, since hashing it would make the reference's text the secret", async () => {
    const { status, body } = await ask('POST', '/consumers/bob/card', { pin: '{vault://env/pin}' })
    expect([status, Object.keys(body.fields ?? {})]).to.deep.equal([400, ['pin']])
  })

  it('rejects a placeholder as a secret, whatever the other fields are called', async () => {
    const report = await apply(fileOf('[{username: ann, locks: [{seed: "$(SEED)"}]}]'))
    expect(report.outcome).to.equal('refused')
    expect(JSON.stringify(report.errors)).to.include('seed')
  })

  it('masks the hash of a sealed field for events', () => {
    expect(maskTable(card.fields, { pin: hash('sha256', '1234') })).to.deep.equal({ pin: '******' })
  })

  it('does not label a row with its secret alias where a plan shows a reference to it', async () => {
    const { body: made } = await ask('POST', '/consumers/bob/card', { code: 'sesame' })
    const report = await apply(fileOf(`[{username: bob, locks: [{card: ${made.id}}]}]`))
    expect(report).to.include({ outcome: 'saved', create: 1 })
    expect(JSON.stringify(report)).not.to.include('sesame')
  })

  it('moves rows that are in no plan along with their consumer when it gets another id @slow', async () => {
    const { body: made } = await ask('POST', '/consumers/bob/visits', {})
    const id = '00000000-0000-4000-8000-000000000002'
    expect(await apply(fileOf(`[{username: bob, id: ${id}}]`))).to.include({ outcome: 'saved', delete: 0 })
    expect((await ask('GET', '/visits')).body.data).to.deep.equal([{ ...made, consumer: { id } }])
  })

  it('leaves a table alone whose own field `consumer` refers to the consumers of routes', () => {
    const consumer = { type: 'id', references: 'gateway_consumers' } as const
    const note = defineEntity({ name: 'notes', fields: { ...commonFields, consumer }, lookups: [] })
    const plugin = definePlugin({ name: 'notes', entities: [note], phases: {} })
    expect(pluginTypes([plugin]).at(-1)).to.deep.include({ name: 'notes', entities: [] })
  })

  it('rejects an entity that the model has already, or that lacks a common field', () => {
    const plugin = definePlugin({ name: 'twin', entities: [{ ...card, name: 'routes' }], phases: {} })
    expect(() => joinPlugins(shippedParts, [{ name: 'twin', plugin }])).to.throw(
      'an entity named routes already exists',
    )
    const { tags: _, ...fields } = card.fields
    expect(() => defineEntity({ ...card, fields })).to.throw('is missing tags')
  })
})
