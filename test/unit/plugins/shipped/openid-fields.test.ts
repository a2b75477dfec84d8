// The rules, defaults and warnings of the configurations of openid-connect and oidc.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { declaredRole } from '../../../../src/model/plugin-traits.ts'
import { oidc } from '../../../../src/plugins/shipped/openid-connect/oidc.ts'
import { openidConnect } from '../../../../src/plugins/shipped/openid-connect/openid-connect.ts'
import {
  entityNamed,
  fileErrorsOf,
  maskedStringsOf,
  type Written,
  writeConfig,
} from '../../../support/plugins/written-rows.ts'

type Write = (config: JsonObject) => Promise<Written>
/** An empty string expects no message at all. */
type Cases = readonly (readonly [config: JsonObject, text: string])[]

const issuer = 'https://id.test'

async function expectEach(write: Write, part: 'refusal' | 'warnings', cases: Cases): Promise<void> {
  for (const [config, text] of cases) {
    const written = await write(config)
    if (part === 'warnings') expect(written.refusal, JSON.stringify(config)).equal('')
    expect(written[part], JSON.stringify(config))[text ? 'include' : 'equal'](text)
  }
}

async function expectChoices(write: Write, choices: Record<string, readonly string[]>, inList = false) {
  for (const [name, values] of Object.entries(choices))
    for (const value of [...values, 'other']) {
      const { refusal } = await write({ [name]: inList ? [value] : value })
      expect(refusal.includes('expected one of'), `${name}: ${value}`).equal(value === 'other')
    }
}

function roleOf(name: string, config: JsonObject): string {
  return declaredRole(entityNamed('plugins').traitsOf?.({ name }), config)
}

