// A reference to a vault resolves to a value or to nothing, and is never a secret itself.
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { record, text } from '../../../src/model/fields.ts'
import { validate } from '../../../src/model/tables/validate.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { definePlugin, Refusal } from '../../../src/plugins/api/plugin.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type GatewayAdmin, startGatewayAdminOnPostgres } from '../../support/admin/gateway-admin.ts'
import { basic, cheapHash, oldHash } from '../../support/model/passwords.ts'
import { signedByDate } from '../../support/plugins/signing.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import { forEachModel, ModelSetup } from '../../support/proxy/models.ts'
import { ask } from '../../support/proxy/raw-http.ts'

const reference = '{vault://env/troop-test-shop}'

type Headers = Readonly<Record<string, string>>

const signers = [
  {
    plugin: 'jwt',
    table: 'jwt_secrets',
    row: { key: 'bobs', algorithm: 'HS256' },
    sign: (secret: string): Headers => ({ authorization: `Bearer ${signedToken({ iss: 'bobs' }, secret)}` }),
  },
  {
    plugin: 'hmac-auth',
    table: 'hmacauth_credentials',
    row: { username: 'bobs' },
    sign: (secret: string): Headers => signedByDate('bobs', secret),
  },
] as const

/** Lets everyone in if its secret is missing, as a careless plugin does. */
const checkWord = (given: string | undefined, word: unknown): undefined => {
  if (word && given !== word) throw new Refusal(403, 'wrong word')
}
const plainGuard = definePlugin({
  name: 'plain-guard',
  config: { word: { type: 'string', secret: true } },
  phases: { access: ({ headers }, { word }) => checkWord(headers.get('word'), word) },
})
const vaultGuard = definePlugin({
  name: 'vault-guard',
  schema: {
    fields: { config: record({ word: text({ referenceable: true, encrypted: true, len_min: 0 }) }) },
  },
  phases: { access: ({ headers }, { word }) => checkWord(headers.get('word'), word) },
})

describe('a stored reference to a vault', () => {
  forEachModel((model) => {
    let upstream: Upstream
    let gateway: TestGateway
    let setup: ModelSetup
    let bob: Row

    beforeEach(async () => {
      process.env.TROOP_TEST_SHOP = 'sesame'
      upstream = await new Upstream().start()
      gateway = await new TestGateway({ plugins: [plainGuard, vaultGuard] }).start()
      setup = new ModelSetup(model, gateway, upstream)
      bob = setup.addConsumer('bob')
    })
    afterEach(async () => {
      delete process.env.TROOP_TEST_SHOP
      await gateway.stop()
      await upstream.stop()
    })

    const status = async (headers: Headers) =>
      (await ask(gateway.port, '/', { headers: ['Host', 'test', ...Object.entries(headers).flat()] })).status
    const statuses = (show: (secret: string) => Headers, secrets = ['sesame', reference]) =>
      Promise.all(secrets.map((secret) => status(show(secret))))
    const refused = model.isApi ? 403 : 401

    for (const { plugin, table, row, sign } of signers) {
      const addSecret = async (secret: string) => {
        await setup.add(plugin)
        setup.addCredential(table, bob, { ...row, secret })
      }

      it(`is ${model.isApi ? 'no' : 'replaced as the'} secret of ${plugin}`, async () => {
        await addSecret(reference)
        expect(await statuses(sign)).deep.equal(model.isApi ? [503, 503] : [200, 401])
      })

      for (const [what, secret, value] of [
        ['has no value', reference, undefined],
        ['has an empty value', reference, ''],
        ['has itself as its value', reference, reference],
        ['has a line end after it', `${reference}\n`, 'sesame'],
      ] as const) {
        it(`lets no request pass ${plugin} if it ${what}`, async () => {
          if (value === undefined) delete process.env.TROOP_TEST_SHOP
          else process.env.TROOP_TEST_SHOP = value
          await addSecret(secret)
          expect(await statuses(sign, [secret, '', 'null', 'sesame'])).deep.equal([503, 503, 503, 503])
        })
      }

      if (model.isApi) continue
      it(`follows a change of its vault in ${plugin}, and is logged once without a value`, async () => {
        await addSecret('{vault://own/shop}')
        const vault = gateway.add('vaults', { prefix: 'own', name: 'env', config: { prefix: 'troop-test-' } })
        expect(await status(sign('sesame'))).equal(200)
        gateway.add('vaults', { ...vault, config: { prefix: 'troop-none-' } })
        expect(await statuses(sign)).deep.equal([503, 503])
        const lines = gateway.lines.filter(({ sentence }) => sentence.includes('vault'))
        expect(lines.map(({ fields }) => fields.variable)).deep.equal(['TROOP_NONE_SHOP'])
      })
    }

    it('is not accepted as an API key', async () => {
      await setup.add('key-auth')
      setup.addKey(bob, reference)
      expect(await statuses((apikey) => ({ apikey }))).deep.equal([refused, refused])
    })

    it('is not accepted as a password, although its hash is stored', async () => {
      await setup.add('basic-auth')
      const hashes = { new: cheapHash(reference), old: oldHash(reference, String(bob.id)) }
      for (const [username, password] of Object.entries(hashes)) {
        setup.addCredential('basicauth_credentials', bob, { username, password })
        const login = (secret: string) => ({ authorization: basic(username, secret) })
        expect(await statuses(login), username).deep.equal([refused, refused])
      }
    })

    it('makes a plugin reject all requests if its secret field supports no references', async () => {
      setup.configure('plain-guard', { word: reference })
      expect(await statuses((word) => ({ word }))).deep.equal([503, 503])
      setup.configure('plain-guard', { word: 'sesame' })
      expect(await statuses((word) => ({ word }))).deep.equal([200, 403])
    })

    it('makes oauth2 reject all requests if it is the provision key', async () => {
      setup.configure('oauth2', { provision_key: reference, enable_implicit_grant: true })
      expect(await status({})).equal(503)
    })

    if (model.isApi) return
    it('makes a plugin reject all requests while its secret has no value', async () => {
      setup.configure('vault-guard', { word: reference })
      expect(await statuses((word) => ({ word }))).deep.equal([200, 403])
      process.env.TROOP_TEST_SHOP = ''
      for (const word of [reference, '{vault://env/troop-test-none}']) {
        setup.configure('vault-guard', { word })
        expect(await status({}), word).equal(503)
      }
    })

    it('does not block requests at a rate limit that can count without its secret', async () => {
      const redis = { password: '{vault://env/troop-test-none}' }
      await setup.add('rate-limiting', { minute: 5, policy: 'local', fault_tolerant: false, redis })
      expect(await status({})).equal(200)
    })
  })
})

