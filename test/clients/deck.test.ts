// decK against a cluster: Debian's version, which writes format 1.1, and the sync engine of the current
// version.

import { createHash, X509Certificate } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { stringify } from 'yaml'
import type { JsonObject } from '../../src/base/json.ts'
import { isPassword } from '../../src/model/tables/password-hash.ts'
import { addUser, adminClientOf, emergencyToken, withUsers } from '../support/admin/users.ts'
import { CommandLine } from '../support/cli/command-line.ts'
import { requireShared } from '../support/contract-folder.ts'
import { certificate, certificateKey, rootCertificate } from '../support/network/certificate.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { type DeckChange, DeckEngine } from '../support/programs/deck-engine.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'

const samples = join('samples', 'kong-files')
const authority = { id: '6c2f4d2f-9b3e-4a8f-8d4c-1e2f3a4b5c6d', cert: rootCertificate }

describe('decK', () => {
  let group: NodeGroup
  let first: NodeProcess
  let second: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    first = await group.start({ admin_ssl_listen: '127.0.0.1:0' })
    second = await group.start()
  })
  after(() => group?.remove())

  /** Covers every kind of entity and every plugin. */
  const shop = (format: string): JsonObject => ({
    _format_version: format,
    services: [
      {
        name: 'shop',
        url: `${group.upstream.url}/base`,
        retries: 0,
        tags: ['sold', 'old'],
        plugins: [{ name: 'file-log', config: { path: join(first.dir, 'requests.log') } }],
        routes: [
          {
            name: 'goods',
            paths: ['/goods'],
            methods: ['GET'],
            strip_path: true,
            plugins: [
              { name: 'key-auth', config: { key_names: ['key'] } },
              { name: 'acl', config: { allow: ['buyers'] } },
              { name: 'rate-limiting', config: { minute: 1000, policy: 'local' } },
              { name: 'cors', config: { origins: ['https://shop.example.com'], credentials: true } },
            ],
          },
          {
            name: 'closed',
            paths: ['/closed'],
            headers: { 'x-door': ['1', '2'] },
            plugins: [{ name: 'request-termination', config: { status_code: 410, message: 'closed' } }],
          },
        ],
      },
    ],
    consumers: [
      {
        username: 'anna',
        custom_id: '1',
        tags: ['old'],
        keyauth_credentials: [{ key: 'key of anna' }, { key: 'second key' }],
        basicauth_credentials: [{ username: 'anna', password: 'sesame' }],
        hmacauth_credentials: [{ username: 'anna', secret: 'shared' }],
        jwt_secrets: [{ key: 'anna', algorithm: 'HS512', secret: 'shared' }],
        oauth2_credentials: [
          {
            name: 'app',
            client_id: 'app',
            client_secret: 'shared',
            redirect_uris: ['https://app.example.com/'],
            ...(format === '3.0' && { hash_secret: false, client_type: 'confidential' }),
          },
        ],
        acls: [{ group: 'buyers' }, { group: 'sellers' }],
        plugins: [
          { name: 'rate-limiting', config: { hour: 500, policy: 'local', redis_host: 'redis.example.com' } },
        ],
      },
      { username: 'bob', keyauth_credentials: [{ key: 'key of bob' }] },
    ],
    plugins: [{ name: 'correlation-id', config: { header_name: 'X-Id', echo_downstream: true } }],
    certificates: [
      {
        id: '5b1f3c1e-8a2d-4f7e-9c3b-0d1e2f3a4b5c',
        cert: certificate,
        key: certificateKey,
        snis: [{ name: 'shop.example.com' }, { name: '*.shop.example.com' }],
      },
    ],
    ca_certificates: [authority],
    upstreams: [
      {
        name: 'pool',
        tags: ['old'],
        healthchecks: { active: { healthy: { interval: 5 } } },
        targets: [{ target: 'a.example.com:80' }, { target: 'b.example.com:8080', weight: 0, tags: ['old'] }],
      },
    ],
  })
  /** The parts that Debian's version does not support. */
  const later = {
    ca_certificates: [
      {
        ...authority,
        cert_digest: createHash('sha256').update(new X509Certificate(rootCertificate).raw).digest('hex'),
      },
    ],
    vaults: [{ name: 'env', prefix: 'safe', config: { prefix: 'APP_' } }],
    key_sets: [{ name: 'ring' }],
    keys: [{ name: 'signature', kid: 'k', set: { name: 'ring' }, jwk: '{vault://safe/jwk}' }],
  }

  const statuses = async (path: string) => {
    const calls = [first, second].flatMap((node) =>
      ['key of anna', 'key of bob', 'other'].map((key) =>
        node.call(path, { headers: { key, 'x-door': '2' } }),
      ),
    )
    return (await Promise.all(calls)).map(({ status }) => status)
  }

  describe('version 1.4 from Debian', () => {
    let program: string
    let file: string

    before(function () {
      program = requireProgram(this, 'deck')
      file = join(first.dir, 'kong.yaml')
    })

    const deck = (command: string, ...words: string[]) =>
      runProgram(program, command, '--kong-addr', first.gatewayAdmin, '--no-color', ...words)
    const summary = (created: number, updated: number, deleted: number) =>
      `Summary:\n  Created: ${created}\n  Updated: ${updated}\n  Deleted: ${deleted}\n`
    /** Its own defaults are older, so a short file would differ. */
    const expectSameAsDump = async () => {
      const dump = join(first.dir, 'dump.yaml')
      await writeFile(dump, await deck('dump', '--output-file', '-'))
      const diff = await deck('diff', '--state', dump)
      // This version does not know that the gateway accepts password hashes as input.
      expect(diff.replace(/^Warning: import\/export of basic-auth.*\n/, '')).equal(summary(0, 0, 0))
      return dump
    }

    it('syncs a file that all nodes serve at once, and restores it from its dump', async () => {
      expect(await deck('ping')).match(/Kong version: +3\.9/)
      await writeFile(file, stringify(shop('1.1')))
      await deck('validate', '--state', file)
      expect(await deck('sync', '--state', file)).match(/Created: 29\n/)
      expect(await statuses('/goods')).deep.equal([200, 403, 401, 200, 403, 401])
      expect(await statuses('/closed')).deep.equal(Array(6).fill(410))

      const dump = await expectSameAsDump()
      await deck('reset', '--force')
      expect(await statuses('/goods')).deep.equal(Array(6).fill(404))
      expect(await deck('sync', '--state', dump)).match(/Created: 29\n/)
      expect(await statuses('/goods')).deep.equal([200, 403, 401, 200, 403, 401])
      const { password } = (await first.askGateway('GET', '/basic-auths/anna')).body
      expect(await isPassword('sesame', password)).equal(true)
    })

    it('updates the entities that a file changes, and deletes those that it omits', async () => {
      const { plugins, certificates, ...rest } = shop('1.1')
      await writeFile(
        file,
        stringify({ ...rest, consumers: [{ username: 'bob', acls: [{ group: 'buyers' }] }] }),
      )
      expect(await deck('sync', '--state', file)).match(/Created: 1\n.*\n {2}Deleted: 15\n/)
      expect(await statuses('/goods')).deep.equal(Array(6).fill(401))
      await expectSameAsDump()
    })

    it('reads the Admin API over HTTPS', async () => {
      const url = `https://127.0.0.1:${first.gatewayAdminTlsPort}`
      expect(await deck('ping', '--kong-addr', url, '--tls-skip-verify')).match(/Kong version: +3\.9/)
    })

    // The other files of format 1.1 need further plugins, or are rejected by decK itself.
    for (const name of ['11-dollar-variable-as-host.yaml', '11-json-four-spaces.json']) {
      it(`syncs ${name}`, async function () {
        const text = await readFile(requireShared(this, join(samples, name)), 'utf8')
        await writeFile(file, text.replaceAll('$KILN_IP', 'kiln.example.com'))
        await deck('sync', '--state', file)
        await expectSameAsDump()
      })
    }
  })

  describe('current version, through its sync engine', () => {
    let deck: DeckEngine

    before(async function () {
      deck = await DeckEngine.build(requireProgram(this, 'go'), first.dir, first.gatewayAdmin)
    })
    beforeEach(() => deck.reset())

    const fileOf = (entities: JsonObject) => stringify({ _format_version: '3.0', ...entities })

    it('syncs with the token of a user, within its role, and leaves the users alone', async function () {
      const debian = requireProgram(this, 'deck')
      await using releases = new AsyncDisposableStack()
      const own = releases.adopt(await NodeGroup.make(), (own) => own.remove())
      const node = await own.start(withUsers)
      const [ci, portal] = [
        await addUser(node, 'ci', 'admin'),
        await addUser(node, 'portal', 'consumer-admin'),
      ]
      const [asCi, asPortal] = [deck.at(node.gatewayAdmin, ci), deck.at(node.gatewayAdmin, portal)]
      const services = [{ name: 'shop', url: 'http://shop.test' }]
      const consumers = [{ username: 'ann', keyauth_credentials: [{ key: 'key-of-ann' }] }]

      expect(await asCi.sync(fileOf({ services }))).to.have.length(1)
      expect(await asPortal.sync(fileOf({ services, consumers }))).to.have.length(2)
      expect(await asPortal.diff(fileOf({ services, consumers }))).deep.equal([])
      expect(await asPortal.sync(fileOf({ consumers })).catch(String)).match(/403.*requires the admin role/)
      expect(await asCi.sync(fileOf({}))).to.have.length(3)
      const access = ['--kong-addr', node.gatewayAdmin, '--headers', `Kong-Admin-Token:${ci}`]
      await runProgram(debian, 'reset', '--force', ...access)

      const root = adminClientOf(node, emergencyToken)
      expect((await root('GET /rbac/users')).body.data).to.have.length(2)
      expect((await root('GET /history?size=1')).body.data[0].actor).equal('user:ci')
    })

    it('dumps and compares several credentials of each kind with a token that can only read', async function () {
      const debian = requireProgram(this, 'deck')
      await using releases = new AsyncDisposableStack()
      const own = releases.adopt(await NodeGroup.make(), (own) => own.remove())
      const node = await own.start(withUsers)
      const token = await addUser(node, 'reviews', 'read-only')
      const [writer, reader] = [deck.at(node.gatewayAdmin, emergencyToken), deck.at(node.gatewayAdmin, token)]
      const consumers = ['ann', 'bob'].map((username) => {
        const two = (row: (name: string, secret: string) => JsonObject) =>
          [1, 2].map((n) => row(username + n, `hush-${username}${n}`))
        return {
          username,
          keyauth_credentials: two((_, key) => ({ key })),
          basicauth_credentials: two((username, password) => ({ username, password })),
          hmacauth_credentials: two((username, secret) => ({ username, secret })),
          jwt_secrets: two((key, secret) => ({ key, secret, algorithm: 'HS256' })),
          oauth2_credentials: two((name, client_secret) => ({
            name,
            client_id: name,
            client_secret,
            redirect_uris: ['https://app.example.com/'],
          })),
          acls: two((group) => ({ group })),
        }
      })
      await writer.sync(fileOf({ consumers }))
      for (const subject_name of ['a.test', 'b.test'])
        expect(
          (await adminClientOf(node, emergencyToken)('POST /consumers/ann/mtls-auth', { subject_name }))
            .status,
        ).equal(201)

      const dump = await reader.dump()
      expect(dump).to.include('bob2').and.not.include('hush')
      expect(await reader.diff(dump)).deep.equal([])
      expect(JSON.stringify(await reader.diff(fileOf({ consumers })))).to.include('key-auth')
      const access = ['--kong-addr', node.gatewayAdmin, '--headers', `Kong-Admin-Token:${token}`]
      const file = join(node.dir, 'dump.yaml')
      await runProgram(debian, 'dump', '--output-file', file, ...access)
      await runProgram(debian, 'diff', '--non-zero-exit-code', '--state', file, ...access)

      const [{ key }] = (await adminClientOf(node, token)('GET /key-auths')).body.data
      const refusal = await adminClientOf(node, emergencyToken)('POST /consumers/ann/key-auth', { key })
      expect(refusal.text).to.include('mask for a hidden secret')
      // 0.5.0 knows only the plain mask, but rejects each key that contains this.
      expect(key).to.include('{vault://')
    })

    it('syncs consumer groups with their members and plugins, and dumps a file that Troop reads', async () => {
      const plugins = [{ name: 'rate-limiting', config: { hour: 5 } }]
      const plans = (name: string) =>
        fileOf({
          consumer_groups: [{ name: 'free' }, { name: 'gold', plugins }],
          consumers: [{ username: 'ann', groups: [{ name }] }],
        })
      for (const name of ['free', 'gold']) {
        await deck.sync(plans(name))
        expect(await deck.diff(plans(name))).deep.equal([])
        const { data } = (await second.askGateway('GET', '/consumers/ann/consumer_groups')).body
        expect(data.map((row: JsonObject) => row.name)).deep.equal([name])
      }
      expect((await second.askGateway('GET', '/consumer_groups/gold/plugins')).body.data).length(1)
      const files = [{ name: 'dump.yaml', text: await deck.dump() }]
      const { body } = await first.askGateway('POST', '/config/apply', { files, prune: true })
      expect(body).deep.include({ errors: [], changes: [] })
    })
    const summaries = (changes: readonly DeckChange[]) => changes.map(({ summary }) => summary).sort()
    const expectNoDifference = async (file: string) => {
      const changes = await deck.diff(file)
      expect(changes, changes.map(({ details }) => details).join('\n')).deep.equal([])
    }
    /** Afterwards, neither the file nor Troop's export differs from the gateway. */
    const expectSynced = async (file: string) => {
      const changes = await deck.sync(file)
      await expectNoDifference(file)
      await expectNoDifference((await first.askGateway('GET', '/config?format=deck')).body.config)
      return summaries(changes)
    }
    const everything = () => ({ ...shop('3.0'), ...later })

    it('finds no difference in routes with an expression, with or without priority, or in those beside them', async () => {
      const routes = [
        { name: 'plain', paths: ['/plain'] },
        { name: 'dumped', paths: ['/dumped'], priority: 0 },
        { name: 'first', expression: 'http.path == "/a"', priority: 2 ** 40 },
        { name: 'second', expression: 'http.path ^= "/a"' },
      ]
      expect(
        await expectSynced(fileOf({ services: [{ name: 'shop', url: group.upstream.url, routes }] })),
      ).length(5)
      expect(await statuses('/a')).deep.equal(Array(6).fill(200))
    })

    it('finds no difference in a target that becomes a standby and a primary again', async () => {
      for (const role of [{ failover: false }, { failover: true }, {}]) {
        const targets = [{ target: `127.0.0.1:${group.upstream.port}`, ...role }]
        await expectSynced(fileOf({ upstreams: [{ name: 'pool', targets }] }))
        const { data } = (await second.askGateway('GET', '/upstreams/pool/targets')).body
        expect(data[0].failover).equal(role.failover)
      }
    })

    it('syncs a file that all nodes serve at once, resets the gateway, and restores it from a dump', async () => {
      expect(await deck.diff(fileOf(everything()))).length(32)
      expect(await statuses('/goods')).deep.equal(Array(6).fill(404))
      expect(await expectSynced(fileOf(everything()))).length(32)
      expect(await statuses('/goods')).deep.equal([200, 403, 401, 200, 403, 401])

      const dump = await deck.dump()
      await deck.reset()
      expect(await statuses('/goods')).deep.equal(Array(6).fill(404))
      await expectNoDifference(fileOf({}))

      expect(await deck.sync(dump)).length(32)
      // The dump itself always differs, as it has both the id and the name of a key's set.
      await expectNoDifference(fileOf(everything()))
      expect(await statuses('/goods')).deep.equal([200, 403, 401, 200, 403, 401])
      const { password } = (await first.askGateway('GET', '/basic-auths/anna')).body
      expect(await isPassword('sesame', password)).equal(true)
    })

    it('produces a sync that can be undone as a whole, but no undo leaves a route without its security plugin', async () => {
      const line = await CommandLine.on(group.database)
      const undo = (...words: readonly string[]) =>
        line.troop('undo', ...words, '--yes', '--admin', first.gatewayAdmin)
      try {
        await deck.sync(fileOf(shop('3.0')))
        const since = (await first.askGateway('GET', '/history?size=1')).body.data[0].position
        await deck.sync(fileOf({ services: [{ name: 'shop', url: group.upstream.url }] }))

        const alone = await undo('route', 'goods')
        expect(alone.stdout).match(
          /! May remove protection: route goods is restored without its previous .*key-auth.* in changes? \d+/,
        )
        expect([alone.code, await statuses('/goods')]).deep.equal([1, Array(6).fill(404)])

        const whole = await undo('--since', String(since), '--by', 'admin-api', '--allow-opening')
        expect(whole.stdout).match(/^Undo of \d+ changes between these: \d+ by admin-api 127.0.0.1$/m)
        expect(whole.stdout).not.include('without its previous')
        expect([whole.code, await statuses('/goods')]).deep.equal([0, [200, 403, 401, 200, 403, 401]])
        await expectNoDifference(fileOf(shop('3.0')))
      } finally {
        await line.remove()
      }
    })

    it('changes the entities that a file changes, and no others', async () => {
      const file = fileOf(everything())
      await deck.sync(file)
      const changed = file
        .replaceAll('- old', '- new')
        .replace('/goods', '/wares')
        .replace('allow:', 'deny:')
        .replace('HS512', 'HS256')
        .replace('a.example.com:80', 'c.example.com:80')
        .replace('APP_', 'SHOP_')
      expect(await expectSynced(changed)).deep.equal([
        'creating target',
        'deleting target',
        'updating consumer',
        'updating jwt-auth',
        'updating plugin',
        'updating route',
        'updating service',
        'updating target',
        'updating upstream',
        'updating vault',
      ])
      expect(await statuses('/wares')).deep.equal([403, 200, 401, 403, 200, 401])
    })

    describe('with credentials of every kind', () => {
      const credentials = {
        keyauth_credentials: [{ key: 'key of anna' }],
        basicauth_credentials: [{ username: 'login', password: 'sesame' }],
        hmacauth_credentials: [{ username: 'signer', secret: 'shared' }],
        jwt_secrets: [{ key: 'issuer', algorithm: 'HS256', secret: 'shared' }],
        oauth2_credentials: [
          {
            name: 'app',
            client_id: 'app',
            client_secret: 'shared',
            redirect_uris: ['https://app.example.com/'],
            hash_secret: false,
            client_type: 'confidential',
          },
        ],
        acls: [{ group: 'buyers' }],
      }
      const fileWith = (...consumers: JsonObject[]) => {
        const routes = ['key-auth', 'basic-auth'].map((name) => ({
          name,
          paths: [`/${name}`],
          plugins: [{ name }, { name: 'acl', config: { allow: ['buyers'] } }],
        }))
        return fileOf({ services: [{ name: 'shop', url: group.upstream.url, routes }], consumers })
      }
      const headers = { apikey: 'key of anna', authorization: `Basic ${btoa('login:sesame')}` }

      /** The requests also fill the caches of both nodes, which the next sync has to correct. */
      const expectOwner = async (username: string) => {
        const { id } = (await first.askGateway('GET', `/consumers/${username}`)).body
        for (const list of ['key-auths', 'basic-auths', 'hmac-auths', 'jwts', 'oauth2', 'acls']) {
          const rows: JsonObject[] = (await second.askGateway('GET', `/${list}`)).body.data
          const owners = rows.map(({ consumer }) => consumer)
          expect(owners, list).deep.equal([{ id }])
        }
        for (const node of [first, second]) {
          for (const path of ['/key-auth', '/basic-auth']) {
            const { body } = await node.call(path, { headers })
            expect(body.headers['x-consumer-username'], path).equal(username)
          }
        }
      }

      it('renames their consumer', async () => {
        for (const username of ['anna', 'hanna']) {
          await expectSynced(fileWith({ username, ...credentials }))
          await expectOwner(username)
        }
        expect((await first.askGateway('GET', '/consumers/anna')).status).equal(404)
      })

      it('moves them to another consumer, and back', async () => {
        for (const [owner, other] of [
          ['anna', 'bob'],
          ['bob', 'anna'],
          ['anna', 'bob'],
        ] as const) {
          await expectSynced(fileWith({ username: owner, ...credentials }, { username: other }))
          await expectOwner(owner)
        }
      })
    })

    it('finds no difference from entities that got their defaults from the Admin API', async () => {
      const service = { name: 'shop', url: group.upstream.url }
      const route = { name: 'goods', paths: ['/goods'] }
      const plugins = [
        ...['key-auth', 'cors', 'request-termination', 'correlation-id'].map((name) => ({ name })),
        { name: 'acl', config: { deny: ['thieves'] } },
        { name: 'rate-limiting', config: { minute: 5 } },
        { name: 'file-log', config: { path: '/tmp/requests.log' } },
      ]
      const rows: [string, JsonObject][] = [
        ['/services', service],
        ['/services/shop/routes', route],
        ...plugins.map((plugin): [string, JsonObject] => ['/routes/goods/plugins', plugin]),
      ]
      for (const [path, row] of rows) expect((await first.askGateway('POST', path, row)).status).equal(201)
      const file = { services: [{ ...service, routes: [{ ...route, plugins }] }] }
      await expectNoDifference(fileOf(file))
    })

    it("syncs an export without restoring an expired key, or adding a key's age to its life", async () => {
      const expires_at = new Date(Date.now() + 3_600_000).toISOString()
      const keyauth_credentials = [
        { key: 'ended', expires_at: '2020-01-01' },
        { key: 'ending', created_at: 1, expires_at },
      ]
      const text = JSON.stringify({
        _format_version: '3.0',
        consumers: [{ username: 'shop', keyauth_credentials }],
      })
      await first.askGateway('POST', '/config/apply', { files: [{ name: 'keys.yml', text }] })
      await deck.sync((await first.askGateway('GET', '/config?format=deck')).body.config)
      const { data } = (await first.askGateway('GET', '/key-auths')).body
      expect(data.map(({ key }: JsonObject) => key)).deep.equal(['ending'])
      expect(data[0].ttl).within(3000, 3660)
    })

    it("keeps a session's secret that the file leaves out", async () => {
      const syncedSecret = async () => {
        await deck.sync(fileOf({ plugins: [{ name: 'session' }] }))
        return (await first.askGateway('GET', '/plugins')).body.data[0].config.secret
      }
      const secret = await syncedSecret()
      expect(secret).match(/^[\da-f]{32}$/)
      expect(await syncedSecret()).equal(secret)
    })

    it('replaces entities whose names reappear with different ids', async () => {
      const id = (n: number) => `00000000-0000-4000-8000-00000000000${n}`
      const file = (n: number) => ({
        services: [
          {
            id: id(n),
            name: 'shop',
            url: group.upstream.url,
            routes: [{ id: id(n), name: 'goods', paths: ['/goods'] }],
          },
        ],
        consumers: [{ id: id(n), username: 'anna', keyauth_credentials: [{ key: 'key of anna' }] }],
      })
      for (const n of [1, 2]) await expectSynced(fileOf(file(n)))
      expect(await statuses('/goods')).deep.equal(Array(6).fill(200))
    })

    const names = [
      '21-crlf-line-ends.yaml',
      '21-hosts-methods-paths-trailing-blanks.yml',
      '21-no-final-newline.yml',
      '21-plain-url-services.yml',
      '21-service-without-route.yml',
      '30-byte-order-mark.yml',
      '30-eight-services-global-cors.yml',
      '30-generated-ids-named-captures.yaml',
      '30-host-and-url-disagree.yaml',
      '30-japanese-comments-dollar-brace-key.yaml',
      '30-same-path-split-by-method.yml',
      '30-tcp-and-tls-routes.yml',
    ]
    for (const name of names) {
      it(`syncs ${name}`, async function () {
        const file = await readFile(requireShared(this, join(samples, name)), 'utf8')
        // One file is meant for envsubst, and a placeholder is rejected as a key.
        await expectSynced(file.replace(/\$\{DECK_TEA_KEY\}/, 'tea'))
      })
    }

    describe('with long lists', () => {
      // These tests come last and use one node. The other one would apply thousands of writes for nothing.
      before(async () => {
        second.signal('SIGTERM')
        await second.ended()
      })

      // Each kind of entity fills more than one page of a list. The 15,000 rows of all consumers would take
      // minutes.
      for (const [list, { lines, rows }] of Object.entries({
        routes: { lines: undefined, rows: 2200 },
        consumers: { lines: 2 + 3 * 1100, rows: 3300 },
      })) {
        it(`syncs ${rows} rows of a long list of ${list}`, async function () {
          const script = requireShared(this, join(samples, 'long-lists.mjs'))
          const whole = await runProgram(process.execPath, script, list)
          const file = whole.split('\n').slice(0, lines).join('\n')
          expect(await deck.sync(file)).length.least(rows)
          await expectNoDifference(file)
          // The next reset would delete these rows one by one.
          const config = fileOf({ consumers: [{ username: 'last' }] })
          expect((await first.askGateway('POST', '/config', { config })).status).equal(201)
        })
      }
    })
  })
})
