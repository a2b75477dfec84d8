// What each role may do, on a gateway in which every secret contains a marker string.
import { fileURLToPath } from 'node:url'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { EventClient } from '../../../support/admin/event-client.ts'
import {
  type Ask,
  addUser,
  adminClientOf,
  emergencyToken,
  filesOf,
  tokenHeader,
  withUsers,
} from '../../../support/admin/users.ts'
import { addMarkedRows, markedFile, showsSecret } from '../../../support/model/marked-secrets.ts'
import { NodeGroup } from '../../../support/node/node-group.ts'
import type { NodeProcess } from '../../../support/node/node-process.ts'

/** Each role has all rights of the roles before it. */
const roles = ['', 'read-only', 'consumer-admin', 'admin', 'super-admin'] as const
type Role = (typeof roles)[number]

const credentials = 'key-auths?|basic-auths?|hmac-auths?|jwts?|mtls-auths?|oauth2|acls|visits'
const ofConsumers = `consumers?|consumer_group_consumers|${credentials}`
const others =
  'vaults|ca_certificates?|(client_)?certificates?|snis|key-sets|keys|set|upstreams|targets|services?|routes?|plugins|' +
  'consumer_groups?|sessions|acme_challenges|oauth2_tokens|credential|apis'
const rowsOf = (names: string) => `(/(${names})(/\\*)?){1,2}`
const anyRows = rowsOf(`${ofConsumers}|${others}`)
const reports =
  'positions|events|changes|traffic|traffic/(routes|responses|jumps)|refusals|problems|upstreams|targets'

/** The first role that may call an operation. The first matching line counts, and `*` is a parameter. */
const table: readonly (readonly [operation: string, role: Role])[] = [
  ['(3|0.8) get /(health|ready|status/ready)|3 get /userinfo', ''],
  ['3 \\w+ /rbac/users(/\\*(/roles)?)?', 'super-admin'],
  [
    `(3|0.8) get (/|/status|/metrics|/openapi.json|/cluster(/(${reports}))?|/plugins/(enabled|schema/\\*))`,
    'read-only',
  ],
  [
    '3 get /(timers|debug/node/log-level|schemas/.+|tags|tags/\\*|tag-counts/\\*|history|config|config/diff|keyring)',
    'read-only',
  ],
  ['3 get /clustering/(data-planes|status)', 'read-only'],
  ['3 get /plugins/\\*/usage/\\*', 'read-only'],
  ['3 patch /plugins/\\*/usage/\\*', 'admin'],
  ['3 get /upstreams/\\*/(health|targets/all)|3 post /(config/plan|explain)', 'read-only'],
  [`(3|0.8) get ${anyRows}`, 'read-only'],
  [`3 \\w+ ${rowsOf(ofConsumers)}`, 'consumer-admin'],
  ['3 post /schemas/\\*/validate', 'consumer-admin'],
  // These paths lead to memberships, and to credentials.
  ['3 \\w+ /(consumers/\\*/consumer_groups|ca_certificates/\\*/mtls-auth)(/\\*)?', 'consumer-admin'],
  ['3 \\w+ /consumer_groups/\\*/(consumers|consumer_group_consumers)(/\\*)?', 'consumer-admin'],
  [`(3|0.8) \\w+ ${anyRows}`, 'admin'],
  ['(3|0.8) \\w+ /(cache(/\\*)?|cluster|cluster/nodes(/\\*)?|cluster/events|cluster/requests)', 'admin'],
  ['3 \\w+ /(config(/apply|/undo|/undo/plan|/from-apis)?|end-requests|tags|keyring/activate)', 'admin'],
  ['3 put /(debug/.+/log-level/\\*|upstreams/\\*/targets/\\*(/\\*)?/(un)?healthy)', 'admin'],
  ['3 \\w+ /(acme|proxy-cache|guest-book)(/.+)?', 'admin'],
]

const unknownId = '00000000-0000-4000-8000-000000000000'

