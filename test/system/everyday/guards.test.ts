// Component tests supply their own options. These tests check that a real node passes its settings to the
// components: with all security settings on, each must reject one request and accept a similar one. Each
// setting with `guard: true` needs a case here.
import { readdir, readFile, symlink } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { codeOf, describeError } from '../../../src/base/errors.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { type Address, parseAddress } from '../../../src/base/net/address.ts'
import { parseKeys } from '../../../src/cluster/transport/keys.ts'
import { connectPsk } from '../../../src/cluster/transport/tls.ts'
import { linkProtocol } from '../../../src/hybrid/tls/greeting.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { type SettingName, settingsList } from '../../../src/settings/settings.ts'
import { readWholeSnapshot } from '../../support/admin/exports.ts'
import { adminClientOf, tokenHeader } from '../../support/admin/users.ts'
import type { Issued } from '../../support/network/issuing.ts'
import { clusterKey, HardenedNode, keyringKey, tokens } from '../../support/node/hardened-node.ts'
import { testKey } from '../../support/node/keyring.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { ask, connectTls, type RawRequest } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent, until } from '../../support/wait.ts'

type Cases = Partial<Record<SettingName, readonly [claim: string, check: () => Promise<void>]>>

const ownPage = 'https://admin.example.com'

/**
 * The size limits are below their defaults, so that a case fails if its setting does not reach the component.
 */
const guards = {
  enforce_rbac: true,
  admin_api_insecure: false,
  admin_api_origins: [ownPage],
  trusted_ips: ['127.0.0.1'],
  real_ip_header: 'X-Real-IP',
  real_ip_recursive: false,
  ssl_min_version: '1.3',
  ssl_verify_client: 'on',
  ssl_verify_depth: 0,
  vault_env_prefix: 'shared_',
  'proxy.upstream_verify': true,
  'proxy.log_receiver_verify': true,
  'proxy.request_line_max': 500,
  'proxy.head_line_max': 1000,
  'proxy.head_lines_max': 30,
  'proxy.head_max': 3000,
  'proxy.body_max': 4000,
  'proxy.held_body_max': 2000,
  'lua.modules': ['resty.http'],
  'lua.instructions_max': 200_000,
  'lua.memory_max': 32,
  // Only the instruction and memory limits may stop the Lua of a case, however slow the machine is.
  'lua.cpu_time_max': '1m',
  'postgres.ssl.enabled': true,
  'postgres.ssl.verify': true,
  'cluster.on_stale': 'refuse',
  'cluster.max_staleness': '10m',
  'cluster.heartbeat_interval': '100ms',
  cluster_mtls: 'pki_check_cn',
  cluster_allowed_common_names: ['listed'],
}

/**
 * These values would disturb the other cases: TLS 1.3 has no choice of ciphers, and a busy machine can
 * outlast the staleness.
 */
const guardsAfterRestart = {
  ssl_min_version: '1.2',
  ssl_ciphers: 'ECDHE-ECDSA-AES256-GCM-SHA384',
  'cluster.max_staleness': '500ms',
}

let guarded: HardenedNode

const adminCases: Cases = {
  admin_api_token: ['refuses a missing or wrong token', () => expectWriter(tokens.emergency)],
  admin_api_tokens: ['refuses a missing or wrong token', () => expectWriter(tokens.writer)],
  admin_api_read_tokens: ['refuses the write of a reader', () => expectReader(tokens.reader)],
  admin_api_token_file: ['admits nobody if it is empty', () => expectClosedBy('admin_api_token_file')],
  admin_api_tokens_file: ['admits nobody if it is empty', () => expectClosedBy('admin_api_tokens_file')],
  admin_api_read_tokens_file: [
    'admits nobody if it is empty',
    () => expectClosedBy('admin_api_read_tokens_file'),
  ],
  enforce_rbac: [
    'refuses a user what its role lacks, and everything after its deletion',
    async () => {
      const token = await addReader('ann')
      await expectReader(token)
      await guarded.write('DELETE /rbac/users/ann')
      expect(await adminStatus(token, 'GET /services')).to.equal(401)
    },
  ],
  admin_api_origins: [
    'refuses the page of another origin',
    async () => {
      const statusFor = async (origin: string) => {
        const headers = { origin, ...tokenHeader(tokens.writer) }
        return (await guarded.node.askGateway('GET', '/services', undefined, headers)).status
      }
      expect(await statusFor('https://other.example.com')).to.equal(403)
      expect(await statusFor(ownPage)).to.equal(200)
    },
  ],
  admin_api_insecure: [
    'refuses a foreign host name while it is off',
    async () => {
      const port = addressOf('admin_listen').port
      expect((await ask(port, '/health', { headers: ['Host', 'kong'] })).status).to.equal(403)
      expect((await ask(port, '/health', { headers: ['Host', 'localhost'] })).status).to.equal(200)
    },
  ],
}