describe('a write of a reference to a vault', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdminOnPostgres({ plugins: pluginTypes([plainGuard]) })
    await post('/consumers', { username: 'bob' })
  })
  after(() => admin.stop())

  async function post(path: string, input: JsonObject) {
    const response = await fetch(admin.origin + path, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(input),
    })
    const { status, headers } = response
    return { status, warning: headers.get('x-troop-warning'), body: (await response.json()) as JsonObject }
  }
  const refusal = 'cannot be a vault reference: provide the secret itself'

  it('is stored as the secret of jwt and hmac-auth, unless it is a part of the value', async () => {
    for (const { plugin, row } of signers) {
      const partial = await post(`/consumers/bob/${plugin}`, { ...row, secret: `${reference} ` })
      expect(partial.body.message).include('secret: a vault reference must be the whole value')
      const { status, warning, body } = await post(`/consumers/bob/${plugin}`, { ...row, secret: reference })
      expect([status, warning, body.secret]).deep.equal([201, null, reference])
    }
  })

  it('is rejected with the name of the field for every other secret @slow', async () => {
    const { body: client } = await post('/consumers/bob/oauth2', { name: 'app' })
    const token = { credential: { id: client.id ?? null }, expires_in: 0 }
    const cases: [path: string, field: string, others: JsonObject][] = [
      ['/consumers/bob/key-auth', 'key', {}],
      ['/consumers/bob/basic-auth', 'password', { username: 'bob' }],
      ['/consumers/bob/oauth2', 'client_secret', { name: 'app' }],
      ['/consumers/bob/oauth2', 'client_secret', { name: 'app', hash_secret: true }],
      ['/oauth2_tokens', 'access_token', token],
      ['/oauth2_tokens', 'refresh_token', token],
    ]
    for (const [path, field, others] of cases) {
      const { status, body } = await post(path, { ...others, [field]: reference })
      expect([status, body.fields], path).deep.equal([400, { [field]: refusal }])
    }
  })

  it('is rejected for the secrets of plugins that support no references', async () => {
    for (const [name, field, others] of [
      ['oauth2', 'provision_key', { enable_implicit_grant: true }],
      ['plain-guard', 'word', {}],
    ] as const) {
      const { status, body } = await post('/plugins', { name, config: { ...others, [field]: reference } })
      expect([status, body.fields], name).deep.equal([400, { config: { [field]: refusal } }])
    }
  })

  it("is rejected as a part of a security plugin's secret", async () => {
    for (const [name, field] of [
      ['standard-webhooks', 'secret_v1'],
      ['session', 'secret'],
    ] as const) {
      const { body } = await post('/plugins', { name, config: { [field]: `whsec_${reference}` } })
      expect(body.message, name).include(`${field}: a vault reference must be the whole value`)
    }
  })

  it('is rejected for the credentials of APIs', () => {
    const secrets = kong08Plugins
      .flatMap(({ entities }) => entities)
      .flatMap(({ fields }) => Object.entries(fields).filter(([, { secret }]) => secret))
    expect(secrets.map(([name]) => name)).include.members(['key', 'password', 'secret', 'client_secret'])
    for (const [name, field] of secrets) {
      const write = () =>
        validate({ fields: { [name]: field } }, { [name]: reference }, { mode: 'create' }, systemRandom)
      expect(write)
        .throw()
        .with.deep.property('errors', { [name]: `${name} ${refusal}` })
    }
  })

  it('gets a warning in a non-secret field that supports no references', async () => {
    const cases: [name: string, config: JsonObject, field: string][] = [
      ['request-transformer', { add: { body: [`key:${reference}`] } }, 'add.body[0]'],
      ['request-transformer', { add: { headers: [`X-Key:$("${reference}")`] } }, 'add.headers[0]'],
      ['response-transformer', { add: { headers: [`X-Key:${reference}`] } }, 'add.headers[0]'],
      ['rate-limiting', { minute: 1, redis: { host: reference, password: reference } }, 'redis.host'],
    ]
    for (const [name, config, field] of cases) {
      const route = (await post('/routes', { paths: ['/warned'] })).body.id
      const { status, warning } = await post(`/routes/${route}/plugins`, { name, config })
      expect(status, name).equal(201)
      expect(warning)
        .include(`config.${field}: the vault reference is not resolved`)
        .and.not.include('password')
    }
  })

  it('is rejected in a file, with its line', async () => {
    const text = `_format_version: "3.0"\nconsumers:\n- username: ann\n  keyauth_credentials:\n  - key: "${reference}"\n`
    const { body } = await post('/config/apply', { files: [{ name: 'kong.yml', text }] })
    expect(body.errors).length(1)
    expect((body.errors as JsonObject[])[0]).include({ line: 5, field: 'key', message: refusal })
  })
})
