// The plugins that write or count, on two data planes with different control planes.
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { oldHash } from '../../support/model/passwords.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { applyToAll, RemotePlanes, untilCurrent, writeToAll } from '../../support/node/remote-planes.ts'
import { root } from '../../support/sources.ts'
import { eventually } from '../../support/wait.ts'

const custom_plugins = [join(root, 'test/support/plugins/tickets.ts')]
const ada = '5f0c1f5e-6a53-4c1b-9d57-0d5a3c1e7a10'
const client = { client_id: 'client', client_secret: 'secret' }
const yearSeconds = 365 * 86_400
const oauth2 = {
  enable_authorization_code: true,
  enable_client_credentials: true,
  accept_http_if_already_terminated: true,
  provision_key: 'provision',
}
const pluginsByRoute: Readonly<Record<string, readonly JsonObject[]>> = {
  oauth: [{ name: 'oauth2', config: oauth2 }],
  session: [
    { name: 'session', config: { storage: 'kong' } },
    { name: 'key-auth', config: { anonymous: 'guest' } },
  ],
  cookie: [{ name: 'session' }, { name: 'key-auth', config: { anonymous: 'guest' } }],
  plain: [{ name: 'rate-limiting', config: { year: 100, policy: 'cluster', fault_tolerant: false } }],
  tolerant: [{ name: 'rate-limiting', config: { year: 1, policy: 'cluster' } }],
  advanced: [
    {
      name: 'rate-limiting-advanced',
      config: { limit: [100], window_size: [yearSeconds], strategy: 'cluster' },
    },
  ],
  places: [{ name: 'limit-conn', config: { conn: 3, burst: 0, policy: 'cluster' } }],
  tickets: [{ name: 'tickets' }],
  basic: [{ name: 'basic-auth' }],
}