const clientCases: Cases = {
  trusted_ips: [
    'ignores the address that another peer claims',
    async () => {
      await guarded.addRoute('office', { name: 'ip-restriction', config: { allow: ['10.1.2.3'] } })
      expect(await statusOfClaim('/office', 'X-Real-IP')).to.equal(200)
      await guarded.reloadedWith({ trusted_ips: ['192.0.2.1'] }, async () => {
        expect(await statusOfClaim('/office', 'X-Real-IP')).to.equal(403)
      })
    },
  ],
  real_ip_header: [
    'ignores an address in another header',
    async () => {
      await guarded.addRoute('branch', { name: 'ip-restriction', config: { allow: ['10.1.2.3'] } })
      expect(await statusOfClaim('/branch', 'X-Forwarded-For')).to.equal(403)
      expect(await statusOfClaim('/branch', 'X-Real-IP')).to.equal(200)
    },
  ],
  real_ip_recursive: [
    'ignores an address before the last one while it is off',
    async () => {
      await guarded.addRoute('depot', { name: 'ip-restriction', config: { allow: ['10.1.2.3'] } })
      expect(await statusOfClaim('/depot', 'X-Real-IP', '10.1.2.3, 127.0.0.1')).to.equal(403)
      expect(await statusOfClaim('/depot', 'X-Real-IP', '127.0.0.1, 10.1.2.3')).to.equal(200)
    },
  ],
  ssl_min_version: [
    'refuses an older version of TLS',
    () => expectHandshakes({ refused: { maxVersion: 'TLSv1.2' }, accepted: { minVersion: 'TLSv1.3' } }),
  ],
  ssl_verify_client: ['refuses a client without a certificate', () => expectClientRejected(undefined)],
  ssl_client_certificate: ['refuses a client of another CA', () => expectClientRejected(guarded.selfSigned)],
  ssl_verify_depth: [
    'refuses a longer chain',
    () => {
      const by = guarded.issuing.authority('middle', { by: guarded.authority })
      return expectClientRejected(guarded.issuing.issue('/CN=client', { by }))
    },
  ],
  'proxy.request_line_max': [
    'refuses a longer request line',
    async () => {
      expect(await proxyStatus(`/plain?${'a'.repeat(600)}`)).to.equal(414)
      expect(await proxyStatus(`/plain?${'a'.repeat(400)}`)).to.equal(200)
    },
  ],
  'proxy.head_line_max': [
    'refuses a longer header',
    async () => {
      expect(await proxyStatus('/plain', withHeaders(1, 1100))).to.equal(400)
      expect(await proxyStatus('/plain', withHeaders(1, 900))).to.equal(200)
    },
  ],
  'proxy.head_lines_max': [
    'refuses more headers',
    async () => {
      expect(await proxyStatus('/plain', withHeaders(35, 1))).to.equal(400)
      expect(await proxyStatus('/plain', withHeaders(25, 1))).to.equal(200)
    },
  ],
  'proxy.head_max': [
    'refuses headers that are longer together',
    async () => {
      expect(await proxyStatus('/plain', withHeaders(4, 900))).to.equal(400)
      expect(await proxyStatus('/plain', withHeaders(3, 900))).to.equal(200)
    },
  ],
  'proxy.body_max': [
    'refuses a larger body',
    async () => {
      expect(await proxyStatus('/plain', withBody(4001))).to.equal(413)
      expect(await proxyStatus('/plain', withBody(4000))).to.equal(200)
    },
  ],
  'proxy.held_body_max': [
    'refuses a larger body that a plugin needs',
    async () => {
      await guarded.addRoute('held', { name: 'request-transformer', config: { add: { body: ['b:c'] } } })
      expect(await proxyStatus('/held', withBody(2100))).to.equal(413)
      expect(await proxyStatus('/held', withBody(1900))).to.equal(200)
    },
  ],
}

