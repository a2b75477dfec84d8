// Tests the table of docs/reference/revocation.md on two real nodes: access is revoked at one node, while the
// client is connected to the other. cluster-keys.test.ts covers the row for the cluster key.
import { writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { Agent } from 'node:https'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { expect } from 'chai'
import pg from 'pg'
import { WebSocket, WebSocketServer } from 'ws'
import type { JsonObject } from '../../../src/base/json.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { isAuthority, OpensslIssuer } from '../../support/network/issuing.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { requestHttp2 } from '../../support/proxy/http2-client.ts'
import { ask, connect } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent } from '../../support/wait.ts'

/** The credentials that a client presents. Its consumer and the host of its route are named after it. */
interface Holder {
  readonly name: string
  readonly headers?: Readonly<Record<string, string>>
  readonly certificate?: { readonly cert: string; readonly key: string }
}

const secretOf = (name: string) => `hush-0123456789-${name}`
const lineOf = (name: string) => `${name}:${secretOf(name)}\n`
const as = (name: string) => ({ authorization: `Bearer ${secretOf(name)}` })

describe('revoking access @slow', () => {
  let group: NodeGroup
  let line: CommandLine
  let one: NodeProcess
  let two: NodeProcess
  let service: Server
  let issuing: OpensslIssuer

  before(async () => {
    issuing = new OpensslIssuer()
    service = await startEchoService()
    group = await NodeGroup.make()
    line = await CommandLine.on(group.database)
    for (const name of ['write', 'read']) await writeFile(join(line.dir, name), '')
    one = await group.start({ admin_api_tokens: ['boss', 'ci', 'lucia'].map(lineOf) })
    two = await group.start({
      proxy_listen_ssl: '127.0.0.1:0 http2',
      admin_api_tokens_file: join(line.dir, 'write'),
      admin_api_read_tokens_file: join(line.dir, 'read'),
    })
    await eventually(async () =>
      expect((await one.ask('GET', '/cluster?status=alive', undefined, as('boss'))).body.total).to.equal(2),
    )
    await admin('POST', '/services', {
      name: 'echo',
      url: `http://127.0.0.1:${(service.address() as AddressInfo).port}`,
    })
  })
  after(async () => {
    await line?.remove()
    await group?.remove()
    service?.close()
    issuing?.stop()
  })

  async function admin(method: string, path: string, body?: JsonObject) {
    const answer = await one.askGateway(method, path, body, as('boss'))
    expect(answer.status, answer.text).to.be.below(300)
    return answer.body
  }

  async function addConsumerAndRoute(name: string, ...plugins: JsonObject[]): Promise<void> {
    await admin('POST', '/consumers', { username: name })
    await admin('POST', '/services/echo/routes', { name, hosts: [name], request_buffering: false })
    for (const plugin of plugins) await admin('POST', `/routes/${name}/plugins`, plugin)
  }

  function post(host: string, path: string, form: Record<string, string>, ...headers: string[]) {
    return ask(one.tlsPort, path, {
      method: 'POST',
      tls: { rejectUnauthorized: false },
      headers: ['Host', host, 'Content-Type', 'application/x-www-form-urlencoded', ...headers],
      body: new URLSearchParams(form).toString(),
    })
  }

  /** Asserts the columns of that table that are the same for all credentials of proxy clients. */
  async function expectRevoked(holder: Holder, revoke: () => Promise<unknown>): Promise<void> {
    const client = await connectInAllWays(two.tlsPort, holder)
    const isResumed = holder.certificate === undefined
    try {
      expect(await client.ask()).to.deep.equal({ keepAlive: 200, http2: 200, returning: 200, isResumed })
      await revoke()
      expect(await client.ask()).to.deep.equal({ keepAlive: 401, http2: 401, returning: 401, isResumed })
      expect(client.keptSockets.size).to.equal(1)
      expect(await client.echo('still open')).to.deep.equal(['still open', 'still open'])
      const report = await admin('POST', '/end-requests', { consumer: holder.name })
      expect(report).to.include({ requests: 1, websockets: 1, applied: 2 })
      await client.conversationsEnded
    } finally {
      client.close()
    }
  }

  it('rejects a credential as soon as its deletion returns', async () => {
    await addConsumerAndRoute('keyed', { name: 'key-auth' })
    await admin('POST', '/consumers/keyed/key-auth', { key: 'lost' })
    await expectRevoked({ name: 'keyed', headers: { apikey: 'lost' } }, () =>
      admin('DELETE', '/key-auths/lost'),
    )
  })

  for (const name of ['token', 'application']) {
    it(`rejects an OAuth token and its refresh token as soon as the deletion of the ${name} returns`, async () => {
      const config = { enable_authorization_code: true, global_credentials: true, provision_key: name }
      await addConsumerAndRoute(name, { name: 'oauth2', config })
      const client = { client_id: name, client_secret: 'secret' }
      await admin('POST', `/consumers/${name}/oauth2`, {
        ...client,
        name,
        redirect_uris: ['https://app.test/'],
      })
      const call = async (endpoint: string, form: Record<string, string>) =>
        JSON.parse((await post(name, `/oauth2/${endpoint}`, { ...client, ...form })).body)
      const login = { response_type: 'code', provision_key: name, authenticated_userid: 'ann' }
      const code = new URL((await call('authorize', login)).redirect_uri).searchParams.get('code') as string
      const { access_token, refresh_token } = await call('token', { grant_type: 'authorization_code', code })
      await expectRevoked({ name, headers: { authorization: `Bearer ${access_token}` } }, () =>
        admin('DELETE', name === 'token' ? `/oauth2_tokens/${access_token}` : `/oauth2/${name}`),
      )
      const { error } = await call('token', { grant_type: 'refresh_token', refresh_token })
      expect(error).to.equal(name === 'token' ? 'invalid_grant' : 'invalid_client')
    })
  }

  it('rejects the OAuth token of another service, until its binding is removed', async () => {
    const config = { enable_client_credentials: true }
    await addConsumerAndRoute('pay', { name: 'oauth2', config: { ...config, global_credentials: true } })
    await admin('POST', '/services', { name: 'demo', url: group.upstream.url })
    await admin('POST', '/services/demo/routes', { hosts: ['demo'] })
    await admin('POST', '/services/demo/plugins', { name: 'oauth2', config })
    const client = { client_id: 'demo', client_secret: 'secret' }
    await admin('POST', '/consumers/pay/oauth2', { ...client, name: 'demo' })
    const issued = await post('demo', '/oauth2/token', { ...client, grant_type: 'client_credentials' })
    const { access_token } = JSON.parse(issued.body)
    const pay = () => post('pay', '/', {}, 'Authorization', `Bearer ${access_token}`)
    expect((await pay()).status).to.equal(401)
    await admin('PATCH', `/oauth2_tokens/${access_token}`, { service: null })
    expect((await pay()).status).to.equal(200)
  })

  describe('of a session', () => {
    before(async () => {
      await admin('POST', '/consumers', { username: 'guest' })
      await admin('POST', '/consumers/guest/plugins', {
        name: 'request-termination',
        config: { status_code: 401 },
      })
    })

    async function logIn(name: string, storage: string): Promise<string> {
      const keyAuth = { name: 'key-auth', config: { anonymous: 'guest' } }
      await addConsumerAndRoute(name, keyAuth, { name: 'session', config: { storage } })
      await admin('POST', `/consumers/${name}/key-auth`, { key: name })
      const { headers } = await post(name, '/', {}, 'apikey', name)
      // The response with a new cookie does not wait for the session's row.
      if (storage === 'kong')
        await eventually(async () => expect((await admin('GET', '/sessions')).data).to.have.length(1))
      return String(headers['set-cookie']).split(';')[0] as string
    }
    const logOut = (name: string, cookie: string) => post(name, '/?session_logout=1', {}, 'Cookie', cookie)

    it('rejects a stored session as soon as its deletion returns', async () => {
      const cookie = await logIn('deleted', 'kong')
      const [{ id }] = (await admin('GET', '/sessions')).data
      await expectRevoked({ name: 'deleted', headers: { cookie } }, () => admin('DELETE', `/sessions/${id}`))
    })

    it('rejects a stored session as soon as its logout returns', async () => {
      const cookie = await logIn('stored', 'kong')
      await expectRevoked({ name: 'stored', headers: { cookie } }, () => logOut('stored', cookie))
    })

    it('rejects a copy of a cookie as soon as its logout returns', async () => {
      const cookie = await logIn('copied', 'cookie')
      await expectRevoked({ name: 'copied', headers: { cookie } }, () => logOut('copied', cookie))
    })

    it('rejects a cookie as soon as its credential is deleted', async () => {
      const cookie = await logIn('orphan', 'cookie')
      await expectRevoked({ name: 'orphan', headers: { cookie } }, () => admin('DELETE', '/key-auths/orphan'))
    })
  })

  for (const name of ['removed', 'replaced']) {
    it(`rejects a client certificate when its authority is ${name}`, async () => {
      const authority = (role: string) => issuing.issue(`/CN=${role}`, { extensions: [isAuthority] })
      const old = authority('old')
      const { id } = await admin('POST', '/ca_certificates', { cert: old.cert })
      const other = await admin('POST', '/ca_certificates', { cert: authority('other').cert })
      const config = { ca_certificates: [id, other.id] }
      await addConsumerAndRoute(name, { name: 'mtls-auth', instance_name: name, config })
      const { cert, key } = issuing.issue(`/CN=${name}`, { by: old })
      await expectRevoked({ name, certificate: { cert, key } }, () =>
        name === 'removed'
          ? admin('PATCH', `/plugins/${name}`, { config: { ca_certificates: [other.id] } })
          : admin('PATCH', `/ca_certificates/${id}`, { cert: authority('new').cert }),
      )
    })
  }

  describe('of an admin token', () => {
    async function save(file: 'write' | 'read', text: string): Promise<void> {
      const from = two.output.length
      await writeFile(join(line.dir, file), text)
      await two.logged(/secrets read again/, from)
    }

    async function reload(node: NodeProcess): Promise<void> {
      const from = node.output.length
      node.signal('SIGHUP')
      await node.logged(/"msg":"reloaded"/, from)
    }

    /** Calls both Admin APIs, each on a new connection. */
    function statusesFor(token: string | undefined, node = two): Promise<number[]> {
      const headers = ['Host', 'localhost', ...(token ? ['Authorization', `Bearer ${token}`] : [])]
      const ports = [node.admin, node.gatewayAdmin].map(portOf)
      return Promise.all(ports.map(async (port) => (await ask(port, '/consumers', { headers })).status))
    }

    it('admits nobody with empty token files, at startup and after a reload', async () => {
      expect(await statusesFor(undefined)).to.deep.equal([401, 401])
      await save('read', lineOf('oncall'))
      expect(await statusesFor(secretOf('oncall'))).to.deep.equal([200, 200])
      await save('read', '')
      expect(await statusesFor(secretOf('oncall'))).to.deep.equal([401, 401])
      await reload(two)
      expect(await statusesFor(undefined)).to.deep.equal([401, 401])
    })

    it('rejects comments and invalid lines in a token file, and reports why without printing a secret', async () => {
      await save('write', lineOf('carl'))
      await save(
        'write',
        `# team payments\n# ${lineOf('carl')}Erin ${lineOf('Berg')}gus@example.com : ${secretOf('gus')}`,
      )
      for (const token of ['#', 'team', 'Erin', secretOf('carl'), secretOf('Berg')])
        expect(await statusesFor(token), token).to.deep.equal([401, 401])
      expect(await statusesFor(secretOf('gus'))).to.deep.equal([200, 200])
      await two.askGateway('POST', '/consumers', { username: 'by-gus' }, as('gus'))
      expect((await line.run(['history', '-n', '1', '-c', two.configPath])).stdout).to.include(
        'gus@example.com',
      )
      const { stdout, stderr } = await line.run(['check', '-c', two.configPath])
      for (const output of [two.output, stdout + stderr])
        expect(output).to.include('line 3 grants no access').and.not.include('hush')
    })

    it("closes its connections, streams and unfinished writes, and lets another token's write finish", async () => {
      await save('write', lineOf('leaver') + lineOf('stayer') + lineOf('demoted'))
      const idle = await beginWrite(two.gatewayAdmin, 'leaver', 'early')
      expect(await idle.finish()).to.include(' 201 ')
      const held = await Promise.all(
        [two.admin, two.gatewayAdmin].map((url) => beginWrite(url, 'leaver', 'late')),
      )
      const demoted = await beginWrite(two.gatewayAdmin, 'demoted', 'late')
      const kept = await beginWrite(two.gatewayAdmin, 'stayer', 'kept')
      const events = await EventClient.open(`${two.gatewayAdmin}/cluster/events`, as('leaver'))
      expect(events.response.headers['content-type']).to.include('text/event-stream')
      await save('write', lineOf('stayer') + lineOf('demoted'))
      await save('read', lineOf('demoted'))
      for (const write of [idle, demoted, ...held]) expect(await write.finish()).to.equal('closed')
      await events.ended()
      expect(await kept.finish()).to.include(' 201 ')
      expect((await one.askGateway('GET', '/consumers/late', undefined, as('boss'))).status).to.equal(404)
    })

    it('undoes only the changes of an exactly matching token name, and reports which name a partial match selected', async () => {
      const add = (name: string) => one.askGateway('POST', '/consumers', { username: `by-${name}` }, as(name))
      const undo = (by: string) =>
        line.run(['undo', '--since', '10m', '--by', by, '--yes', '-c', one.configPath])
      await add('lucia')
      const { code, stdout, stderr } = await undo('ci')
      expect(code).to.equal(1)
      expect(stdout + stderr).to.include('Only changes by ci are included')
      await add('ci')
      expect((await undo('ci')).stdout)
        .to.include('by-ci')
        .and.not.include('lucia')
      expect((await undo('luci')).stdout)
        .to.include('--by luci matched lucia.')
        .and.include('by-lucia')
    })

    it('rejects a token that was removed from the settings after a reload, on that node alone', async () => {
      await save('write', lineOf('lucia'))
      const held = await beginWrite(one.gatewayAdmin, 'lucia', 'late')
      await one.configure({ admin_api_tokens: [lineOf('boss')] })
      await reload(one)
      expect(await held.finish()).to.equal('closed')
      expect(await statusesFor(secretOf('lucia'), one)).to.deep.equal([401, 401])
      expect(await statusesFor(secretOf('lucia'), two)).to.deep.equal([200, 200])
    })

    it('does not bring back a token that is removed during a reload', async () => {
      const [plugin, release] = [join(line.dir, 'slow.mjs'), join(line.dir, 'release')]
      await writeFile(plugin, pluginWaitingFor(release))
      await save('write', lineOf('leaver'))
      await two.configure({ custom_plugins: [plugin] })
      const reloaded = reload(two)
      await two.logged(/the plugin waits/)
      await save('write', lineOf('stayer'))
      await writeFile(release, '')
      await reloaded
      expect(await statusesFor(secretOf('leaver'))).to.deep.equal([401, 401])
      expect(await statusesFor(secretOf('stayer'))).to.deep.equal([200, 200])
    })

    it('rejects a token that is removed while the node drains', async () => {
      await save('write', lineOf('leaver'))
      await two.configure({ proxy: { drain_delay: '5m' } })
      await reload(two)
      two.signal('SIGQUIT')
      await two.logged(/"msg":"stopping"/)
      await save('write', lineOf('stayer'))
      expect(await statusesFor(secretOf('leaver'))).to.deep.equal([401, 401])
    })

    it('never admits a token that is removed while the node starts', async () => {
      two.signal('SIGKILL')
      await two.ended()
      await writeFile(join(line.dir, 'write'), lineOf('leaver'))
      const holder = new pg.Client(group.database)
      await holder.connect()
      await holder.query('begin; lock table nodes in exclusive mode')
      const launched = two.launch()
      try {
        await two.logged(/database\.+/)
        await save('write', lineOf('stayer'))
      } finally {
        await holder.end()
      }
      expect(two.output).to.not.include('"msg":"started"')
      await launched
      expect(await statusesFor(secretOf('leaver'))).to.deep.equal([401, 401])
    })
  })
})