describe('the configuration of openid-connect', () => {
  const write = (config: JsonObject, isForm = false) =>
    writeConfig(
      'openid-connect',
      { issuer, client_id: 'gateway', audience_required: ['api'], ...config },
      isForm,
    )

  it('verifies certificates, checks preflights and demands a consumer by default', async () => {
    expect((await write({})).row).deep.include({
      ssl_verify: true,
      run_on_preflight: true,
      consumer_optional: false,
      consumer_by: ['username', 'custom_id'],
      credential_claim: ['sub'],
      leeway: 0,
      logout_methods: ['POST', 'DELETE'],
    })
  })

  it("has Kong's defaults for sign-ins and sessions", async () => {
    expect((await write({})).row).deep.include({
      scopes: ['openid'],
      login_action: 'upstream',
      search_user_info: false,
      logout_revoke: false,
      cache_introspection: true,
      cache_ttl: 60,
      session_idling_timeout: 900,
      session_rolling_timeout: 3600,
      session_absolute_timeout: 86_400,
      timeout: 10_000,
    })
  })

  it('accepts only the known values in enum fields', async () => {
    await expectChoices(write, {
      login_action: ['upstream', 'redirect'],
      session_cookie_same_site: ['Strict', 'Lax', 'None', 'Default'],
    })
    const lists = {
      client_auth: ['client_secret_basic', 'client_secret_post', 'none'],
      auth_methods: ['bearer', 'password', 'client_credentials', 'userinfo', 'kong_oauth2', 'refresh_token'],
      bearer_token_param_type: ['header', 'query', 'body'],
      consumer_by: ['id', 'username', 'custom_id'],
      logout_methods: ['GET', 'POST', 'DELETE'],
    }
    await expectChoices(write, lists, true)
  })

  it('rejects a second value where only one would be used', async () => {
    const values = { client_id: 'a', client_secret: 'a', client_auth: 'none', logout_redirect_uri: issuer }
    const pages = { login_redirect_uri: '/a', unauthorized_redirect_uri: '/a' }
    for (const [name, value] of Object.entries({ ...values, ...pages }))
      await expectEach(write, 'refusal', [
        [{ [name]: [value] }, ''],
        [{ [name]: [value, value] }, name],
      ])
  })

  it('accepts a string as a list with one value, and an empty list as no value', async () => {
    const given = { client_secret: 's', client_auth: 'none', redirect_uri: `${issuer}/` }
    for (const isForm of [false, true])
      for (const [name, value] of Object.entries(given))
        expect((await write({ [name]: value }, isForm)).row[name]).deep.equal([value])
    expect((await write({ client_secret: [] })).row.client_secret).equal(null)
  })

  it('rejects malformed values, and reports their field', async () => {
    const wrong: [name: string, ...values: JsonObject[string][]][] = [
      ['issuer', null, 'id.test'],
      ['token_endpoint', 'ftp://id.test'],
      ['scopes_claim', [], null],
      ['leeway', -1, null],
      ['timeout', 0, null],
      ['session_cookie_name', 'a b', null],
      ['session_cookie_secure', 'yes'],
      ['session_cookie_domain', 'a.test; Secure', '; a.test', 'a..test', '..test'],
      ['upstream_id_token_header', 'X Id'],
      ['upstream_access_token_header', 'x:basic', 'x:bearer-y', ':bearer'],
      ['login_redirect_uri', ['page'], ['a/b'], ['/a b'], ['/é'], ['ftp://a.test/'], ['http://[']],
      ['unauthorized_redirect_uri', ['page']],
    ]
    for (const [name, ...values] of wrong)
      for (const value of values) await expectEach(write, 'refusal', [[{ [name]: value }, `config.${name}`]])
    await expectEach(write, 'refusal', [
      [{ session_cookie_domain: 'a b' }, 'expected a domain'],
      [{ login_redirect_uri: ['page'] }, 'expected a path or a URL'],
      [
        { session_cookie_domain: '.my-shop.example.test', upstream_access_token_header: 'X-Token:bearer' },
        '',
      ],
      [{ session_cookie_domain: 'localhost', session_cookie_secure: true }, ''],
      [{ login_redirect_uri: ['http://a.test/b'], unauthorized_redirect_uri: ['https://a.test/b?c'] }, ''],
    ])
  })

  it('needs a value for each sign-in parameter, and a method that can authenticate', async () => {
    const nobody = 'no caller would be able to authenticate'
    await expectEach(write, 'refusal', [
      [{ authorization_query_args_names: ['a'] }, 'the same length'],
      [{ authorization_query_args_values: ['a'] }, 'the same length'],
      [{ authorization_query_args_names: ['a'], authorization_query_args_values: ['b'] }, ''],
      [{ auth_methods: ['introspection'] }, ''],
      [{ auth_methods: ['session'] }, ''],
      [{ auth_methods: ['bearer'], client_id: null }, ''],
      [{ auth_methods: ['introspection', 'session'], client_id: null }, nobody],
    ])
  })

  it('adds session to auth_methods only if they include a sign-in but lack it', async () => {
    for (const auth_methods of [['bearer'], ['session', 'authorization_code']])
      expect((await write({ auth_methods })).row.auth_methods).deep.equal(auth_methods)
    expect((await write({ auth_methods: 'authorization_code' }, true)).row.auth_methods).include('session')
  })

  it('warns of risky settings, and of no others', async () => {
    const ofKong = ['password', 'client_credentials', 'userinfo', 'kong_oauth2', 'refresh_token']
    await expectEach(write, 'warnings', [
      [{}, ''],
      [{ ssl_verify: false }, 'anyone who can intercept traffic'],
      [{ session_cookie_same_site: 'Strict' }, 'use Lax'],
      [{ auth_methods: ['bearer', ...ofKong] }, ''],
      [{ auth_methods: ['bearer', 'userinfo', 'password'] }, 'a caller: password, userinfo'],
      [{ audience_required: null }, ''],
    ])
  })

  it('is rejected if nothing says which applications its bearer tokens are for', () => {
    const none = { client_id: null, audience_required: null }
    return expectEach(write, 'refusal', [
      [none, 'audience_required'],
      [{ ...none, audience_required: [] }, 'audience_required'],
      [{ ...none, audience_claim: ['hd'], audience_required: ['example.test'] }, 'audience_required'],
      [{ ...none, audience_claim: ['iss'], audience_required: [issuer] }, ''],
      [{ ...none, roles_claim: ['azp'], roles_required: ['app'] }, ''],
      [{ client_id: null }, ''],
      [{ audience_required: null }, ''],
    ])
  })

  it('hides only the credentials of the client and the session secret from read-only tokens', () => {
    expect(maskedStringsOf(openidConnect)).members(['client_id', 'client_secret', 'session_secret'])
  })

  it('takes the credentials of the client from a vault, and stores its secrets encrypted', () => {
    const { client_id, client_secret, session_secret } = openidConnect.schema?.fields.config?.fields ?? {}
    expect(client_id?.elements).include({ referenceable: true })
    for (const field of [client_secret?.elements, session_secret])
      expect(field).include({ referenceable: true, encrypted: true })
  })

  it('counts as identifying a consumer only with consumer_claim', () => {
    const roles = [null, [], ['sub']].map((consumer_claim) => roleOf('openid-connect', { consumer_claim }))
    expect(roles).deep.equal(['identifies', 'identifies', 'finds-consumers'])
  })

  describe('from Kong Enterprise', () => {
    const unsupported = 'Troop does not support this Kong field'
    const anywhere = ['body', 'header', 'query']
    const defaults = {
      authorization_cookie_path: '/',
      client_credentials_param_type: anywhere,
      enable_hs_signatures: false,
      forbidden_error_message: 'Forbidden',
      id_token_param_type: anywhere,
      introspection_accept: 'application/json',
      introspection_hint: 'access_token',
      introspection_token_param_name: 'token',
      jwt_session_claim: 'sid',
      login_methods: ['authorization_code'],
      proof_of_possession_dpop: 'off',
      proof_of_possession_mtls: 'off',
      response_mode: 'query',
      response_type: ['code'],
      revocation_token_param_name: 'token',
      session_audience: 'default',
      session_cookie_path: '/',
      unauthorized_destroy_session: true,
      unauthorized_error_message: 'Unauthorized',
      userinfo_accept: 'application/json',
      verify_signature: true,
    }

    it('drops fields that have their default or no value', async () => {
      const unset = { domains: [], max_age: null, consumer_claims: [], upstream_headers: null }
      const records = { token_exchange: { subject_token_issuers: [] }, principals: {} }
      const { row } = await write({})
      expect((await write({ ...defaults, ...unset, ...records })).row).deep.equal(row)
    })

    it('declares the type of each field, so that forms and files are read accordingly', () => {
      const aliases = openidConnect.schema?.fields.config?.shorthand_fields
      for (const [name, usual] of Object.entries(defaults))
        expect(aliases?.[name]?.type, name).equal(Array.isArray(usual) ? 'array' : typeof usual)
    })

    it('drops these defaults from a form too, where all values are strings', async () => {
      const form = {
        verify_signature: 'true',
        reverify: 'false',
        response_type: 'code',
        response_mode: 'query',
      }
      const strings = { session_audience: 'default', session_storage: 'redis' }
      expect((await write({ ...form, ...strings }, true)).refusal).equal('')
    })

    it('rejects any non-default value, since the check that it asks for would be missing', async () => {
      const others = Object.entries(defaults).map(([name, usual]) => ({
        [name]: typeof usual === 'boolean' ? !usual : 'other',
      }))
      const records: JsonObject[] = [
        { proof_of_possession_mtls_from_header: { certificate_header_name: 'X-Cert' } },
        { token_exchange: { subject_token_issuers: [{ issuer }] } },
        { principals: 'all' },
      ]
      for (const config of [...others, ...records])
        await expectEach(write, 'refusal', [[config, unsupported]])
    })

    it('rejects the newer forms of fields unless all of their content can be kept', async () => {
      const flat = { header: 'X-A', path: ['a'] }
      const entries = [null, { path: ['a'] }, { header: 'X-B', path: 'b' }, { header: 'X-B', path: [] }]
      await expectEach(write, 'refusal', [
        [{ consumer_claims: ['sub'] }, 'only with a single path'],
        [{ consumer_claims: 'sub' }, 'only with a single path'],
        [{ upstream_headers: 'X-A' }, 'only with single-name paths'],
        ...entries.map(
          (entry) => [{ upstream_headers: [flat, entry] }, 'single-name paths'] as Cases[number],
        ),
      ])
    })

    it('drops the fields that Kong 3.2 renamed from a file only at their defaults', async () => {
      const former = {
        authorization_cookie_httponly: true,
        authorization_cookie_lifetime: 600,
        authorization_cookie_samesite: 'off',
        session_cookie_httponly: true,
        session_cookie_samesite: 'Lax',
        session_memcache_port: 11_211,
      }
      expect(await fileErrorsOf('openid-connect', { issuer, client_id: 'gateway', ...former })).equal('')
      expect(await fileErrorsOf('openid-connect', { issuer, session_cookie_httponly: false })).include(
        unsupported,
      )
    })
  })
})

