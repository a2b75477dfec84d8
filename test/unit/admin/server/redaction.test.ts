// Events as Admin API clients see them: secrets are masked, and so is everything that this node cannot
// classify.

import { expect } from 'chai'
import { Redaction } from '../../../../src/admin/server/redaction.ts'
import type { Json, JsonObject, Row } from '../../../../src/base/json.ts'
import type { LoggedChange } from '../../../../src/event-log/event-pages.ts'
import { usersTable } from '../../../../src/model/stored.ts'
import {
  commonFields,
  defineEntity,
  type TableField,
  type TableFields,
} from '../../../../src/model/tables/define.ts'
import { gatewayPluginOptions } from '../../../../src/node/host/admin-plugins.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import type { Right } from '../../../../src/reports/users.ts'
import { plugin, service } from '../../../support/model/tables.ts'

const id = '3c1a5c3e-2d5b-4a53-9d0e-1f7c7b6f0a11'
const ownerId = '0f7b1e5a-8a25-4c1f-9b16-4b2f0d3c9e22'

/** Secrets of every type, at every depth. */
const vault = definePlugin({
  name: 'vault',
  phases: {},
  config: {
    url: { type: 'url' },
    token: { type: 'string', secret: true },
    keys: { type: 'array', secret: true },
    pin: { type: 'number', secret: true },
    whole: { type: 'table', secret: true },
    login: {
      type: 'table',
      fields: { user: { type: 'string' }, password: { type: 'string', secret: true } },
    },
    hosts: { type: 'table', each: { port: { type: 'number' }, secret: { type: 'string', secret: true } } },
    free: { type: 'table' },
  },
  entities: [
    defineEntity({
      name: 'vault_credentials',
      fields: { ...commonFields, name: { type: 'string' }, secret: { type: 'string', secret: true } },
      lookups: [],
      version: 3,
    }),
  ],
})

const { redaction } = gatewayPluginOptions([vault])

const event = (entity: string, images: Partial<LoggedChange>): LoggedChange => ({
  position: 8,
  first: 7,
  digest: 'd',
  at: 1000,
  entity,
  actor: 'psql',
  schema: 1,
  operation: images.old ? (images.new ? 'update' : 'delete') : 'create',
  old: null,
  new: null,
  ...images,
})
const shown = (entity: string, row: Row, schema = 1) =>
  redaction.show(event(entity, { new: row, schema })).new as JsonObject

