import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { loadConfig, maskConfiguration, rotatedConfig, withoutSecrets } from '../../../src/config/config.ts'
import type { ConfigurationInvalid } from '../../../src/config/errors.ts'

describe('secrets in the settings', () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-secrets-'))
  })
  after(() => rm(dir, { recursive: true }))

  const load = (env: Record<string, string>) => loadConfig({ path: '/dev/null', env, cwd: dir })
  const write = (name: string, text: string) => writeFile(join(dir, name), text)
  const reasons = (env: Record<string, string>) =>
    load(env).then(
      () => expect.fail('the settings were accepted'),
      ({ faults }: ConfigurationInvalid) => faults.map(({ reason }) => reason).join(),
    )

  it('come from files without the last line ends, and are shown nowhere', async () => {
    await write('password', ' hush \r\n\n')
    await write('tokens', 'ann:hush1\r\nbob:hush2\n')
    await write('url', 'postgres://me@one:1,two:2/db?sslpassword=hush\n')
    const { config } = await load({
      TROOP_POSTGRES_PASSWORD_FILE: 'password',
      TROOP_ADMIN_API_TOKENS_FILE: 'tokens',
      TROOP_POSTGRES_URL_FILE: 'url',
      TROOP_ADMIN_LISTEN: '0.0.0.0:8002',
    })
    expect(config).to.deep.include({
      'postgres.password': ' hush ',
      admin_api_tokens: ['ann:hush1', 'bob:hush2'],
      ...{ database: 'postgres', 'postgres.host': 'one', 'postgres.user': 'me' },
    })
    expect(JSON.stringify([maskConfiguration(config), withoutSecrets(config)])).not.to.include('hush')
  })

  it('are refused if the file is missing, empty or not valid, or if both forms are given', async () => {
    await write('empty', '\n')
    await write('text', 'hush')
    expect(await reasons({ TROOP_ADMIN_API_TOKEN_FILE: 'missing' })).to.include('cannot be read')
    expect(await reasons({ TROOP_ADMIN_API_TOKENS_FILE: 'empty' })).to.equal('the file is empty')
    expect(await reasons({ TROOP_CLUSTER_ENCRYPT_FILE: 'text' })).to.equal(
      'its content must be 16 or 32 bytes in base64',
    )
    expect(await reasons({ TROOP_POSTGRES_PASSWORD_FILE: 'text', TROOP_POSTGRES_PASSWORD: 'a' })).to.include(
      'is given too',
    )
  })

  it('keep their value while the file is empty', async () => {
    await write('tokens', 'one')
    const { config } = await load({ TROOP_ADMIN_API_TOKENS_FILE: 'tokens' })
    await write('tokens', '')
    const after = await rotatedConfig(config)
    expect(after.config.admin_api_tokens).to.deep.equal(['one'])
    expect(after.faults).to.have.length(1)
  })

  it('take a new password from a URL, but no other server', async () => {
    await write('url', 'postgres://me:old@db/x')
    const { config } = await load({ TROOP_POSTGRES_URL_FILE: 'url' })
    await write('url', 'postgres://me:new@db/x')
    expect((await rotatedConfig(config)).config['postgres.url']).to.equal('postgres://me:new@db/x')
    await write('url', 'postgres://me:new@other/x')
    expect((await rotatedConfig(config)).config['postgres.url']).to.equal('postgres://me:old@db/x')
  })

  it('name the settings that a URL leaves without effect', async () => {
    const env = {
      TROOP_POSTGRES_URL: 'postgres://me:a@db',
      TROOP_POSTGRES_PASSWORD: 'b',
      TROOP_POSTGRES_PORT: '7',
    }
    const notices = (await load(env)).notices.filter(({ reason }) => reason.includes('postgres.url'))
    expect(notices.map(({ property }) => property)).to.deep.equal(['postgres.password'])
  })

  it('are explained by an example that is not masked', async () => {
    expect(await reasons({ TROOP_POSTGRES_READ_URL: 'db' })).to.include('postgres://user@host:5432/database')
    expect(await reasons({ TROOP_POSTGRES_URL: 'host=db target_session_attrs=standby' })).to.include(
      'must write',
    )
  })
})