const serverCases: Cases = {
  'proxy.upstream_verify': [
    'refuses an upstream with an unknown certificate',
    async () => {
      await guarded.addRoute('unknown', undefined, (await guarded.serveTls(guarded.selfSigned)).url)
      await guarded.addRoute('known', undefined, (await guarded.serveTls(guarded.signed)).url)
      expect(await proxyStatus('/unknown')).to.equal(502)
      expect(await proxyStatus('/known')).to.equal(200)
    },
  ],
  'proxy.log_receiver_verify': [
    'sends no record to a receiver with an unknown certificate',
    async () => {
      const recordsAt = async (name: string, certificate: Issued) => {
        const receiver = await guarded.serveTls(certificate)
        const config = { http_endpoint: receiver.url, queue: { max_retry_time: 0 } }
        await guarded.addRoute(name, { name: 'http-log', config })
        await proxyStatus(`/${name}`)
        await until(() => receiver.requests + receiver.refusals > 0)
        return receiver.requests
      }
      expect(await recordsAt('unlogged', guarded.selfSigned)).to.equal(0)
      expect(await recordsAt('logged', guarded.signed)).to.equal(1)
    },
  ],
  'postgres.ssl.enabled': [
    'refuses a Postgres without TLS',
    () => expectPostgresRejected(undefined, /does not support SSL/),
  ],
  'postgres.ssl.verify': [
    'refuses a Postgres with an unknown certificate',
    () => expectPostgresRejected(guarded.selfSigned, /self-signed certificate/),
  ],
}

const secretCases: Cases = {
  keyring_keys: [
    'keeps a credential from readers of Postgres and of the local copy that lack the key',
    async () => {
      const key = 'the-key-of-a-consumer'
      await guarded.addRoute('keyed', { name: 'key-auth' })
      await guarded.write('POST /consumers', { username: 'keyed' })
      const { id } = (await guarded.write('POST /consumers/keyed/key-auth', { key })).body
      expect(await proxyStatus(`/keyed?apikey=${key}`)).to.equal(200)
      const events = JSON.stringify(await guarded.database.query('select body from events'))
      expect(events).to.include(id).and.not.include(key)
      await eventually(async () => expect(await readCopy([keyringKey])).to.include(key))
      expect(await readCopy([])).to.match(/cannot be used: .*key/)
      expect(await bytesOfCopy()).not.to.include(key)
    },
  ],
  vault_env_prefix: [
    'refuses a reference to a variable without the prefix',
    async () => {
      expect(await statusWithReference('private', '{vault://env/private-url}')).to.equal(503)
      expect(await statusWithReference('shared', '{vault://env/url}')).to.equal(200)
    },
  ],
  vault_fs_prefix: [
    'refuses a link that leaves the folder',
    async () => {
      await symlink(
        await guarded.writeFile('outside', guarded.upstream.url),
        join(guarded.dir, 'vault/outside'),
      )
      await guarded.writeFile('vault/inside', guarded.upstream.url)
      await statusWithReference('inside', '{vault://fs/inside}')
      await eventually(async () => expect(await proxyStatus('/inside')).to.equal(200))
      expect(await statusWithReference('outside', '{vault://fs/outside}')).to.equal(503)
    },
  ],
}

