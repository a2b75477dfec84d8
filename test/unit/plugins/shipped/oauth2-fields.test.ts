// The configuration of oauth2, and the rules of its entities.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { declaredRole } from '../../../../src/model/plugin-traits.ts'
import { secretsGrantAccess } from '../../../../src/model/secrets/placeholder-secrets.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { hashSecret } from '../../../../src/model/tables/secret-hash.ts'
import { oauth2 } from '../../../../src/plugins/shipped/oauth2/oauth2.ts'
import {
  entityNamed,
  fileErrorsOf,
  maskedStringsOf,
  writeConfig,
  writeRow,
} from '../../../support/plugins/written-rows.ts'

describe('the configuration of oauth2', () => {
  const grants = [
    'enable_authorization_code',
    'enable_implicit_grant',
    'enable_client_credentials',
    'enable_password_grant',
  ]
  const usable = { enable_client_credentials: true }
  const [plugins, row] = [entityNamed('plugins'), { name: 'oauth2' }]

  it('needs one grant, and scopes for mandatory_scope', async () => {
    for (const grant of grants) expect((await writeConfig('oauth2', { [grant]: true })).refusal).equal('')
    expect((await writeConfig('oauth2', {})).refusal).include(`must be true: ${grants.join(', ')}`)
    expect((await writeConfig('oauth2', { ...usable, mandatory_scope: true })).refusal).include(
      'config.scopes',
    )
  })

  it("drops Kong Enterprise's persistent_refresh_token from a file while it is off", async () => {
    expect(await fileErrorsOf('oauth2', { ...usable, persistent_refresh_token: false })).equal('')
  })

  it('masks only the provision key for read-only tokens, and counts as a plugin that admits callers', () => {
    expect(maskedStringsOf(oauth2)).deep.equal(['provision_key'])
    expect([secretsGrantAccess(plugins, row), declaredRole(plugins.traitsOf?.(row), {})]).deep.equal([
      true,
      'identifies',
    ])
  })

  it('declares the locations of its tokens, so that no AI provider gets them', () => {
    const namesFor = (auth_header_name: string | null) =>
      plugins.traitsOf?.(row)?.credentialNames?.({ auth_header_name })
    expect(namesFor('x-token')).members(['x-token', 'access_token'])
    expect(namesFor(null)).members(['authorization', 'access_token'])
  })
})

describe('the entities of oauth2', () => {
  const [clients, codes, tokens] = [
    entityNamed('oauth2_credentials'),
    entityNamed('oauth2_authorization_codes'),
    entityNamed('oauth2_tokens'),
  ]
  const application = { name: 'shop', consumer: { id: systemRandom.uuid() } }
  let hash: string

  before(async () => {
    hash = await hashSecret('secret', systemRandom)
  })

  it('hide secrets, codes and tokens from read-only tokens, and nothing else', () => {
    expect([clients, codes, tokens].map(maskedStringsOf)).deep.equal([
      ['client_secret'],
      ['code'],
      ['access_token', 'refresh_token'],
    ])
  })

  it('keep codes and tokens out of the configuration and delete them when they expire, and log no codes', () => {
    for (const entity of [codes, tokens])
      expect([entity.isIssued, tableOf(entity).expires]).deep.equal([true, 'expires_at'])
    expect(tableOf(codes).logged).equal(false)
  })

  it('address an application by client_id, and a token by its value', () => {
    expect([tableOf(clients).alias, tableOf(tokens).alias]).deep.equal(['client_id', 'access_token'])
    expect(clients.paths).deep.equal({ all: 'oauth2', owned: 'oauth2' })
  })

  it('reject an application in a file whose secret would be generated and hashed, so that nobody could know it', async () => {
    const cases: [JsonObject, isRefused: boolean][] = [
      [{}, false],
      [{ hash_secret: true }, true],
      [{ hash_secret: true, client_secret: 'secret' }, false],
      [{ hash_secret: true, client_type: 'public' }, false],
      [{ hash_secret: true, client_secret: hash }, false],
      [{ client_secret: hash }, true],
    ]
    for (const [given, isRefused] of cases) {
      const { refusal } = await writeRow(clients.name, { ...application, ...given })
      expect(refusal, JSON.stringify(given)).match(
        isRefused ? /all or none .*hash_secret.*client_secret/ : /^$/,
      )
    }
  })

  it('let the Admin API hash a generated secret, as Kong does', async () => {
    expect(await clients.checkOthers?.({ hash_secret: true }, {} as never, undefined, {})).equal(undefined)
  })

  it('hash a secret only with hash_secret, which a form sends as a string', () => {
    const values = [true, 'true', false, 'false', null]
    expect(values.filter((hash_secret) => clients.hashed?.isUsed?.({ hash_secret }))).deep.equal([
      true,
      'true',
    ])
  })

  it('recognize an unchanged secret, whether it is stored as it is or as a hash', async () => {
    const cases = [
      ['secret', 'secret', true],
      [hash, 'secret', true],
      [hash, 'other', false],
      [null, 'secret', false],
    ] as const
    for (const [client_secret, given, isSame] of cases)
      expect(await clients.hashed?.isSecretOf({ client_secret }, given, false)).equal(isSame)
  })
})