describe('the configuration of oidc', () => {
  const write = (config: JsonObject) =>
    writeConfig('oidc', { discovery: issuer, client_id: 'gateway', client_secret: 'secret', ...config })

  it("has the community plugin's defaults, except that it verifies certificates", async () => {
    expect((await write({})).row).deep.include({
      ssl_verify: 'yes',
      bearer_only: 'no',
      token_endpoint_auth_method: 'client_secret_post',
      bearer_jwt_auth_signing_algs: ['RS256'],
      scope: 'openid',
      response_type: 'code',
      unauth_action: 'auth',
      groups_claim: 'groups',
    })
  })

  it('accepts only the known values in enum fields', () =>
    expectChoices(write, {
      bearer_only: ['yes', 'no'],
      unauth_action: ['auth', 'deny'],
      response_type: ['code'],
    }))

  it('rejects missing and malformed values, and its own proxy settings', async () => {
    const wrong = {
      discovery: 'id.test',
      client_id: null,
      client_secret: null,
      filters: '^/a,[b',
      ignore_auth_filters: '[',
      redirect_uri: 'callback',
      redirect_uri_path: 'callback',
      redirect_after_logout_uri: 'bye',
      http_proxy: 'http://proxy.test',
      https_proxy: 'http://proxy.test',
    }
    for (const [name, value] of Object.entries(wrong))
      await expectEach(write, 'refusal', [[{ [name]: value }, `config.${name}: `]])
    await expectEach(write, 'refusal', [[{ https_proxy: issuer }, 'does not support this Kong field']])
  })

  it('warns of risky settings and of those without an effect', () =>
    expectEach(write, 'warnings', [
      [{}, ''],
      [{ ssl_verify: 'no' }, 'anyone who can intercept traffic'],
      [{ use_jwks: 'yes' }, 'use_jwks has no effect'],
      [{ use_jwks: 'yes', bearer_jwt_auth_enable: 'yes' }, ''],
      [{ bearer_only: 'yes', bearer_jwt_auth_enable: 'yes' }, ''],
      [{ redirect_uri: 'https://app.test' }, 'the issuer receives https://app.test/'],
      [{ redirect_uri: '/callback' }, ''],
    ]))

  it('hides only the credentials of the client and the session secret from read-only tokens', () => {
    expect(maskedStringsOf(oidc)).members(['client_id', 'client_secret', 'session_secret'])
  })

  it('counts as a security plugin that identifies no consumers', () => {
    expect(roleOf('oidc', {})).equal('identifies')
  })
})