describe('the roles of users', () => {
  let group: NodeGroup
  let node: NodeProcess
  let root: Ask
  let portal: Ask
  const tokens = new Map<Role, string>()
  const as = (role: Role, api?: 'ask' | 'askGateway') => adminClientOf(node, tokens.get(role) as string, api)
  const head = async () => (await root('GET /cluster/events?size=0')).body.head
  const userNames = async () =>
    (await root('GET /rbac/users')).body.data.map(({ name }: JsonObject) => name).sort()

  before(async () => {
    group = await NodeGroup.make()
    const custom_plugins = [fileURLToPath(new URL('../../../support/plugins/guest-book.ts', import.meta.url))]
    node = await group.start({ ...withUsers, custom_plugins })
    root = adminClientOf(node, emergencyToken)
    expect((await root('POST /config/apply', filesOf(markedFile()))).body.errors).to.deep.equal([])
    await addMarkedRows(root, adminClientOf(node, emergencyToken, 'ask'))
    for (const role of roles) tokens.set(role, await addUser(node, `a-${role}`, role, { comment: 'on-call' }))
    portal = as('consumer-admin')
  })
  after(() => group?.remove())

  for (const [api, version] of [
    ['askGateway', '3'],
    ['ask', '0.8'],
  ] as const) {
    it(`admit each operation of Kong ${version}'s Admin API as the permission table specifies`, async () => {
      const { paths } = (await adminClientOf(node, emergencyToken, api)('GET /openapi.json')).body
      const wrong: string[] = []
      for (const [pattern, item] of Object.entries<JsonObject>(paths)) {
        for (const method of Object.keys(item)) {
          const operation = `${version} ${method} ${pattern.replaceAll(/\{\w+\}/g, '*')}`
          const [, first] = table.find(([line]) => new RegExp(`^(${line})$`).test(operation)) ?? []
          expect(first, `the line for ${operation}`).to.be.a('string')
          // A wrong filter keeps the endless stream from opening.
          const query = pattern === '/cluster/requests' ? '?status=none' : ''
          const request = `${method.toUpperCase()} ${pattern.replaceAll(/\{\w+\}/g, unknownId)}${query}`
          const answers = await Promise.all(
            roles.map((role) => as(role, api)(request, method === 'get' ? undefined : { other: 1 })),
          )
          const admitted = roles.filter((_, i) => ![401, 403].includes(answers[i]?.status as number))
          if (admitted.join() !== roles.slice(roles.indexOf(first as Role)).join())
            wrong.push(`${operation}: ${admitted}`)
        }
      }
      expect(wrong).to.deep.equal([])
    })
  }

  it('let a developer portal (consumer-admin) add a consumer with a key and a plan, and read that key', async () => {
    await root('PUT /consumer_groups/gold', {})
    const answers = [
      await portal('POST /consumers', { username: 'guest' }),
      await portal('POST /consumers/guest/key-auth', { key: 'key-of-guest' }),
      await portal('POST /consumers/guest/consumer_groups', { group: 'gold' }),
      await portal('GET /key-auths/key-of-guest'),
      await portal('DELETE /consumers/guest'),
    ]
    expect(answers.map(({ status }) => status)).to.deep.equal([201, 201, 201, 200, 204])
    expect(answers[3]?.body.key).to.equal('key-of-guest')
  })

  it('let a developer portal (consumer-admin) validate the rows that it may write, and no others', async () => {
    const check = async (entity: string, row: JsonObject) =>
      (await portal(`POST /schemas/${entity}/validate`, row)).status
    expect([await check('consumers', { username: 'guest' }), await check('consumers', {})]).to.deep.equal([
      200, 400,
    ])
    expect(await check('keyauth_credentials', { consumer: { id: unknownId } })).to.equal(200)
    for (const entity of ['services', 'plugins', 'vaults'])
      expect(await check(entity, {}), entity).to.equal(403)
  })

  it('show a developer portal (consumer-admin) no secrets other than consumer credentials', async () => {
    const lists = [
      'plugins',
      'consumers/mira/plugins',
      'certificates',
      'oauth2_tokens',
      'oauth2/app/oauth2_tokens',
    ]
    for (const path of [
      ...lists,
      'config',
      'history?all=true',
      'cluster/events?size=1000',
      'cluster/changes',
    ]) {
      const { status, text } = await portal(`GET /${path}`)
      expect([status, showsSecret(text)], path).to.deep.equal([200, false])
    }
    expect(showsSecret((await as('consumer-admin', 'ask')('GET /consumers/mira/key-auth')).text)).to.equal(
      false,
    )
  })

  it('deny a developer portal (consumer-admin) vault references, and the plugins of a consumer through any path', async () => {
    await root('PUT /consumers/limited', {})
    const plugin = (await root('POST /consumers/limited/plugins', { name: 'request-termination' })).body
    const jwt = (await root('POST /consumers/limited/jwt', { secret: '{vault://env/path}' })).body
    const before = await head()
    const answers = [
      await portal('POST /consumers/limited/jwt', { secret: '{vault://env/home}' }),
      await portal('PUT /consumers/limited/hmac-auth/guess', { secret: '{vault://env/home}' }),
      await portal(`PATCH /jwts/${jwt.id}`, { key: 'guess' }),
      await portal(`PUT /plugins/${plugin.id}/consumer`, { username: 'other' }),
      await portal('DELETE /consumers/limited'),
    ]
    expect(answers.map(({ status }) => status)).to.deep.equal([403, 403, 403, 403, 403])
    expect(answers[4]?.body.message).to.contain('request-termination')
    expect(await head()).to.equal(before)
  })

  it('show the changes of users to super-admin alone, and never the hash of a token', async () => {
    const hashes = await group.database.query('select token_hash from gateway_rbac_users')
    for (const role of roles.slice(1)) {
      const url = `${node.gatewayAdmin}/cluster/events?since=0`
      const stream = await EventClient.open(url, tokenHeader(tokens.get(role) as string))
      await stream.reaches(await head())
      stream.cut()
      const texts = [
        stream.text,
        (await as(role)('GET /history?size=500&all=true')).text,
        (await as(role)('GET /cluster/changes?size=50')).text,
        (await as(role, 'ask')('GET /cluster/events?size=1000')).text,
      ]
      for (const text of texts) {
        expect(text.includes('a-read-only'), role).to.equal(role === 'super-admin')
        expect(hashes.filter(({ token_hash }) => text.includes(token_hash))).to.deep.equal([])
      }
    }
  })

  it('let super-admin alone find the changes of a user by a part of its name', async () => {
    const found: number[] = []
    for (const role of roles.slice(1))
      found.push((await as(role)('GET /cluster/changes?search=a-read-on')).body.data.length)
    expect(found).to.deep.equal([0, 0, 0, 1])
  })

  it("are granted and revoked with the request bodies of Kong's Go client", async () => {
    const { id, name, created_at, user_token } = (await root('POST /rbac/users', { name: 'by-go' })).body
    const path = `/rbac/users/${id}`
    const answers = [
      await root(`POST ${path}/roles`, { name_or_id: id, roles: 'admin,read-only' }),
      await root(`DELETE ${path}/roles`, { name_or_id: name, roles: 'admin' }),
      await root(`PATCH ${path}`, { id, name, created_at, user_token, comment: 'sent back' }),
      await root(`PATCH ${path}`, { user_token: 'x'.repeat(32) }),
      await root(`DELETE ${path}/roles`, { name_or_id: 'a-read-only', roles: 'read-only' }),
    ]
    expect(answers.map(({ status }) => status)).to.deep.equal([201, 204, 200, 400, 400])
    expect((await root(`GET ${path}`)).body).to.deep.include({ roles: ['read-only'], comment: 'sent back' })
  })

  it('record the user in the history, and allow an undo by the plain user name', async () => {
    const ci = adminClientOf(node, await addUser(node, 'ci', 'admin'))
    const lucia = adminClientOf(node, await addUser(node, 'lucia', 'admin'))
    const since = await head()
    const undo = { actor: 'ci', since, allow_opening: true }
    await lucia('POST /consumers', { username: 'of-lucia' })
    expect((await root('POST /config/undo', undo)).status).to.equal(400)
    await ci('POST /consumers', { username: 'of-ci' })
    const actors = (await root(`GET /history?since=${since}`)).body.data.map(({ actor }: JsonObject) => actor)
    expect(actors).to.deep.equal(['user:ci', 'user:lucia'])
    expect((await root('POST /config/undo', undo)).body.errors).to.deep.equal([])
    const left = [await root('GET /consumers/of-ci'), await root('GET /consumers/of-lucia')]
    expect(left.map(({ status }) => status)).to.deep.equal([404, 200])
  })

  it('do not let an undo restore a deleted user', async () => {
    const gone = adminClientOf(node, await addUser(node, 'gone', 'admin'))
    await root('POST /consumers', { username: 'before' })
    const position = Number((await root('DELETE /rbac/users/gone')).headers.get('x-troop-position'))
    const alone = await root('POST /config/undo', { position, allow_opening: true })
    const range = await root('POST /config/undo', {
      position: position - 1,
      until: position,
      allow_opening: true,
    })
    expect([alone.status, range.status, (await gone('GET /')).status]).to.deep.equal([400, 200, 401])
  })

  it('log an export with secrets and a rejected call, without token or path', async () => {
    const from = node.output.length
    const auditor = await addUser(node, 'auditor', 'read-only')
    const exporter = await addUser(node, 'exporter', 'admin')
    for (let i = 0; i < 3; i++) {
      await adminClientOf(node, auditor)('DELETE /key-auths/a-key-in-the-path')
      await adminClientOf(node, auditor)('GET /config')
      await adminClientOf(node, exporter)('GET /config')
    }
    await adminClientOf(node, exporter)('GET /rbac/users')
    await node.logged(/user:exporter.*request refused/, from)
    const lines = node.output.slice(from).split('\n')
    const count = (pattern: RegExp) => lines.filter((line) => pattern.test(line)).length
    expect(count(/user:auditor.*key-auths\/:keyauth_credentials.*request refused/)).to.equal(1)
    expect([count(/exported with secrets/), count(/user:exporter.*exported with secrets/)]).to.deep.equal([
      1, 1,
    ])
    expect(count(new RegExp(`${auditor}|${exporter}|a-key-in-the-path`))).to.equal(0)
  })

  it('keep users out of exports, and unaffected by configuration files and pruning', async () => {
    const names = await userNames()
    expect((await root('GET /config')).text).not.to.contain('a-admin')
    const row = { id: unknownId, name: 'by-file', token_hash: 'x', roles: ['super-admin'] }
    const file = { consumers: [{ username: 'only' }] }
    await as('admin')('POST /config/apply', filesOf({ ...file, rbac_users: [row] }, { skip_unknown: true }))
    await as('admin')(
      'POST /config/apply',
      filesOf({ ...file, _rows: { gateway_rbac_users: [JSON.stringify(row)] } }),
    )
    const pruned = await as('admin')('POST /config/apply', filesOf(file, { prune: true }))
    expect(pruned.body.delete, pruned.text).to.be.above(10)
    expect(await userNames()).to.deep.equal(names)
  })
})
