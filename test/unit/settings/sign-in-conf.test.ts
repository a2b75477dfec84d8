import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { loadConfig, maskConfiguration, signInOf, withoutSecrets } from '../../../src/settings/config.ts'
import { type ConfigurationInvalid, describeIssues } from '../../../src/settings/errors.ts'

type Variables = Record<string, string>

const conf = {
  issuer: 'https://id.example.com/realms/company',
  client_id: 'troop',
  client_secret: 'hush',
  redirect_uri: 'https://admin.example.com',
}
const token = { TROOP_ADMIN_API_TOKEN: 'a-token-for-emergencies' }
const switchedOn = { ...token, TROOP_ENFORCE_RBAC: 'on', TROOP_ADMIN_GUI_AUTH: 'openid-connect' }
const withConf = (members: JsonObject) => ({
  ...switchedOn,
  TROOP_ADMIN_GUI_AUTH_CONF: JSON.stringify({ ...conf, ...members }),
})

describe('the settings of the sign-in to the Admin UI', () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-sign-in-'))
  })
  after(() => rm(dir, { recursive: true }))

  async function load(env: Variables, file = '') {
    await writeFile(join(dir, 'troop.yml'), file)
    return loadConfig({ path: 'troop.yml', env, cwd: dir })
  }
  const faultsOf = (env: Variables, file?: string) =>
    load(env, file).then(
      () => expect.fail('the settings were accepted'),
      ({ faults }: ConfigurationInvalid) =>
        describeIssues(faults)
          .map(({ cause }) => cause)
          .join('\n'),
    )

  it('let no other group grant a role once roles are mapped', async () => {
    const isOnlyMapped = async (more: Parameters<typeof withConf>[0]) =>
      signInOf((await load(withConf(more))).config)?.onlyMappedRoles
    const roles = { platform: 'admin' }
    expect(await isOnlyMapped({ roles })).to.equal(true)
    expect(await isOnlyMapped({ roles, only_mapped_roles: false })).to.equal(undefined)
    expect(await isOnlyMapped({ roles: undefined as never })).to.equal(undefined)
  })

  it('accept only_mapped_roles, and reject a value for it that is not a boolean', async () => {
    const members = Object.entries(conf).map(([name, value]) => `  ${name}: ${value}\n`)
    const file = `admin_gui_auth_conf:\n${members.join('')}  only_mapped_roles: true`
    for (const { config } of [
      await load(switchedOn, file),
      await load(withConf({ only_mapped_roles: true })),
    ])
      expect(signInOf(config)).to.include({ onlyMappedRoles: true })
    expect(await faultsOf(withConf({ only_mapped_roles: 'ture' }))).to.include('must be true or false')
  })

  it('accept a mapping with numbers as they were typed, fill in the defaults, and show no secret', async () => {
    const file = `admin_gui_auth_conf:
      issuer: ${conf.issuer}
      client_id: 012345678901234567890
      client_secret: hush
      redirect_uri: ${conf.redirect_uri}
      roles: { platform: admin, ann@example.com: [read-only, consumer-admin] }`
    const { config } = await load(switchedOn, file)
    expect(signInOf(config)).to.deep.equal({
      issuer: conf.issuer,
      clientId: '012345678901234567890',
      clientSecret: 'hush',
      redirectUri: 'https://admin.example.com',
      scopes: ['openid', 'email', 'profile'],
      adminClaim: 'email',
      groupsClaim: ['groups'],
      roles: [
        ['platform', 'admin'],
        ['ann@example.com', 'read-only'],
        ['ann@example.com', 'consumer-admin'],
      ],
      onlyMappedRoles: true,
    })
    expect(JSON.stringify([maskConfiguration(config), withoutSecrets(config)])).not.to.include('hush')
  })

  it("accept Kong's variables, with single-element lists", async () => {
    const { config } = await load({
      ...token,
      TROOP_KONG_ENV: 'true',
      TROOP_ENFORCE_RBAC: 'on',
      KONG_ADMIN_GUI_AUTH: 'openid-connect',
      KONG_ADMIN_GUI_AUTH_CONF: JSON.stringify({
        issuer: conf.issuer,
        client_id: ['troop'],
        client_secret: ['hush'],
        redirect_uri: [conf.redirect_uri],
        admin_claim: ['upn'],
        authenticated_groups_claim: ['realm_access', 'roles'],
      }),
    })
    expect(signInOf(config)).to.deep.include({
      clientId: 'troop',
      clientSecret: 'hush',
      redirectUri: conf.redirect_uri,
      adminClaim: 'upn',
      groupsClaim: ['realm_access', 'roles'],
    })
  })

  it('accept JSON from a file as Windows saves it, and from a variable in quotes', async () => {
    await writeFile(join(dir, 'conf'), `\ufeff${JSON.stringify(conf, null, 2).replaceAll('\n', '\r\n')}\r\n`)
    const quoted = `'${JSON.stringify(conf)}'`
    for (const env of [{ TROOP_ADMIN_GUI_AUTH_CONF_FILE: 'conf' }, { TROOP_ADMIN_GUI_AUTH_CONF: quoted }])
      expect(signInOf((await load({ ...switchedOn, ...env })).config)).to.include({ clientSecret: 'hush' })
  })

  it('report all unknown and invalid members at once', async () => {
    const faults = await faultsOf(
      withConf({
        ssl_verify: false,
        scope: 'email',
        issuer: 'id.example.com',
        client_id: ['one', 'two'],
        client_secret: '',
        redirect_uri: 'http://localhost:8001/auth',
        roles: { platform: 'root' },
      }),
    )
    expect(faults.split('; ')).to.deep.equal([
      'admin_gui_auth_conf: has the unknown field ssl_verify',
      'has the unknown field scope (did you mean scopes?)',
      'issuer must be a URL that begins with https:// or http://, without #',
      'client_id accepts only one value',
      'client_secret must be a non-empty string',
      'redirect_uri must be the address of the Admin UI, without /auth',
      'roles must map "platform" to one of super-admin, admin, consumer-admin, read-only (got ******, TROOP_ADMIN_GUI_AUTH_CONF)',
    ])
    expect(await faultsOf(withConf({ redirect_uri: null }))).to.include('redirect_uri is missing')
  })

  it('quote no secret from a value that is malformed', async () => {
    const notJson = await faultsOf({ ...switchedOn, TROOP_ADMIN_GUI_AUTH_CONF: '{"client_secret": hush}' })
    expect(notJson).to.include('or JSON').and.not.include('hush')
    const noBlank = await faultsOf(switchedOn, 'admin_gui_auth_conf: { client_secret:hush }')
    expect(noBlank).to.include('unknown field client_secret…').and.not.include('hush')
  })

  it('require admin_gui_auth, admin_gui_auth_conf and enforce_rbac together', async () => {
    expect(await faultsOf({ ...token, TROOP_ADMIN_GUI_AUTH: 'openid-connect' })).to.equal(
      'admin_gui_auth: requires enforce_rbac, requires admin_gui_auth_conf',
    )
    const { config, notices } = await load({ ...withConf({}), TROOP_ADMIN_GUI_AUTH: '' })
    expect(signInOf(config)).to.equal(undefined)
    expect(notices.map(({ property }) => property)).to.include('admin_gui_auth_conf')
  })

  it('ignore KONG_ADMIN_GUI_AUTH_CONF if it is set alone, as earlier versions did', async () => {
    const { notices } = await load({ TROOP_KONG_ENV: 'true', KONG_ADMIN_GUI_AUTH_CONF: '{"ldap_host": "a"}' })
    expect(notices.map(({ property }) => property)).to.include('KONG_ADMIN_GUI_AUTH_CONF')
  })
})
