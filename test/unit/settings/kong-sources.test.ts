// kong.conf and `KONG_…_FILE`, through the table of Kong's variables.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { loadConfig } from '../../../src/settings/config.ts'

describe("the sources of Kong's settings", () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-kong-conf-'))
    await writeFile(join(dir, 'secret'), 'from # a file\n')
  })
  after(() => rm(dir, { recursive: true }))

  async function load(conf: string, variables: Record<string, string> = {}) {
    await writeFile(join(dir, 'kong.conf'), conf)
    const env = { TROOP_KONG_ENV: 'true', TROOP_KONG_CONF: 'kong.conf', ...variables }
    return (await loadConfig({ path: '/dev/null', env, cwd: dir })).config
  }

  const failureOf = (...input: Parameters<typeof load>) => load(...input).catch((error) => error)

  it('read kong.conf with comments, escapes and the line ends of Windows', async () => {
    const config = await load('#pg_port = 1\r\n  pg_host=db   # ours\r\n\r\npg_password = a\\#b=c#d\r\n')
    expect(config).to.include({ 'postgres.host': 'db', 'postgres.port': 5432, 'postgres.password': 'a#b=c' })
  })

  it('let a variable override kong.conf, even an empty one', async () => {
    const config = await load('pg_host = db\npg_port = 1', { KONG_PG_HOST: 'other', KONG_PG_PORT: '' })
    expect(config).to.include({ 'postgres.host': 'other', 'postgres.port': 5432 })
  })

  it('reject an unsupported security setting in kong.conf, with its line', async () => {
    const { faults } = await failureOf('\nnginx_proxy_deny = all')
    expect(faults[0]).to.include({ property: 'KONG_NGINX_PROXY_DENY', place: `${dir}/kong.conf:2` })
  })

  it('reject a kong.conf that is specified but missing, and read none without kong_env', async () => {
    const missing = { TROOP_KONG_CONF: 'other.conf' }
    expect((await failureOf('', missing)).code).to.equal('configuration-missing')
    expect((await load('', { ...missing, TROOP_KONG_ENV: 'false' })).kong_env).to.equal(false)
  })

  it('take a value from the file that a variable points to', async () => {
    const config = await load('pg_password = old', { KONG_PG_PASSWORD_FILE: 'secret' })
    expect(config['postgres.password']).to.equal('from # a file')
  })

  it('reject a _FILE variable if its file is missing, or if the value is given too', async () => {
    const missing = await failureOf('', { KONG_PG_PASSWORD_FILE: 'other' })
    expect(missing.faults[0]).to.include({ reason: 'there is no such file' })
    const both = await failureOf('', { KONG_PG_PASSWORD_FILE: 'secret', KONG_PG_PASSWORD: 'a' })
    expect(both.faults[0]).to.include({ reason: 'KONG_PG_PASSWORD is also set' })
  })

  it('apply KONG_DECLARATIVE_CONFIG_STRING only without a database and without a declarative file', async () => {
    const text = { KONG_DECLARATIVE_CONFIG_STRING: '{"_format_version":"3.0"}' }
    expect((await load('database = off', text)).apply_text).to.equal(text.KONG_DECLARATIVE_CONFIG_STRING)
    expect((await load('database = postgres', text)).apply_text).to.equal(undefined)
    expect((await load('database = off\ndeclarative_config = a.yml', text)).apply_text).to.equal(undefined)
  })
})
