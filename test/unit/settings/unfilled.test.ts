// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the tests are about such texts
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { loadConfig, rotatedConfig } from '../../../src/settings/config.ts'
import { describeIssues } from '../../../src/settings/errors.ts'

const token = '0123456789abcdef0123'
const kong = { TROOP_KONG_ENV: 'true', KONG_PG_HOST: 'db' }

describe('the check for unfilled placeholders in settings', () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-unfilled-'))
  })
  after(() => rm(dir, { recursive: true }))

  const write = (name: string, text: string) => writeFile(join(dir, name), text)
  const load = async (text: string, env = {}) => {
    await write('troop.yml', text)
    return loadConfig({ path: 'troop.yml', env, cwd: dir })
  }
  const refusal = (text: string, env = {}) =>
    load(text, env).then(
      () => `accepted: ${text} ${Object.keys(env)}`,
      ({ faults, hint }) => (faults ? JSON.stringify(describeIssues(faults)) : hint),
    )

  for (const text of ['${TOKEN}', '${token:-none}', '$(TOKEN)', '{{token}}', '{{ a.b }}', '<no value>'])
    it(`rejects ${text} from each source`, async () => {
      await write('secret', `${text}\n`)
      const cases: [string, object?][] = [
        [`admin_api_token: ${text}`],
        [`admin_api_tokens: ['ci:${text}']`],
        [`working_dir: '/var/${text}/troop'`],
        [`postgres: {url: 'postgres://me:${text}@db/troop'}`],
        [`admin_gui_auth_conf: {client_secret: '${text}'}`],
        ['postgres: {password_file: secret}'],
        ['', { TROOP_ADMIN_API_READ_TOKENS: `${token},ci:${text}` }],
        ['', { TROOP_ADMIN_API_TOKEN: `"${text}"` }],
        ['', { TROOP_ADMIN_API_TOKENS: '{vault://env/all}', ALL: `${text},${token}` }],
        ['', { ...kong, KONG_PG_PASSWORD: text }],
        ['', { ...kong, KONG_PG_SSL_REQUIRED: text }],
      ]
      for (const one of cases) expect(await refusal(...one)).to.include('unfilled placeholder')
    })

  it('accepts no placeholder line of a token file as a token, even while the node runs', async () => {
    await write('tokens', `old:${token}x`)
    const { config } = await load('admin_api_tokens_file: tokens')
    await write('tokens', `a:{{a_token}}\nb: {vault://env/b}\n$CI_TOKEN\nok:${token}`)
    const rotated = await rotatedConfig(config)
    expect(rotated.config.admin_api_tokens).to.deep.equal([`ok:${token}`])
    expect(rotated.warnings).to.have.length(3)
  })

  it('resolves references in secret settings', async () => {
    await mkdir(join(dir, 'vault'))
    await write('vault/db', 'hush\n')
    const text = `vault_fs_prefix: vault\nvault_env_prefix: my_\nadmin_api_token: {vault://env/token}
admin_api_tokens: ['ci:{vault://env/token}']\npostgres: {password: '{vault://fs/db}'}`
    expect((await load(text, { MY_TOKEN: token })).config).to.deep.include({
      admin_api_token: token,
      admin_api_tokens: [`ci:${token}`],
      'postgres.password': 'hush',
    })
    expect(await refusal(text)).to.include('refers to MY_TOKEN, which is not set')
  })

  it('rejects references in other settings, and for the keyring', async () => {
    for (const name of ['postgres.user', 'keyring_keys'])
      expect(await refusal(`${name}: '{vault://env/x}'`, { X: 'x' })).to.include('not resolved here')
  })

  it('keeps real secrets with dollars and braces, and warns if they are ambiguous', async () => {
    for (const secret of ['pa$$word', '$ecret', 'a${b}c', '{x}', 'a{{b}}c', '$2b$10$abc', '$SECRET']) {
      const env = { TROOP_ADMIN_API_TOKEN: secret, TROOP_POSTGRES_PASSWORD: secret }
      const { config, warnings } = await load('', env)
      expect(config).to.include({ admin_api_token: secret, 'postgres.password': secret })
      expect(JSON.stringify(warnings).includes('placeholder')).to.equal(secret === '$SECRET')
    }
  })

  it('ignores a placeholder that a variable overrides', async () => {
    const { config } = await load('admin_api_token: ${TOKEN}', { TROOP_ADMIN_API_TOKEN: token })
    expect(config.admin_api_token).to.equal(token)
  })

  it('does not fall back to the default for a template, an unknown YAML tag, or an empty token or server', async () => {
    expect(await refusal('postgres: {{ postgres }}')).to.include('must be a table')
    expect(await refusal('trusted_ips: !ENV IPS')).to.include('tag meant for another tool')
    for (const value of ['', '#hush', '&hush', '!hush'])
      expect(await refusal(`admin_api_token: ${value}`)).to.include('would not require a token')
    expect(await refusal('admin_api_token: null')).to.include('accepted')
    expect(await refusal('', { TROOP_ADMIN_API_TOKENS_FILE: '' })).to.include('would not require a token')
    expect(await refusal('', { TROOP_ADMIN_API_TOKEN: '' }))
      .to.include('admin_api_insecure')
      .and.not.include('quotes')
    expect(await refusal('postgres: {embedded_dir: new}', { TROOP_POSTGRES_URL: '' })).to.include(
      'database: off',
    )
    const unused = { TROOP_POSTGRES_URL: '', TROOP_ADMIN_API_TOKENS: '', TROOP_KEYRING_KEYS: '' }
    for (const database of ['database: off', 'postgres: {host: db}'])
      expect(await refusal(`admin_api_token: ${token}\n${database}`, unused)).to.include('accepted')
  })

  it('only warns of empty values that grant no access and hide no data', async () => {
    const readers = await load('', { TROOP_ADMIN_API_READ_TOKENS: '' })
    expect(JSON.stringify(readers.warnings)).to.include('admin_api_read_tokens')
    await mkdir(join(dir, 'used', 'data'), { recursive: true })
    const server = await load('postgres: {embedded_dir: used}', { TROOP_POSTGRES_URL: '' })
    expect(JSON.stringify(server.warnings)).to.include('starts only if that has routes')
  })

  it('rejects what envsubst leaves of a token whose variable is not set', async () => {
    for (const rest of ['ci:', 'ann@example.com:', '""', 'ci:""', '"ci:"']) {
      expect(await refusal(`admin_api_tokens: [${token}, '${rest}']`)).to.include('has an empty token')
      expect(await refusal('', { TROOP_ADMIN_API_TOKEN: rest })).to.include('has an empty token')
      await write('tokens', rest)
      expect((await load('admin_api_tokens_file: tokens')).config.admin_api_tokens).to.be.empty
    }
    expect(await refusal("admin_api_token: 'ci:x7&Kq!9zR2m:'")).to.include('accepted')
  })

  it('treats a list of nothing but commas as empty', async () => {
    expect(await refusal('admin_api_tokens: ", "')).to.include('would not require a token')
    expect(await refusal('', { TROOP_ADMIN_API_TOKENS: ',' })).to.include('would not require a token')
  })

  it('rejects a token with nested or joined placeholders, or with digits in their names', async () => {
    for (const text of ['${TOKEN:-${OTHER}}', 'prod-${CI_TOKEN}', 'ci:$K8S_TOKEN', '$CI_TOKEN_2'])
      expect(await refusal(`admin_api_token: ${text}`)).to.include('unfilled placeholder')
  })

  it('rejects a placeholder within a URL of the sign-in', async () => {
    const text = "admin_gui_auth_conf: {issuer: 'https://idp.test/realms/${REALM}'}"
    expect(await refusal(text)).to.include('unfilled placeholder')
  })

  it('rejects an unknown YAML tag on a list, and within a list or a mapping', async () => {
    const texts = [
      'admin_api_tokens: [!ENV CI_TOKEN]',
      'admin_api_tokens: !ENV [CI_TOKEN, none]',
      'admin_gui_auth_conf: {client_secret: !secret oidc}',
    ]
    for (const text of texts) expect(await refusal(text)).to.include('tag meant for another tool')
  })

  it('resolves the alias of a reference without quotes', async () => {
    const text = 'admin_api_token: &same {vault://env/x}\npostgres: {password: *same}'
    expect((await load(text, { X: token })).config['postgres.password']).to.equal(token)
  })

  it('does not start the embedded Postgres for an empty KONG_PG_HOST, unless the database is off', async () => {
    const env = { ...kong, KONG_PG_HOST: '' }
    expect(await refusal('', env)).to.match(/embedded Postgres.*KONG_PG_HOST/)
    expect(await refusal('', { ...env, KONG_DATABASE: 'off' })).to.include('accepted')
    expect(await refusal('', { KONG_PG_HOST: '' })).to.include('accepted')
  })

  it('accepts an empty token on a node without an Admin API', async () => {
    const env = { ...kong, KONG_ADMIN_LISTEN: 'off', TROOP_ADMIN_API_TOKEN: '' }
    expect(await refusal('', env)).to.include('accepted')
    expect(await refusal('admin_api_listen: 127.0.0.1:8001', env)).to.include('would not require a token')
  })

  it('does not mistake an nginx variable for a placeholder', async () => {
    const env = { ...kong, KONG_NGINX_PROXY_RETURN: '403 ${host}' }
    expect(await refusal('', env)).to.include('cannot run this nginx directive')
  })

  it('quotes no secret that YAML mistakes for syntax', async () => {
    for (const secret of ['|hush', '>hush', '!a!hush', '!hush!', '| hush', ']hush'])
      expect(await refusal(`admin_api_token: ${secret}`))
        .to.include('line 1')
        .and.not.include('hush')
  })

  it('suggests a remedy for common mistakes in the file', async () => {
    const meant = {
      pg_host: 'postgres.host',
      drain_delay: 'proxy.drain_delay',
      access_log: 'proxy.access_log',
    }
    for (const [typed, name] of Object.entries(meant))
      expect(await refusal(`${typed}: x`)).to.include(`did you mean ${name}?`)
    expect(await refusal('_format_version: "3.0"\nservices: []')).to.include('file contains entities')
    const twice = 'cluster: {ack_timeout: 2s}\ncluster: {ttl_on_failure: 90}'
    expect((await load(twice)).config).to.include({
      'cluster.ack_timeout': 2000,
      'cluster.ttl_on_failure': 90,
    })
    expect(await refusal(`${twice}\ncluster: {ack_timeout: 3s}`)).to.include('ack_timeout: is set 2 times')
  })
})