const luaCases: Cases = {
  'lua.enabled': [
    'refuses the requests that need Lua while it is off',
    async () => {
      expect(await statusOfLua('switched', 'local a = 1')).to.equal(200)
      await guarded.reloadedWith({ 'lua.enabled': false }, async () => {
        expect(await proxyStatus('/switched')).to.equal(500)
      })
    },
  ],
  'lua.modules': [
    'refuses a module with access to the network that is not listed',
    async () => {
      expect(await statusOfLua('unlisted', 'require "resty.redis"')).to.equal(500)
      await guarded.node.logged(/'resty.redis' accesses the network/)
      expect(await statusOfLua('listed', 'require "resty.http"')).to.equal(200)
    },
  ],
  'lua.instructions_max': [
    'ends a longer loop',
    async () => {
      expect(await statusOfLua('long', 'for i = 1, 1e6 do end')).to.equal(500)
      expect(await statusOfLua('short', 'for i = 1, 1e4 do end')).to.equal(200)
    },
  ],
  'lua.memory_max': [
    'ends code that takes more memory',
    async () => {
      const taking = (mb: number) =>
        `local kb, all = ("a"):rep(1024), {} for i = 1, ${mb} * 1024 / 8 do all[i] = kb..kb..kb..kb..kb..kb..kb..kb end`
      expect(await statusOfLua('large', taking(40))).to.equal(500)
      expect(await statusOfLua('small', taking(20))).to.equal(200)
    },
  ],
}

const peerCases: Cases = {
  'cluster.encrypt': [
    'refuses a node with another key',
    async () => {
      const dial = async (key: string) => {
        const socket = connectPsk(addressOf('cluster_listen'), parseKeys([key])[0])
        return outcomeOf(nextEvent(socket, 'secureConnect')).finally(() => socket.destroy())
      }
      expect(await dial(testKey('another cluster').text)).to.match(/^ERR_SSL_/)
      expect(await dial(clusterKey)).to.equal('accepted')
    },
  ],
  cluster_mtls: [
    'refuses a data plane whose certificate the authority has not signed',
    async () => {
      expect(await linkRejectionFor('listed', {})).to.include('is not signed by a CA')
      expect(await linkRejectionFor('listed', { by: guarded.authority })).to.equal('')
    },
  ],
  cluster_allowed_common_names: [
    'refuses a data plane with another name',
    async () => {
      expect(await linkRejectionFor('unlisted', { by: guarded.authority })).to.include(
        'has a common name that',
      )
      expect(await linkRejectionFor('listed', { by: guarded.authority })).to.equal('')
    },
  ],
}