/** The source of a plugin that does not finish loading until the file at `path` exists. */
function pluginWaitingFor(path: string): string {
  return `
    import { existsSync } from 'node:fs'
    import { setTimeout } from 'node:timers/promises'
    console.log('the plugin waits')
    while (!existsSync(${JSON.stringify(path)})) await setTimeout(10)
    export default {
      name: 'slow', priority: 1, perConsumer: false, config: {}, entities: [], migrations: {}, open: () => ({}),
    }`
}

/** Echoes each body and each message of a WebSocket as it arrives. */
async function startEchoService(): Promise<Server> {
  const server = createServer((request, response) => request.pipe(response))
  new WebSocketServer({ server }).on('connection', (socket) => {
    socket.on('error', () => {}).on('message', (message) => socket.send(message))
  })
  await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
  return server
}

/** Opens connections of HTTP/1.1 and HTTP/2, a stream and a WebSocket, and keeps a TLS session. */
async function connectInAllWays(port: number, { name, headers = {}, certificate }: Holder) {
  const tls = { servername: name, rejectUnauthorized: false, ...certificate }
  const fields = [['Host', name], ...Object.entries(headers)]
  const keptSockets = new Set<Socket>()
  const agent = new Agent({ keepAlive: true, maxSockets: 1 }).on('free', (socket) => keptSockets.add(socket))
  const { session } = await requestOnNewConnection({ ...tls, port }, fields)
  const http2 = connectHttp2(`https://127.0.0.1:${port}`, tls).on('error', () => {})
  const stream = http2.request({ ':method': 'POST', ':authority': name, ...headers })
  const webSocket = new WebSocket(`wss://127.0.0.1:${port}`, { ...tls, headers: { host: name, ...headers } })
  const conversationsEnded = Promise.all([closeOf(stream), closeOf(webSocket)])
  const echo = async (text: string) => {
    stream.write(text)
    webSocket.send(text)
    const echoes = await Promise.all([nextEvent(stream, 'data'), nextEvent(webSocket, 'message')])
    return echoes.map(([bytes]) => String(bytes))
  }
  await nextEvent(webSocket, 'open')
  await echo('hello')
  return {
    keptSockets,
    conversationsEnded,
    echo,
    async ask() {
      const [kept, shared, { status, isResumed }] = await Promise.all([
        ask(port, '/', { tls, agent, headers: fields.flat() }),
        requestHttp2(http2, { ':authority': name, ...headers }),
        requestOnNewConnection({ ...tls, port, session }, fields),
      ])
      return { keepAlive: kept.status, http2: shared.status, returning: status, isResumed }
    },
    close() {
      agent.destroy()
      http2.destroy()
      webSocket.terminate()
    },
  }
}

