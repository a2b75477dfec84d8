// A placeholder that was never filled in does not become a secret through the Admin API.
import { expect } from 'chai'
import { readGateway } from '../../../src/admin/declarative/declarative.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { exportRows } from '../../support/admin/exports.ts'
import { type GatewayAdmin, startGatewayAdminOnPostgres } from '../../support/admin/gateway-admin.ts'

const plugins = pluginTypes([])
const braced = (inner: string) => `$\{${inner}}`
const placeholders = [
  braced('X'),
  braced('key:-none'),
  braced('{ env "X" }'),
  '$(KEY)',
  '{{ .Values.key }}\n',
]
const doubtful = ['$ECRET', `live-${braced('KEY')}`, braced('a8#k')]
const refusal = 'this placeholder was not substituted and would be used literally as the secret'

describe('a placeholder as a secret in the Admin API', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdminOnPostgres({ plugins })
    await send('POST /consumers', { username: 'bob' })
  })
  after(() => admin.stop())

  async function send(line: string, input: JsonObject) {
    const [method = '', path] = line.split(' ')
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(admin.origin + path, { method, headers, body: JSON.stringify(input) })
    const body = (await response.json()) as JsonObject
    return { status: response.status, warning: response.headers.get('x-troop-warning'), body }
  }

  it('is rejected in each kind of credential, with the name of the field', async () => {
    const { body: client } = await send('POST /consumers/bob/oauth2', { name: 'app' })
    const cases: [line: string, field: string, others: JsonObject][] = [
      ['POST /consumers/bob/key-auth', 'key', {}],
      ['PUT /consumers/bob/basic-auth/bob', 'password', {}],
      ['POST /consumers/bob/hmac-auth', 'secret', { username: 'bob' }],
      ['POST /consumers/bob/jwt', 'secret', {}],
      [`PATCH /oauth2/${client.id}`, 'client_secret', {}],
      ['POST /oauth2_tokens', 'access_token', { credential: { id: client.id ?? null }, expires_in: 0 }],
    ]
    for (const [line, field, others] of cases) {
      for (const text of placeholders) {
        const { status, body } = await send(line, { ...others, [field]: text })
        expect([status, body.fields], `${line} ${text}`).deep.equal([400, { [field]: refusal }])
      }
    }
  })

  it('is rejected in a plugin that authenticates callers with it, also when a row is only validated', async () => {
    for (const line of ['POST /plugins', 'POST /schemas/plugins/validate']) {
      const { status, body } = await send(line, { name: 'session', config: { secret: braced('X') } })
      expect([status, body.fields], line).deep.equal([400, { config: { secret: refusal } }])
    }
  })

  it('is accepted while the row does not use its secret', async () => {
    const unused = { key: 'unused', algorithm: 'ES256', secret: braced('X') }
    expect(await send('POST /consumers/bob/jwt', unused)).include({ status: 201, warning: null })
    expect(await send('PATCH /jwts/unused', { algorithm: 'HS256' })).include({ status: 400 })
  })

  it('gets a warning that omits the value if it may be a real secret', async () => {
    const warning = 'key: this looks like a placeholder, but it is used literally as the secret'
    for (const key of doubtful)
      expect(await send('POST /consumers/bob/key-auth', { key }), key).include({ status: 201, warning })
    const plain = await send('POST /consumers/bob/key-auth', { key: 'pa$$word' })
    expect(plain).include({ status: 201, warning: null })
  })
})

describe('an export of a stored secret', () => {
  const model = new GatewayModel({ plugins, clock: systemClock, random: systemRandom })

  async function readExport(key: string) {
    const consumer = systemRandom.uuid()
    const stored = new Map([
      ['consumers', [{ id: consumer, username: 'bob' }]],
      ['keyauth_credentials', [{ id: systemRandom.uuid(), consumer, key }]],
    ])
    const text = await exportRows(stored, { entities: model.entities })
    return readGateway([{ name: 'kong.yml', bytes: Buffer.from(text) }], { model, environment: {} })
  }

  it('can be applied if the secret only looks like a placeholder', async () => {
    for (const key of [...doubtful, `a${braced('{ b }')}`]) {
      const { entries, errors } = await readExport(key)
      expect([errors.map(String), entries.at(-1)?.fields.key]).deep.equal([[], key])
    }
  })

  it('can be applied with a warning if the secret is a placeholder', async () => {
    for (const key of placeholders) {
      const { entries, errors, warnings } = await readExport(key)
      expect([errors.map(String), entries.at(-1)?.fields.key]).deep.equal([[], key])
      expect(warnings.join(), key).match(/^kong.yml:9: .*is used literally as the secret$/)
    }
  })
})