const casesAfterRestart: Cases = {
  ssl_ciphers: [
    'refuses another cipher',
    () =>
      expectHandshakes({
        refused: { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' },
        accepted: { maxVersion: 'TLSv1.2', ciphers: guardsAfterRestart.ssl_ciphers },
      }),
  ],
  'cluster.on_stale': [
    'refuses traffic while the node may have missed changes',
    () => expectRejectedWhileStale(() => proxyStatus('/plain')),
  ],
  'cluster.max_staleness': [
    'refuses users once the node may have missed their revocation',
    async () => {
      const token = await addReader('bob')
      await expectRejectedWhileStale(() => adminStatus(token, 'GET /userinfo'))
    },
  ],
}

const cases = { ...adminCases, ...clientCases, ...serverCases, ...secretCases, ...luaCases, ...peerCases }

describe('the security settings', () => {
  it('each have a test case, and no other setting has one', () => {
    const marked = settingsList.filter(([, { guard }]) => guard).map(([name]) => name)
    expect(Object.keys({ ...cases, ...casesAfterRestart })).to.have.members(marked)
  })
})

describe('a node with all security settings on', () => {
  before(async function () {
    requireProgram(this, 'openssl')
    guarded = new HardenedNode()
    await guarded.start(guards)
    await guarded.addRoute('plain')
  })
  after(() => guarded?.stop())

  for (const [setting, [claim, check]] of Object.entries(cases)) it(`${setting}: ${claim}`, check)

  it('responds to the removal of a target only after waiting for its open request', async () => {
    await guarded.write('POST /upstreams', { name: 'pool' })
    await guarded.addRoute('pooled', undefined, 'http://pool')
    // A busy machine can make any write as slow as the wait of 100 ms, so a round counts only if the write
    // before it was quick.
    for (let round = 0, counted = 0; round < 50 && counted < 5; round++) {
      const startMs = systemClock.monotonic()
      const target = `127.0.0.1:${guarded.upstream.port}`
      const { id } = (await guarded.write('POST /upstreams/pool/targets', { target })).body
      if (systemClock.monotonic() - startMs < 70) counted++
      expect(await timeRemovalOfBusyTarget(id)).to.be.at.least(100)
    }
  })

  describe('after a restart', () => {
    before(() => guarded.restartWith(guardsAfterRestart))

    for (const [setting, [claim, check]] of Object.entries(casesAfterRestart))
      it(`${setting}: ${claim}`, check)
  })
})

function addressOf(listener: string): Address {
  const pattern = new RegExp(`${listener}\\.*(\\S+)$`, 'm')
  return parseAddress(pattern.exec(guarded.node.output)?.[1] ?? '') as Address
}

async function adminStatus(token: string, request: string, api?: 'ask'): Promise<number> {
  return (await adminClientOf(guarded.node, token, api)(request)).status
}

async function addReader(name: string): Promise<string> {
  return (await guarded.write('POST /rbac/users', { name, roles: 'read-only' })).body.user_token
}

async function expectWriter(token: string): Promise<void> {
  for (const api of [undefined, 'ask'] as const) {
    for (const wrong of ['', `${token}-2`])
      expect(await adminStatus(wrong, 'DELETE /cache', api)).to.equal(401)
    expect(await adminStatus(token, 'DELETE /cache', api)).to.equal(204)
  }
}

async function expectReader(token: string): Promise<void> {
  for (const api of [undefined, 'ask'] as const) {
    expect(await adminStatus(token, 'DELETE /cache', api)).to.equal(403)
    expect(await adminStatus(token, 'GET /consumers', api)).to.equal(200)
  }
}

/** Users and other tokens would close the Admin APIs too, so the node gets only this file. */
async function expectClosedBy(setting: SettingName): Promise<void> {
  const open = {
    enforce_rbac: false,
    admin_api_token_file: null,
    admin_api_tokens_file: null,
    admin_api_read_tokens_file: null,
  }
  const expectStatus = (status: number) => async () => {
    for (const api of [undefined, 'ask'] as const)
      expect(await adminStatus('', 'GET /consumers', api)).to.equal(status)
  }
  await guarded.reloadedWith({ ...open, [setting]: await guarded.writeFile('empty', '') }, expectStatus(401))
  await guarded.reloadedWith(open, expectStatus(200))
}

async function proxyStatus(target: string, request?: RawRequest): Promise<number> {
  return (await ask(addressOf('proxy_listen').port, target, request)).status
}

function statusOfClaim(path: string, header: string, claim = '10.1.2.3'): Promise<number> {
  return proxyStatus(path, { headers: ['Host', 'test', header, claim] })
}

function withHeaders(count: number, length: number): RawRequest {
  const headers = Array.from({ length: count }, (_, i) => [`x-${i}`, 'a'.repeat(length)])
  return { headers: ['Host', 'test', ...headers.flat()] }
}

function withBody(length: number): RawRequest {
  const headers = ['Host', 'test', 'Content-Type', 'application/x-www-form-urlencoded']
  return { method: 'POST', headers, body: 'a='.padEnd(length, 'a') }
}

/** Resolves with `accepted`, or with the code of the error. */
function outcomeOf(handshake: Promise<unknown>): Promise<string | undefined> {
  return handshake.then(() => 'accepted', codeOf)
}

async function expectClientRejected(client: Issued | undefined): Promise<void> {
  const statusOf = async ({ cert, key }: Partial<Issued> = {}) =>
    (await ask(guarded.node.tlsPort, '/plain', { tls: { ca: guarded.authority.cert, cert, key } })).status
  expect([await statusOf(client), await statusOf(guarded.signed)]).to.deep.equal([400, 200])
}

async function expectHandshakes(offers: Record<'refused' | 'accepted', ConnectionOptions>): Promise<void> {
  for (const port of [guarded.node.tlsPort, guarded.node.gatewayAdminTlsPort]) {
    const offer = (options: ConnectionOptions) =>
      outcomeOf(
        connectTls(port, { ca: guarded.authority.cert, ...options }).then((socket) => socket.destroy()),
      )
    expect(await offer(offers.refused)).to.match(/^ERR_SSL_/)
    expect(await offer(offers.accepted)).to.equal('accepted')
  }
}

/** Runs `act` while Postgres shows `certificate`, and then waits until the node has connected again. */
async function withPostgresShowing(certificate: Issued | undefined, act: () => Promise<void>): Promise<void> {
  guarded.front.offer(certificate)
  try {
    await act()
  } finally {
    guarded.front.offer(guarded.signed)
    await eventually(async () => expect(await statusOfWrite()).to.equal(204))
  }
}

/** Sends a request that needs Postgres, and changes nothing. */
function statusOfWrite(): Promise<number> {
  return adminStatus(tokens.writer, 'DELETE /consumers/nobody')
}

function expectPostgresRejected(certificate: Issued | undefined, reason: RegExp): Promise<void> {
  const from = guarded.node.output.length
  return withPostgresShowing(certificate, async () => {
    await eventually(async () => {
      expect(await statusOfWrite()).to.equal(503)
      expect(guarded.node.output.slice(from)).to.match(reason)
    })
  })
}

/** The first request fills the caches, so that only staleness can reject the next ones without Postgres. */
async function expectRejectedWhileStale(status: () => Promise<number>): Promise<void> {
  await eventually(async () => expect(await status()).to.equal(200))
  await withPostgresShowing(undefined, () => eventually(async () => expect(await status()).to.equal(503)))
  await eventually(async () => expect(await status()).to.equal(200))
}

function copyDir(): string {
  return workingDirAt(join(guarded.node.dir, 'work')).copyDir
}

/** Resolves with the rows as a string, or with the reason why they cannot be read. */
function readCopy(keys: readonly string[]): Promise<string> {
  return readWholeSnapshot(copyDir(), systemClock, new Keyring(keys)).then(
    ({ rows }) => JSON.stringify([...rows]),
    describeError,
  )
}

async function bytesOfCopy(): Promise<string> {
  const names = await readdir(copyDir())
  return (await Promise.all(names.map((name) => readFile(join(copyDir(), name), 'latin1')))).join()
}

/** The plugin lets the request pass if the reference gives it the URL of the upstream. */
async function statusWithReference(name: string, reference: string): Promise<number> {
  await guarded.addRoute(name, { name: 'forward-auth', config: { uri: reference } })
  return proxyStatus(`/${name}`)
}

async function statusOfLua(name: string, code: string): Promise<number> {
  await guarded.addRoute(name, { name: 'pre-function', config: { access: [code] } })
  return proxyStatus(`/${name}`)
}

/** Resolves with the reason for which the node rejects a data plane; it is empty if there is none. */
async function linkRejectionFor(name: string, order: { readonly by?: Issued }): Promise<string> {
  const { cert, key } = guarded.issuing.issue(`/CN=${name}`, order)
  const options = { cert, key, ca: guarded.authority.cert, ALPNProtocols: [linkProtocol] }
  const socket = await connectTls(addressOf('data_plane_listen').port, options)
  const [greeting] = await nextEvent(socket, 'data')
  socket.destroy()
  return String(greeting).split('\n')[0] as string
}

/** Returns the milliseconds that the Admin API takes. */
async function timeRemovalOfBusyTarget(id: string): Promise<number> {
  const { upstream } = guarded
  const held: ServerResponse[] = []
  upstream.answer = (_, response) => held.push(response)
  const status = proxyStatus('/pooled')
  try {
    await until(() => held.length > 0)
    const startMs = systemClock.monotonic()
    await guarded.write(`DELETE /upstreams/pool/targets/${id}`)
    return systemClock.monotonic() - startMs
  } finally {
    upstream.answer = undefined
    held[0]?.end()
    await status
  }
}