describe('plugins on data planes', () => {
  let far: RemotePlanes
  let controlPlane: NodeProcess
  let one: NodeProcess
  let two: NodeProcess

  before(async function () {
    far = await RemotePlanes.make(this, 4)
    controlPlane = await far.planes.startControlPlane({ custom_plugins })
    const other = await far.planes.startControlPlane({ custom_plugins })
    const settings = { custom_plugins, trusted_ips: [far.network.here] }
    one = await far.startDataPlane(controlPlane, settings)
    two = await far.startDataPlane(other, settings)
    for (const node of [controlPlane, other]) await untilCurrent(node, 4)
    const routes = Object.entries(pluginsByRoute).map(([name, plugins]) => ({ paths: [`/${name}`], plugins }))
    const credentials = {
      keyauth_credentials: [{ key: 'ada' }],
      basicauth_credentials: [{ username: 'ada', password: 'other' }],
      oauth2_credentials: [{ name: 'app', ...client, redirect_uris: ['https://app.test/'] }],
    }
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: far.upstreamUrl, routes }],
      consumers: [{ id: ada, username: 'ada', ...credentials }, { username: 'guest' }],
    })
  })
  after(() => far?.remove())

  const query = (text: string, ...values: unknown[]) => far.planes.group.database.query(text, values)
  const statuses = (path: string, headers: Record<string, string> = {}, nodes = [one, two]) =>
    Promise.all(nodes.map(async (node) => (await node.call(path, { headers })).status))
  const bearer = (token: string) => ({ authorization: `Bearer ${token}` })
  const post = (node: NodeProcess, endpoint: string, parameters: Record<string, string>) =>
    node.call(`/oauth/oauth2/${endpoint}`, {
      method: 'POST',
      body: new URLSearchParams({ ...client, ...parameters }),
      headers: { 'x-forwarded-proto': 'https' },
    })

  async function logIn(node: NodeProcess, path = '/session'): Promise<string> {
    const { headers } = await node.call(`${path}?apikey=ada`)
    return String(headers.get('set-cookie')?.split(';')[0])
  }

  const callerAt = async (node: NodeProcess, cookie: string, path = '/session') =>
    (await node.call(path, { headers: { cookie } })).body.headers['x-consumer-username']

  it('run where neither Postgres nor the other data plane can be reached', () => far.expectSeparated())

  it('issue one token for an OAuth code that is redeemed at two data planes at once, and both accept it', async () => {
    const grant = { response_type: 'code', provision_key: 'provision', authenticated_userid: 'user' }
    for (let round = 1; round <= 10; round++) {
      const authorized = await post(one, 'authorize', grant)
      expect(authorized.status, authorized.text).to.equal(200)
      const code = String(new URL(authorized.body.redirect_uri).searchParams.get('code'))
      const answers = await Promise.all(
        [one, two].map((node) => post(node, 'token', { grant_type: 'authorization_code', code })),
      )
      expect(answers.map(({ status }) => status)).to.have.members([200, 400])
      const [token] = answers.flatMap(({ body }) => body.access_token ?? [])
      expect(await statuses('/oauth', bearer(token))).to.deep.equal([200, 200])
      expect(await query('select from gateway_oauth2_tokens')).to.have.lengthOf(round)
    }
  })

  it('accept a session at the other data plane, and end it at both on a logout', async () => {
    const cookie = await logIn(one)
    expect([await callerAt(two, cookie), await callerAt(one, cookie)]).to.deep.equal(['ada', 'ada'])
    await two.call('/session?session_logout', { method: 'POST', headers: { cookie } })
    expect([await callerAt(one, cookie), await callerAt(two, cookie)]).to.deep.equal(['guest', 'guest'])
  })

  for (const route of ['plain', 'advanced'])
    it(`admit 100 of 160 requests with ${pluginsByRoute[route]?.[0]?.name} limited to 100`, async () => {
      const all = await Promise.all(Array.from({ length: 80 }, () => statuses(`/${route}`)))
      const count = (status: number) => all.flat().filter((other) => other === status).length
      expect([count(200), count(429)]).to.deep.equal([100, 60])
    })

  it('share the slots of limit-conn', async () => {
    const { upstream } = far.planes.group
    const held: ServerResponse[] = []
    upstream.answer = (_request, response) => void held.push(response)
    try {
      const open = statuses('/places', {}, [one, one, two])
      await eventually(() => expect(held.length).to.equal(3))
      upstream.answer = undefined
      expect(await statuses('/places')).to.deep.equal([503, 503])
      for (const response of held) response.end()
      expect(await open).to.deep.equal([200, 200, 200])
      await eventually(async () => expect(await statuses('/places')).to.deep.equal([200, 200]))
    } finally {
      upstream.answer = undefined
    }
  })

  it("can write to a custom plugin's `issued` table, and both data planes have the row at once", async () => {
    const headers = { ticket: 'first', holder: ada }
    expect(await statuses('/tickets', headers)).to.deep.equal([401, 401])
    expect((await one.call('/tickets', { method: 'POST', headers })).status).to.equal(200)
    expect(await statuses('/tickets', headers)).to.deep.equal([200, 200])
    expect(await query('select code from tickets')).to.deep.equal([{ code: 'first' }])
  })

  it('accept a password with a SHA-1 hash, keep the hash, and warn once', async () => {
    const password = oldHash('sesame', ada)
    await query('update gateway_basicauth_credentials set password = $1', password)
    const login = { authorization: `Basic ${btoa('ada:sesame')}` }
    await eventually(async () => expect(await statuses('/basic', login, [one])).to.deep.equal([200]))
    await one.logged(/not upgraded from SHA-1/)
    for (let i = 0; i < 5; i++) expect(await statuses('/basic', login, [one])).to.deep.equal([200])
    expect(await query('select password from gateway_basicauth_credentials')).to.deep.equal([{ password }])
    expect(one.output.match(/not upgraded from SHA-1/g)).to.have.lengthOf(1)
  })

  it('keep accepting known tokens and sessions while cut off, issue no token, and recover afterwards', async () => {
    const issue = (node: NodeProcess) => post(node, 'token', { grant_type: 'client_credentials' })
    const known = bearer((await issue(two)).body.access_token)
    const cookie = await logIn(two)
    // The row of a session is written after the response.
    await eventually(async () => expect(await query('select from gateway_sessions')).to.have.lengthOf(1))
    await untilCurrent(controlPlane, 4)
    await far.cutOff(one)
    expect(await statuses('/oauth', known, [one])).to.deep.equal([200])
    expect(await callerAt(one, cookie)).to.equal('ada')
    expect((await issue(one)).status).to.equal(503)
    for (const route of ['/tolerant', '/places'])
      expect(await statuses(route, {}, [one]), route).to.deep.equal([200])
    expect(await statuses('/tolerant', {}, [one])).to.deep.equal([429])

    far.wireOf(one).reconnect()
    await untilCurrent(controlPlane, 4)
    expect(await statuses('/oauth', bearer((await issue(one)).body.access_token))).to.deep.equal([200, 200])
    // The request that has passed meanwhile reaches Postgres, so the other data plane grants no second one.
    const counted = 'select from ratelimiting_metrics where used[6] = 1'
    await eventually(async () => expect(await query(counted)).to.have.lengthOf(1))
    expect(await statuses('/tolerant', {}, [two])).to.deep.equal([429])
  })

  it('get the manual health override of a target, even on a data plane that starts later', async () => {
    const target = new URL(far.upstreamUrl).host
    await applyToAll(controlPlane, {
      upstreams: [{ name: 'pool', targets: [{ target }] }],
      services: [{ name: 'pooled', host: 'pool', routes: [{ paths: ['/pooled'] }] }],
    })
    expect(await statuses('/pooled')).to.deep.equal([200, 200])
    await writeToAll(controlPlane, `PUT /upstreams/pool/targets/${target}/unhealthy`)
    const all = [one, two, await far.startDataPlane(controlPlane, { custom_plugins })]
    expect(await statuses('/pooled', {}, all)).to.deep.equal([503, 503, 503])
    await writeToAll(controlPlane, `PUT /upstreams/pool/targets/${target}/healthy`)
    expect(await statuses('/pooled', {}, all)).to.deep.equal([200, 200, 200])
  })

  it('make the data plane wait, and report the plugin migration that the control plane lacks, until it is applied', async () => {
    const more = { custom_plugins: [...custom_plugins, join(root, 'test/support/plugins/guest-book.ts')] }
    const node = await far.prepareDataPlane(controlPlane, more)
    const launched = node.launch()
    await node.logged(/Waiting for a control plane: .*is missing the migration 0001_visits of .*guest-book/)
    await controlPlane.configure(more)
    controlPlane.signal('SIGHUP')
    await launched
    expect(await statuses('/tickets', { ticket: 'first' }, [node])).to.deep.equal([200])
  })

  it('end a session that only its cookie holds at both data planes, also after a logout while cut off', async () => {
    const logOut = (cookie: string) =>
      one.call('/cookie?session_logout', { method: 'POST', headers: { cookie } })
    const callers = (cookie: string) =>
      Promise.all([one, two].map((node) => callerAt(node, cookie, '/cookie')))
    const [first, second] = [await logIn(two, '/cookie'), await logIn(two, '/cookie')]
    expect(await callers(first)).to.deep.equal(['ada', 'ada'])
    await logOut(first)
    expect(await callers(first)).to.deep.equal(['guest', 'guest'])

    await far.cutOff(one)
    expect(await callers(second)).to.deep.equal(['ada', 'ada'])
    const { status, headers } = await logOut(second)
    expect([status, headers.get('set-cookie')?.split(';')[0]]).to.deep.equal([200, 'session='])
    far.wireOf(one).reconnect()
    await eventually(async () => expect(await callers(second)).to.deep.equal(['guest', 'guest']))
  })
})