async function requestOnNewConnection(options: ConnectionOptions, fields: readonly string[][]) {
  let session: Buffer | undefined
  const socket = connectTls({ host: '127.0.0.1', ...options }).on('session', (ticket) => {
    session = ticket
  })
  socket.write(headOf('GET /', fields))
  const [response] = await nextEvent(socket, 'data')
  const isResumed = socket.isSessionReused()
  socket.destroy()
  return { status: Number(String(response).split(' ')[1]), isResumed, session }
}

/** Sends the head of a write to an Admin API. `finish` sends the body, and returns the response. */
async function beginWrite(url: string, caller: string, username: string) {
  const body = JSON.stringify({ username })
  const socket = await connect(portOf(url))
  const closed = closeOf(socket).then(() => 'closed')
  const fields = {
    ...as(caller),
    host: 'localhost',
    expect: '100-continue',
    'content-type': 'application/json',
    'content-length': String(body.length),
  }
  socket.write(headOf('POST /consumers', Object.entries(fields)))
  expect(String(await nextEvent(socket, 'data'))).to.include(' 100 ')
  return {
    finish(): Promise<string> {
      socket.write(body)
      return Promise.race([closed, nextEvent(socket, 'data').then(String, () => closed)])
    },
  }
}

function headOf(request: string, fields: readonly string[][]): string {
  return [`${request} HTTP/1.1`, ...fields.map((field) => field.join(': ')), '', ''].join('\r\n')
}

/** Unlike `once`, it does not reject after a reset. */
function closeOf(connection: NodeJS.EventEmitter): Promise<unknown> {
  return new Promise((resolve) => connection.on('error', () => {}).once('close', resolve))
}

function portOf(url: string): number {
  return Number(new URL(url).port)
}
