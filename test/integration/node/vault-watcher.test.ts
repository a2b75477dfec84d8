// The vault `fs` on a real folder, with a clock that the test advances.

import { execFileSync } from 'node:child_process'
import { link, mkdir, mkdtemp, realpath, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import { LogThreshold } from '../../../src/base/logs/log-threshold.ts'
import { vaultLimits } from '../../../src/base/os/vault-folder.ts'
import { rowChecks } from '../../../src/features/problems/row-checks.ts'
import { sharedSecret } from '../../../src/model/fields.ts'
import { VaultWatcher } from '../../../src/node/agent/vault-watcher.ts'
import { workerLogger } from '../../../src/node/workers/worker-logger.ts'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'
import { Vaults } from '../../../src/proxy/routing/plans/vaults.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import {
  certificate,
  certificateKey,
  rsaCertificate,
  rsaCertificateKey,
} from '../../support/network/certificate.ts'
import { testKey } from '../../support/node/keyring.ts'
import { anyVariable } from '../../support/permissive-options.ts'
import { until } from '../../support/wait.ts'

describe('the fs vault', () => {
  const pair = { id: 'c', cert: '{vault://fs/tls.crt}', key: '{vault://fs/tls.key}' }
  const headers = { Authorization: '{vault://fs/log-token}' }
  const httpLog = {
    id: 'p',
    name: 'http-log',
    protocols: ['http'],
    config: { http_endpoint: 'http://logs.test', headers },
  }
  const stored: Record<string, Row[]> = { gateway_certificates: [pair], gateway_plugins: [httpLog] }
  const keyringKey = testKey('vault').text
  let dir: string
  let folder: string
  let watcher: VaultWatcher | undefined
  let vaults: Vaults
  /** The pause in which the watcher waits. */
  let pause: { readonly ms: number; readonly end: () => void } | undefined

  beforeEach(async () => {
    dir = await realpath(await mkdtemp(join(tmpdir(), 'troop-vault-')))
    folder = join(dir, 'secrets')
    await mkdir(folder)
    await writeFile(join(dir, 'outside'), 'not for references')
  })
  afterEach(async () => {
    watcher?.stop()
    await rm(dir, { recursive: true })
  })

  async function write(files: Readonly<Record<string, string | Buffer>>): Promise<void> {
    for (const [path, content] of Object.entries(files)) {
      await mkdir(dirname(join(folder, path)), { recursive: true })
      await writeFile(join(folder, path), content)
    }
  }

  async function start(): Promise<void> {
    const sleep = (ms: number) => new Promise<void>((end) => (pause = { ms, end }))
    watcher = new VaultWatcher({
      folder,
      envPrefix: undefined,
      keyringKeys: () => [keyringKey],
      catalog: { rows: ({ name }) => stored[name] ?? [] },
      plugins: () => gatewayPlugins,
      onChange: () => undefined,
      clock: Object.assign(Object.create(systemClock), { sleep }),
      logger: workerLogger(() => undefined, new LogThreshold('error')),
    })
    await watcher.start()
    vaults = new Vaults(() => ({ ...anyVariable, files: watcher?.files }))
  }

  /** @param betweenReads  runs before each read that is to confirm a change */
  async function poll(betweenReads?: () => Promise<void>): Promise<void> {
    for (;;) {
      const before = pause
      before?.end()
      await until(() => pause !== before)
      if ((pause?.ms as number) >= 1000) return
      await betweenReads?.()
    }
  }

  const read = (path: string) => vaults.read(`{vault://${path}}`).value
  const problems = () => watcher?.problems.map(({ reason }) => reason.replace(`${dir}/`, ''))
  const findings = (entity: string, row: Row) =>
    rowChecks([])
      .find((check) => check.entity === entity)
      ?.find(row, vaults, [])
      .flatMap((finding) => ('reason' in finding ? finding.reason : []))

  it('returns the text of files as editors save them, and members of JSON files', async () => {
    await write({
      plain: ' a b ',
      lines: 'a\n\n',
      'Windows file': '\uFEFFa\r\n',
      wide: Buffer.from('\uFEFFä\r\n', 'utf16le'),
      'db/shop.json': '\uFEFF{"password": "p",\r\n"port": 1}\r\n',
    })
    await start()
    const paths = [
      'plain',
      'lines',
      'Windows%20file',
      'wide',
      'db/shop.json/password',
      'shop.json/password?prefix=db',
    ]
    expect(paths.map((path) => read(`fs/${path}`))).to.deep.equal([' a b ', 'a\n', 'a', 'ä', 'p', 'p'])
    for (const path of ['db', 'PLAIN', 'plain/a', 'db/shop.json/port', 'db/shop.json/constructor', '%'])
      expect(vaults.read(`{vault://fs/${path}}`).cause, path).to.match(
        / is (missing or empty|not a JSON file with )/,
      )
    expect(problems()).to.deep.equal([])
  })

  it('rejects paths and prefixes that leave the folder', async () => {
    await write({ top: 't', 'db/password': 'p', '../secrets-too/top': 'other' })
    await start()
    const vaultOf = (prefix: string, path: string) => ({
      id: prefix,
      prefix,
      name: 'fs',
      config: { prefix: path },
    })
    const outer = vaultOf('outer', dir)
    for (const row of [vaultOf('near', 'db'), vaultOf('whole', `${folder}/db/`), outer]) vaults.insert(row)
    expect([read('near/password'), read('whole/password')]).to.deep.equal(['p', 'p'])
    for (const path of [
      'fs/../outside',
      'fs/../top',
      'fs/%2e%2e%2foutside',
      'near/../top',
      'outer/outside',
      'fs/outside?prefix=..',
      `fs/top?prefix=${folder}-too`,
    ])
      expect(vaults.read(`{vault://${path}}`), path).to.include({
        value: undefined,
        cause: 'the path points outside its directory',
      })
    expect(findings('vaults', outer)).to.deep.equal([`it is not inside ${folder}`])
  })

  it('does not exist without the setting, and yields to a stored vault with its prefix', async () => {
    expect(new Vaults(() => anyVariable).read('{vault://fs/path}').cause).to.equal(
      'vault_fs_prefix is not set',
    )
    await write({ path: 'of the file' })
    await start()
    vaults.insert({ id: 'v', prefix: 'fs', name: 'env', config: { prefix: null } })
    expect(read('fs/path')).to.equal(process.env.PATH)
  })

  it('opens no FIFO and no device, and follows no symbolic link that leaves the folder or loops', async () => {
    await write({ 'inner/file': 'f', [`${'d/'.repeat(8)}last`]: 'l', [`${'d/'.repeat(9)}deep`]: 'd' })
    execFileSync('mkfifo', [join(folder, 'fifo')])
    const links = {
      out: '../outside',
      up: dir,
      device: '/dev/null',
      self: 'self',
      'inner/back': '..',
      dangling: 'none',
      in: 'inner/file',
    }
    for (const [path, target] of Object.entries(links)) await symlink(target, join(folder, path))
    await start()
    expect([...(watcher?.files.texts.keys() ?? [])]).to.have.members([
      'inner/file',
      'in',
      `${'d/'.repeat(8)}last`,
    ])
    expect(problems()).to.have.members([
      'secrets/fifo is not a regular file',
      ...['out', 'up', 'device'].map((name) => `secrets/${name} is a link that points outside the directory`),
      ...['self', 'inner/back'].map((name) => `secrets/${name} is a circular link`),
      `secrets${'/d'.repeat(9)} is more than 8 directories deep`,
    ])
  })

  it('keeps the previous value of a file that is unusable, and drops that of a deleted one', async () => {
    await write({ 'a.json': '{"a": "first"}' })
    await start()
    for (const [content, reason] of [
      [' \r\n', 'is empty'],
      ['{"a": "sec', 'is not valid JSON'],
      [Buffer.from([0xc3, 0x28]), 'is not UTF-8'],
      [Buffer.from('sesame', 'utf16le'), 'is not UTF-8'],
      ['<no value>\n', 'contains only "<no value>" from a template'],
      ['1'.repeat(vaultLimits.fileBytesMax + 1), 'is larger than 1 MiB'],
    ] as const) {
      await write({ 'a.json': content })
      await poll()
      expect(read('fs/a.json/a')).to.equal('first')
      expect(problems()).to.deep.equal([`secrets/a.json ${reason}; its previous content stays in use`])
    }
    await rm(join(folder, 'a.json'))
    await poll()
    expect([read('fs/a.json/a'), problems()]).to.deep.equal([undefined, []])
  })

  it('keeps the previous value of a file whose new value a plugin rejects', async () => {
    await write({ 'log-token': 'first\n' })
    await start()
    await write({ 'log-token': 'second\n\n', other: 'new' })
    await poll()
    expect([read('fs/log-token'), read('fs/other')]).to.deep.equal(['first', 'new'])
    expect(problems()).to.deep.equal([
      'secrets/log-token has a value that the http-log plugin rejects; its previous content stays in use',
    ])
    await write({ 'log-token': 'second\n' })
    await poll()
    expect([read('fs/log-token'), problems()]).to.deep.equal(['second', []])
  })

  it('reports a file that never had a value only together with the entities that need it', async () => {
    await write({ 'ca.crt': '', 'log-token': '' })
    await start()
    const lack = '{vault://fs/log-token} has no valid value on this node'
    expect(problems()).to.deep.equal([])
    expect(findings('plugins', httpLog)).to.deep.equal([`${lack}: ${folder}/log-token is empty`])
    await write({ 'log-token': 'token\n\n' })
    await poll()
    expect(findings('plugins', httpLog)).to.deep.equal([lack])
  })

  it('waits for a folder that does not exist yet, and forgets a deleted one', async () => {
    await rm(folder, { recursive: true })
    await start()
    expect(problems()).to.deep.equal(['secrets does not exist'])
    await write({ a: 'first' })
    await poll()
    expect([read('fs/a'), problems()]).to.deep.equal(['first', []])
    await rm(folder, { recursive: true })
    await poll()
    expect(read('fs/a')).to.equal(undefined)
  })

  for (const [count, size, excess] of [
    [vaultLimits.entriesMax, 1, 'contains more than 2000 files, links and directories'],
    [16, vaultLimits.fileBytesMax, 'contains more than 16 MiB'],
  ] as const) {
    it(`keeps all values while the folder ${excess} @slow`, async () => {
      await write({ a: 'first' })
      await start()
      await write({
        a: 'second',
        ...Object.fromEntries(Array.from({ length: count }, (_, i) => [i, 'x'.repeat(size)])),
      })
      await poll()
      expect(read('fs/a')).to.equal('first')
      expect(problems()).to.deep.equal([`secrets ${excess}; its previous content stays in use`])
      await rm(join(folder, '0'))
      await poll()
      expect([read('fs/a'), problems()]).to.deep.equal(['second', []])
    })
  }

  it('misses no file while an editor moves it, and a constantly changing file delays no other file', async () => {
    await write({ a: 'first', restless: 'first' })
    await start()
    await rm(join(folder, 'a'))
    await poll(() => write({ a: 'second' }))
    expect(read('fs/a')).to.equal('second')
    let writes = 0
    await write({ a: 'third' })
    await poll(() => write({ restless: `part ${writes++}` }))
    expect([read('fs/a'), read('fs/restless')]).to.deep.equal(['third', 'first'])
    await poll()
    expect([read('fs/restless'), problems()]).to.deep.equal(['part 1', []])
  })

  it("follows Kubernetes' swap of ..data, and keeps the identity of unchanged records", async () => {
    await write({ '..1/same': 's', '..1/token': 'first' })
    for (const name of ['same', 'token']) await symlink(`..data/${name}`, join(folder, name))
    await symlink('..1', join(folder, '..data'))
    await start()
    const records = ['same', 'token'].map((name) => ({ secret: `{vault://fs/${name}}` }))
    const fill = () => records.map((record) => vaults.fill(record, { secret: sharedSecret }, {}))
    const [[same], { version }] = [fill(), vaults]
    await poll()
    expect(vaults.version).to.equal(version)

    await write({ '..2/same': 's', '..2/token': 'second' })
    await symlink('..2', join(folder, '..data_tmp'))
    await rename(join(folder, '..data_tmp'), join(folder, '..data'))
    await rm(join(folder, '..1'), { recursive: true })
    await poll()
    expect(vaults.version).to.not.equal(version)
    expect(fill()[0]).to.equal(same)
    expect([fill()[1], problems()]).to.deep.equal([{ secret: 'second' }, []])
  })

  it('keeps the previous certificate until the new key matches, also for a thread that never had it', async () => {
    await write({ 'tls.crt': certificate, 'tls.key': certificateKey })
    await start()
    const inUse = () => new Vaults(() => ({ ...anyVariable, files: watcher?.files })).fillCertificate(pair)
    const first = inUse()
    for (const change of [
      { 'tls.crt': rsaCertificate.slice(0, 99) },
      { 'tls.crt': rsaCertificate },
      { other: 'o' },
    ]) {
      await write(change)
      await poll()
      expect(inUse()).to.deep.equal(first)
      expect(findings('certificates', pair)).to.deep.equal([
        'it does not match the certificate; the previous pair stays in use',
      ])
    }
    await write({ 'tls.key': rsaCertificateKey })
    await poll()
    expect(inUse()).to.include({ cert: rsaCertificate.trimEnd(), key: rsaCertificateKey.trimEnd() })
    expect(findings('certificates', pair)).to.deep.equal([])
    await rm(join(folder, 'tls.key'))
    await poll()
    expect(inUse().key).to.equal(null)
  })

  it('keeps the previous certificate while the new chain is truncated', async () => {
    await write({ 'tls.crt': certificate, 'tls.key': certificateKey })
    await start()
    const first = vaults.fillCertificate(pair)
    const chain = `${rsaCertificate.trim()}\n${certificate.trim()}`.replaceAll('\n', '\r\n')
    await write({ 'tls.crt': chain.slice(0, -99), 'tls.key': rsaCertificateKey })
    await poll()
    expect(vaults.fillCertificate(pair)).to.equal(first)
    expect(findings('certificates', pair)).to.deep.equal([
      'TLS rejects it (bad end line); the previous pair stays in use',
    ])
    await write({ 'tls.crt': chain })
    await poll()
    expect([vaults.fillCertificate(pair).cert, findings('certificates', pair)]).to.deep.equal([chain, []])
  })

  it('does not expose a file that contains a keyring key, even through a hard link', async () => {
    await writeFile(join(dir, 'keys'), `# The keys.\n${keyringKey}\n`)
    await link(join(dir, 'keys'), join(folder, 'keys'))
    await start()
    expect([read('fs/keys'), problems()]).to.deep.equal([undefined, ['secrets/keys contains a keyring key']])
  })

  describe('in the settings', () => {
    const load = (env: Record<string, string>) => loadConfig({ env, home: dir, cwd: dir })
    const refusal = (env: Record<string, string>) =>
      load(env).then(
        () => 'accepted',
        ({ faults }) => JSON.stringify(faults),
      )

    it("may not contain the keyring's file, not even through a link", async () => {
      await write({ 'deep/keys': keyringKey, '../secrets-too/keys': keyringKey })
      await symlink('secrets/deep/keys', join(dir, 'to-keys'))
      await symlink('secrets', join(dir, 'to-folder'))
      const outcome = (prefix: string, file: string) =>
        refusal({ TROOP_VAULT_FS_PREFIX: prefix, TROOP_KEYRING_KEYS_FILE: file })
      for (const [prefix, file] of [
        ['secrets', 'secrets/deep/keys'],
        ['secrets', 'to-keys'],
        ['to-folder', 'secrets/deep/keys'],
      ] as const)
        expect(await outcome(prefix, file)).to.include('the file is in vault_fs_prefix')
      expect(await outcome('secrets', 'secrets-too/keys')).to.equal('accepted')
    })

    it("can be configured by Kong's variables, which can refer to its files @slow", async () => {
      await write({ 'pg.json': '{"password": "sesame"}' })
      const kong = { TROOP_KONG_ENV: 'true', KONG_PREFIX: join(dir, 'work'), KONG_VAULT_FS_PREFIX: folder }
      const withReference = { ...kong, KONG_PG_HOST: 'db', KONG_PG_PASSWORD: '{vault://fs/pg.json/password}' }
      for (const KONG_VAULTS of ['', 'bundled', 'env, fs']) {
        const { config } = await load({ ...withReference, KONG_VAULTS })
        expect(config).to.include({ vault_fs_prefix: folder, 'postgres.password': 'sesame' })
      }
      expect((await load({ ...kong, KONG_VAULTS: 'env' })).config.vault_fs_prefix).to.equal(undefined)
      expect(await refusal({ ...withReference, KONG_VAULTS: 'env' })).to.include('vault_fs_prefix is not set')
      expect(await refusal({ ...withReference, KONG_PG_PASSWORD: '{vault://fs/none}' })).to.include(
        `${folder}/none is missing or empty`,
      )
      await write({ 'pg.json': '{"password": "ses' })
      expect(await refusal(withReference)).to.include(`${folder}/pg.json is not valid JSON`)
    })
  })
})