describe('Redaction', () => {
  it('shows position, time, entity, operation and actor of an event', () => {
    const row = { id, name: 'a', path: null, host: 'a', enabled: false }
    expect(redaction.show(event('gateway_services', { new: row }))).to.deep.equal({
      position: 8,
      first: 7,
      at: 1000,
      entity: 'gateway_services',
      operation: 'create',
      actor: 'psql',
      schema: 1,
      old: null,
      new: { id, name: 'a', host: 'a', enabled: false },
    })
    const genesis = { ...event('log', { operation: 'genesis' }), actor: undefined } as unknown as LoggedChange
    expect(redaction.show(genesis)).to.include({ actor: null, old: null, new: null })
  })

  it('lists the columns that an update has changed, also secret ones', () => {
    const changed = (old: Row, row: Row, entity = 'gateway_keyauth_credentials') =>
      redaction.show(event(entity, { old, new: row }))
    const before = { id, key: 'first', consumer: ownerId }
    expect(changed(before, { ...before, key: 'second' })).to.deep.include({
      changed: ['key'],
      old: { id, consumer: ownerId, key: '******' },
      new: { id, consumer: ownerId, key: '******' },
    })
    expect(changed(before, before).changed).to.deep.equal([])
    expect(
      changed({ id, config: { a: [1] } }, { id, config: { a: [2] } }, 'gateway_plugins').changed,
    ).to.deep.equal(['config'])
    expect(changed({ id, a: 1, b: null }, { id, a: 1, c: null }, 'unknown').changed).to.deep.equal(['b', 'c'])
    expect(redaction.show(event('gateway_services', { new: before }))).not.to.have.property('changed')
  })

  it('masks every secret of every entity and of a custom plugin, at any depth and of any type', () => {
    const rows = [
      ...redaction.entities
        .filter(({ fields }) => !fields.config)
        .map(({ name, fields }) => ({ name, row: sampleOf(fields) })),
      ...[vault].map(({ name, config }) => ({
        name: 'gateway_plugins',
        row: { id, route: ownerId, name, config: sampleOf(config), enabled: true },
      })),
    ]
    const secret = rows.filter(({ row }) => hasSecret(JSON.stringify(row))).map(({ name }) => name)
    expect(secret).to.include.members(['gateway_keyauth_credentials', 'vault_credentials', 'gateway_plugins'])
    for (const { name: entity, row } of rows) {
      for (const images of [{ new: row }, { old: row, new: row }, { old: row }]) {
        const text = JSON.stringify(redaction.show(event(entity, images)))
        expect(hasSecret(text), text).to.equal(false)
        if (hasSecret(JSON.stringify(row))) expect(text).to.include('******')
      }
    }
  })

  it('shows attributes next to a secret', () => {
    const config = sampleOf(vault.config)
    const { config: seen } = shown('gateway_plugins', { id, name: 'vault', config })
    expect(seen).to.deep.equal({
      url: 'plain',
      token: '******',
      keys: '******',
      pin: '******',
      whole: '******',
      free: 'plain',
      login: { user: 'plain', password: '******' },
      hosts: { one: { port: 'plain', secret: '******' } },
    })
  })

  it('shows the rest of a value that contains a secret', () => {
    const configOf = (name: string, config: JsonObject) =>
      shown('gateway_plugins', { id, name, config }).config
    expect(configOf('http-log', { http_endpoint: 'http://me:pass@a.com/pass?t=pass' })).to.deep.equal({
      http_endpoint: '******',
    })
    const add = { headers: ['Authorization:Basic pass:\n', 'pass'], body: 'pass' }
    expect(configOf('request-transformer', { remove: { headers: ['X-A'] }, add })).to.deep.equal({
      remove: { headers: ['X-A'] },
      add: { headers: ['Authorization:******', '******'], body: '******' },
    })
    const keys = ['PUBLIC', 'PRIVATE'].map(
      (kind) => `-----BEGIN ${kind} KEY-----\npass\n-----END ${kind} KEY-----`,
    )
    expect(
      keys.map((key) => shown('gateway_jwt_secrets', { id, rsa_public_key: key }).rsa_public_key),
    ).to.deep.equal([keys[0], '******'])
  })

  it("masks values that don't fit their field table", () => {
    const config = { token: null, login: ['pass'], hosts: { one: 'pass' }, more: 'pass', url: 'http://a' }
    expect(shown('gateway_plugins', { id, name: 'vault', config }).config).to.deep.equal({
      url: 'http://a',
      login: '******',
      hosts: { one: '******' },
      more: '******',
    })
    expect(shown('gateway_services', { id, name: 'a', added: null })).to.deep.equal({
      id,
      name: 'a',
      added: '******',
    })
  })

  it('shows only id and column names of an unknown plugin, entity or version', () => {
    expect(
      shown('gateway_plugins', { id, route: ownerId, name: 'other', config: { a: 'pass', b: {} } }),
    ).to.deep.equal({
      id,
      route: ownerId,
      name: 'other',
      config: { a: '******', b: '******' },
    })
    expect(shown('others', { id, secret: 'pass', more: null })).to.deep.equal({
      id,
      secret: '******',
      more: '******',
    })
    expect(shown('others', { id: 'pass', pass: true })).to.deep.equal({ id: '******', pass: '******' })
    expect(shown('vault_credentials', { id, name: 'a', secret: 'pass' }, 3).name).to.equal('a')
    expect(shown('vault_credentials', { id, name: 'a', secret: 'pass' }, 4)).to.deep.equal({
      id,
      name: '******',
      secret: '******',
    })
    expect(shown(service.name, { id, name: 'a' }, 2).name).to.equal('******')
  })

  it('shows the message of an event that has one', () => {
    expect(redaction.show(event('gateway_services', { new: { id }, message: 'release 7' }))).to.include({
      message: 'release 7',
    })
  })

  it('shows the key of an activation and the table of a check, unless their version is newer', () => {
    const row = { key: '40ea3131233fbb1d', table: 'gateway_services' }
    expect(shown('log', row)).to.deep.equal(row)
    expect(shown('log', row, 2)).to.deep.equal({ key: '******', table: '******' })
  })

  it("shows a custom plugin's undeclared strings only to callers with at least admin rights", () => {
    const change = event('gateway_plugins', { new: { id, name: 'vault', config: { url: 'http://a' } } })
    expect(redaction.show(change, 'admin').new?.config).to.deep.equal({ url: 'http://a' })
    expect(redaction.show(change, 'consumers').new?.config).to.deep.equal({ url: '******' })
    expect(redaction.maskRow(plugin, change.new as Row)).to.deep.equal(redaction.show(change, 'read').new)
  })

  it('shows users only to those who manage them', () => {
    const change = event(usersTable.name, { new: { id, name: 'mira' } })
    const nameFor = (right: Right) => new Redaction([usersTable]).show(change, right).new?.name
    expect([nameFor('users'), nameFor('admin')]).to.deep.equal(['mira', '******'])
  })

  it('identifies a column that is secret in any table', () => {
    expect([redaction.findSecret(['name', 'secret']), redaction.findSecret(['name', 'id'])]).to.deep.equal([
      'secret',
      undefined,
    ])
  })

  it('shows name, address, status and generation of a node', () => {
    const row = {
      name: 'gw-1',
      cluster_listening_address: '10.0.0.1:7946',
      status: 'alive',
      life: null,
      applied: 3,
      last_seen: '2026-01-01T00:00:00+00:00',
      ttl_on_failure: 3600,
      version: '0.1.0',
    }
    const node = { name: 'gw-1', address: '10.0.0.1:7946', status: 'alive', life: 8 }
    expect(shown('nodes', row)).to.deep.equal(node)
    const left = redaction.show(
      event('nodes', { old: { ...row, life: 5 }, new: { ...row, life: 5, status: 'left' } }),
    )
    expect(left).to.deep.include({
      changed: ['status'],
      old: { ...node, life: 5 },
      new: { ...node, life: 5, status: 'left' },
    })
    expect(shown('nodes', row, 2)).to.include({ name: '******', cluster_listening_address: '******' })
  })
})

/** A row, or part of one, with everything in it. */
function sampleOf(fields: TableFields): { readonly [name: string]: Json } {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, sampleValue(field)]))
}

function sampleValue(field: TableField): Json {
  const { type, secret, fields, each } = field
  if (secret)
    return { number: 987654321, array: ['pass', 'pass'], table: { pass: 'pass' } }[type as 'number'] ?? 'pass'
  if (fields) return sampleOf(fields)
  if (each) return { one: sampleOf(each) }
  return type === 'id' ? id : 'plain'
}

function hasSecret(text: string): boolean {
  return /"pass"|987654321/.test(text)
}
