import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  type Config,
  loadConfig,
  maskConfiguration,
  reloadedConfig,
  rotatedConfig,
  withoutSecrets,
} from '../../../src/settings/config.ts'
import type { ConfigurationInvalid } from '../../../src/settings/errors.ts'

const [one, two] = ['hush-0123456789abcdef', 'hush#fedcba9876543210']
const keys = [Buffer.alloc(32, 1), Buffer.alloc(16, 2)].map((bytes) => bytes.toString('base64'))

const savedForms: Record<string, (text: string) => string | Buffer> = {
  'UTF-8': (text) => text,
  CRLF: (text) => text.replaceAll('\n', '\r\n'),
  CR: (text) => text.replaceAll('\n', '\r'),
  'a byte order mark': (text) => `\ufeff${text}`,
  'UTF-16 LE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16 BE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  'Latin-1': (text) => Buffer.from(text, 'latin1'),
  'Latin-1 after the byte order mark of UTF-8': (text) => Buffer.from(`\xef\xbb\xbf${text}`, 'latin1'),
}

describe('secrets in the settings', () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-secrets-'))
  })
  after(() => rm(dir, { recursive: true }))

  const load = (env: Record<string, string>) => loadConfig({ path: '/dev/null', env, cwd: dir })
  const write = (name: string, text: string | Buffer) => writeFile(join(dir, name), text)
  const reasons = (env: Record<string, string>) =>
    load(env).then(
      () => expect.fail('the settings were accepted'),
      ({ faults }: ConfigurationInvalid) => faults.map(({ reason }) => reason).join(),
    )

  it('come from files without trailing newlines, and are shown nowhere', async () => {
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
      database: 'postgres',
      'postgres.host': 'one',
      'postgres.user': 'me',
    })
    expect(JSON.stringify([maskConfiguration(config), withoutSecrets(config)])).not.to.include('hush')
  })

  it('are rejected if the file is missing, empty or not valid, or if both forms are given', async () => {
    await write('empty', '\n')
    await write('text', 'hush')
    expect(await reasons({ TROOP_ADMIN_API_TOKEN_FILE: 'missing' })).to.include('cannot be read')
    expect(await reasons({ TROOP_CLUSTER_ENCRYPT_FILE: 'empty' })).to.equal('the file is empty')
    expect(await reasons({ TROOP_CLUSTER_ENCRYPT_FILE: 'text' })).to.equal(
      'line 1 must be 16 or 32 bytes in base64',
    )
    expect(await reasons({ TROOP_POSTGRES_PASSWORD_FILE: 'text', TROOP_POSTGRES_PASSWORD: 'a' })).to.include(
      'is also set',
    )
  })

  for (const [form, save] of Object.entries(savedForms)) {
    it(`skip comments and whitespace in tokens and keys that are saved with ${form}`, async () => {
      const comments = `# Team Zürich, payments\n\n  #ben:${one}\n# ${keys[1]}\n`
      await write(
        'tokens',
        save(`${comments}fay : ${one} # new, ok\n\tgus@example.com:${two}, ${one},#${two}`),
      )
      await write('token', save(`${comments}ann: ${one},x\n`))
      await write('keys', save(`${comments}${keys[0]}  # new\n ${keys[1]},\n`))
      const { config, warnings } = await load({
        TROOP_ADMIN_API_READ_TOKENS_FILE: 'tokens',
        TROOP_ADMIN_API_TOKEN_FILE: 'token',
        TROOP_CLUSTER_ENCRYPT_FILE: 'keys',
      })
      expect(config).to.deep.include({
        admin_api_read_tokens: [`fay:${one}`, `gus@example.com:${two}`, one],
        admin_api_token: `ann:${one},x`,
        'cluster.encrypt': keys,
      })
      expect(warnings.filter(({ property }) => property.endsWith('_file'))).to.deep.equal([])
    })
  }

  it('accept no token from an invalid line, keep no removed token, and quote no secret', async () => {
    await write('tokens', `removed:${one}`)
    const { config } = await load({ TROOP_ADMIN_API_TOKENS_FILE: 'tokens' })
    for (const [line, reason] of [
      [`Erin Berg:${one}`, 'cannot contain spaces'],
      ['payments, and others', 'cannot contain spaces'],
      [`: ${one}`, 'cannot contain spaces'],
      ['fay: # has left', 'no token follows'],
      [`jürgen:${one}`, 'ASCII'],
      ['h\0u\0', 'UTF-8'],
      [`//carl:${one}`, 'must begin with #'],
      [`;carl:${one}`, 'must begin with #'],
      ['[payments]', 'must begin with #'],
      ['-'.repeat(20), 'must begin with #'],
    ]) {
      await write('tokens', `ann:${two}\n${line}\n`)
      const after = await rotatedConfig(config)
      expect(after.config.admin_api_tokens, line).to.deep.equal([`ann:${two}`])
      expect(after.warnings[0]?.reason).to.include('line 2 grants no access').and.include(reason)
      expect(JSON.stringify(after.warnings)).not.to.include('hush')
    }
  })

  it('admit nobody if the token file is emptied or deleted', async () => {
    const env = { TROOP_ADMIN_API_TOKENS_FILE: 'tokens', TROOP_ADMIN_API_TOKEN_FILE: 'tokens' }
    const nobody = { admin_api_tokens: [], admin_api_token: undefined }
    await write('tokens', one)
    const { config } = await load(env)
    await write('tokens', '')
    expect((await rotatedConfig(config)).config).to.deep.include(nobody)
    expect((await load({ ...env, TROOP_ADMIN_LISTEN: '0.0.0.0:8002' })).config).to.deep.include(nobody)
    await rm(join(dir, 'tokens'))
    expect((await rotatedConfig(config)).config).to.deep.include(nobody)
  })

  it('warn of short tokens, of an invalid name, and of several lines for one token', async () => {
    await write('tokens', `a-long-name-does-not-help:hush\nci/cd:${one}`)
    const { warnings } = await load({
      TROOP_ADMIN_API_TOKEN_FILE: 'tokens',
      TROOP_ADMIN_API_TOKENS_FILE: 'tokens',
      TROOP_ADMIN_API_READ_TOKENS: 'hush',
    })
    expect(warnings.map(({ reason }) => reason)).to.include.members([
      'the file grants no access: it has several lines, which requires admin_api_tokens_file',
      'line 1 has a token of fewer than 16 characters, which can be guessed',
      'line 2 has no word or email address before the colon, so the whole string is the token',
      'has a token of fewer than 16 characters, which can be guessed',
    ])
  })

  it('keep the cluster keys while their file is empty or not valid', async () => {
    await write('keys', keys.join(' '))
    const { config } = await load({ TROOP_CLUSTER_ENCRYPT_FILE: 'keys' })
    for (const text of ['', '# none\n', `${keys[0]}\nhush`]) {
      await write('keys', text)
      const after = await rotatedConfig(config)
      expect(after.config['cluster.encrypt']).to.deep.equal(keys)
      expect(after.faults).to.have.length(1)
    }
  })

  it('accept only keys of 32 bytes for the keyring, and keep them while the file is not valid', async () => {
    expect(await reasons({ TROOP_KEYRING_KEYS: keys.join() })).to.match(/^must be 32 bytes/)
    await write('keyring', `\ufeff# first\r\n${keys[0]}\r\n`)
    const { config } = await load({ TROOP_KEYRING_KEYS_FILE: 'keyring' })
    expect(JSON.stringify([maskConfiguration(config), withoutSecrets(config)])).not.to.include(keys[0])
    for (const text of ['', keys.join('\n')]) {
      await write('keyring', text)
      const after = await rotatedConfig(config)
      expect([after.config.keyring_keys, after.faults.length]).to.deep.equal([[keys[0]], 1])
    }
  })

  it('reject a keyring file in working_dir, even through a symbolic link', async () => {
    await mkdir(join(dir, 'work'))
    for (const name of ['work/..keys', 'work-keys']) await write(name, keys[0] as string)
    await symlink('work/..keys', join(dir, 'file-link'))
    await symlink('work', join(dir, 'folder-link'))
    const at = (folder: string, file: string) => ({
      TROOP_WORKING_DIR: folder,
      TROOP_KEYRING_KEYS_FILE: file,
    })
    for (const env of [at('work', 'work/..keys'), at('work', 'file-link'), at('folder-link', 'work/..keys')])
      expect(await reasons(env)).to.include('is in working_dir')
    expect((await load(at('work', 'work-keys'))).config.keyring_keys).to.have.length(1)
  })

  it('apply a new password from a URL without a restart, but not another server', async () => {
    await write('url', 'postgres://me:old@db/x')
    const { config } = await load({ TROOP_POSTGRES_URL_FILE: 'url' })
    await write('url', 'postgres://me:new@db/x')
    expect((await rotatedConfig(config)).config['postgres.url']).to.equal('postgres://me:new@db/x')
    await write('url', 'postgres://me:new@other/x')
    expect((await rotatedConfig(config)).config['postgres.url']).to.equal('postgres://me:old@db/x')
  })

  it('apply a new user from a URL and from its own file', async () => {
    await write('url', 'postgres://me:old@db/x')
    await write('replica', 'postgres://reader:old@replica/x')
    const { config } = await load({ TROOP_POSTGRES_URL_FILE: 'url', TROOP_POSTGRES_READ_URL_FILE: 'replica' })
    await write('url', 'postgres://you:new@db/x')
    await write('replica', 'postgres://viewer:new@replica/x')
    expect((await rotatedConfig(config)).config).to.include({
      'postgres.url': 'postgres://you:new@db/x',
      'postgres.read_url': 'postgres://viewer:new@replica/x',
      'postgres.user': 'you',
    })
    await write('user', 'me')
    const separate = (await load({ TROOP_POSTGRES_USER_FILE: 'user' })).config
    await write('user', 'you')
    expect([separate.database, (await rotatedConfig(separate)).config['postgres.user']]).to.deep.equal([
      'postgres',
      'you',
    ])
  })

  it('keep the user until a restart if it comes with another server', async () => {
    const userAfter = async (...envs: Record<string, string>[]) => {
      const [before, after] = await Promise.all(envs.map(load))
      return reloadedConfig(before?.config as Config, after?.config as Config)['postgres.user']
    }
    const me = { TROOP_POSTGRES_USER: 'me' }
    expect(await userAfter(me, { TROOP_POSTGRES_USER: 'you' })).to.equal('you')
    expect(await userAfter(me, { TROOP_POSTGRES_USER: 'you', TROOP_POSTGRES_HOST: 'other' })).to.equal('me')
    expect(
      await userAfter(
        { TROOP_POSTGRES_URL: 'postgres://db/x' },
        { TROOP_POSTGRES_URL: 'postgres://you@other/x' },
      ),
    ).to.equal('troop')
  })

  it('report the settings that a URL leaves without effect', async () => {
    const env = {
      TROOP_POSTGRES_URL: 'postgres://me:a@db',
      TROOP_POSTGRES_PASSWORD: 'b',
      TROOP_POSTGRES_PORT: '7',
    }
    const notices = (await load(env)).notices.filter(({ reason }) => reason.includes('postgres.url'))
    expect(notices.map(({ property }) => property)).to.deep.equal(['postgres.password'])
  })

  it('get error messages whose example URL is not masked', async () => {
    expect(await reasons({ TROOP_POSTGRES_READ_URL: 'db' })).to.include('postgres://user@host:5432/database')
    expect(await reasons({ TROOP_POSTGRES_URL: 'host=db target_session_attrs=standby' })).to.include(
      'needs write access',
    )
  })
})
