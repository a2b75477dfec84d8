// A node with Kong's directives for client certificates, beside nginx with the same file.
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { connect } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { expect } from 'chai'
import { WebSocket, WebSocketServer } from 'ws'
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import { testDatabase } from '../support/datastore/postgres.ts'
import { clientKinds, modes, outcomeOf } from '../support/network/client-kinds.ts'
import { type Issued, OpensslIssuer } from '../support/network/issuing.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { Browser } from '../support/programs/browser.ts'
import { curl } from '../support/programs/curl.ts'
import { Nginx } from '../support/programs/nginx.ts'
import { requireProgram } from '../support/programs/program.ts'
import { requestHttp2 } from '../support/proxy/http2-client.ts'
import { root } from '../support/sources.ts'
import { nextEvent } from '../support/wait.ts'

const variables = ['s_dn', 'i_dn', 'serial', 'fingerprint', 'escaped_cert']

describe('clients of a node that verifies certificates', () => {
  const resources = new CleanupStack()
  let clients: ReturnType<typeof clientKinds>
  let own: Issued
  let stranger: Issued
  let node: NodeProcess
  let served = 0

  const fileOf = (name: string) => `${own.path}.${name}`
  const writeDirectives = async (mode: string, authorities = clients.authorities) => {
    await writeFile(fileOf('authorities'), authorities.join(''))
    const directives = `# mutual TLS\nssl_client_certificate "${fileOf('authorities')}";\nssl_verify_client ${mode};\n`
    await writeFile(fileOf('conf'), directives)
  }
  const reloadWith = async (...args: Parameters<typeof writeDirectives>) => {
    await writeDirectives(...args)
    const from = node.output.length
    node.signal('SIGHUP')
    await node.logged(/"reloaded"/, from)
  }
  const tlsOf = (client?: Issued) => ({ ca: own.cert, ...(client && { cert: client.cert, key: client.key }) })
  const fetchAs = async (port: number, client: Issued | undefined, path: string, ...flags: string[]) => {
    const pair = client ? ['--cert', `${client.path}.chain`, '--key', `${client.path}.key`] : []
    const text = await curl('-k', '-w', '%{http_code}', ...pair, ...flags, `https://localhost:${port}${path}`)
    return { status: Number(text.slice(-3)), body: text.slice(0, -3) }
  }

  before(async function () {
    for (const program of ['openssl', 'curl']) requireProgram(this, program)
    const issuing = resources.use('issuing', new OpensslIssuer())
    clients = clientKinds(issuing)
    stranger = issuing.authority('other root')
    own = issuing.issue('/CN=localhost', { extensions: ['subjectAltName=DNS:localhost'] })
    const database = await testDatabase()
    resources.defer('database', () => database.drop())
    const server = createServer(({ headers }, response) => {
      served++
      response.end(headers['x-client-dn'] ?? 'nobody')
    })
    new WebSocketServer({ server }).on('connection', (socket) =>
      socket.on('message', (data) => socket.send(data)),
    )
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
    resources.defer('service', () => server.close().closeAllConnections())
    await writeDirectives('on')
    const settings = { kong_env: true, workers: 2, ssl_cert_path: fileOf('pem'), ssl_key_path: fileOf('key') }
    node = await NodeProcess.start(database, settings, { env: { KONG_NGINX_PROXY_INCLUDE: fileOf('conf') } })
    resources.defer('node', () => node.remove())
    const page = await readFile(join(root, 'docs/reference/listeners.md'), 'utf8')
    const exit = (names: string[]) =>
      `kong.response.exit(200, ${names.map((name) => `tostring(ngx.var.ssl_client_${name})`).join(' .. " " .. ')})`
    const recipe = /```lua\n(.*?)```/s.exec(page)?.[1] as string
    await node.askGateway('POST', '/services', {
      name: 'own',
      url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    })
    for (const [name, code] of Object.entries({
      service: recipe,
      verify: exit(['verify']),
      names: exit(variables),
    })) {
      await node.askGateway('POST', '/services/own/routes', { name, paths: [`/${name}`] })
      await node.askGateway('POST', `/routes/${name}/plugins`, {
        name: 'pre-function',
        config: { access: [code] },
      })
    }
  })
  after(() => resources.release())

  for (const [column, mode] of modes.entries())
    it(`gives curl the results of nginx with ${mode}`, async function () {
      await reloadWith(mode)
      const nginx = await Nginx.start(
        requireProgram(this, 'nginx'),
        ({ port }) => `server {
          listen 127.0.0.1:${port} ssl http2;
          ssl_certificate ${fileOf('pem')}; ssl_certificate_key ${fileOf('key')}; include ${fileOf('conf')};
          location /verify { return 200 $ssl_client_verify; }
          location /names { return 200 "${variables.map((name) => `$ssl_client_${name}`).join(' ')}"; }
        }`,
      )
      try {
        const ports = [nginx.port, node.tlsPort]
        for (const [kind, [client, outcomes]] of Object.entries(clients.kinds))
          for (const flag of ['--http1.1', '--http2']) {
            const responses = await Promise.all(ports.map((port) => fetchAs(port, client, '/verify', flag)))
            const judged = responses.map(({ status, body }) => outcomeOf(status, body, body))
            expect(judged, `${kind} ${flag}`).to.deep.equal([outcomes[column], outcomes[column]])
          }
        const [expected, found] = await Promise.all(
          ports.map((port) => fetchAs(port, clients.alice, '/names')),
        )
        expect(found).to.deep.equal(expected)
        await node.logged(/"reason":"FAILED:.*a client certificate was not accepted/)
      } finally {
        await nginx.stop()
      }
    })

  it("passes on only a verified subject with the manual's recipe, and keeps other listeners open", async () => {
    await reloadWith('optional_no_ca')
    const subjects = []
    for (const kind of ['valid', 'none', 'self-signed'])
      subjects.push(
        (await fetchAs(node.tlsPort, clients.kinds[kind]?.[0], '/service', '-HX-Client-Dn:CN=admin')).body,
      )
    expect(subjects).to.deep.equal(['CN=alice', 'nobody', 'nobody'])
    await reloadWith('on')
    expect((await node.call('/service')).text).to.equal('nobody')
    expect((await node.askGateway('GET', '/routes')).status).to.equal(200)
    const explained = await node.askGateway('POST', '/explain', {
      method: 'GET',
      url: 'https://test/service',
    })
    expect(explained.body.route.name, explained.text).to.equal('service')
  })

  for (const version of ['-tls1_2', '-tls1_3'])
    it(`lets openssl ${version} skip the check with no earlier session`, async () => {
      const session = fileOf(`session${version}`)
      const connect = async (...flags: string[]) => {
        const args = ['s_client', '-ign_eof', version, '-connect', `127.0.0.1:${node.tlsPort}`, ...flags]
        const running = promisify(execFile)('openssl', args)
        running.child.stdin?.end('GET /service HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n')
        return (await running).stdout
      }
      await reloadWith('off')
      await connect('-sess_out', session)
      expect(await connect('-sess_in', session)).to.match(/^Reused/m)
      await reloadWith('on')
      const refused = await connect('-sess_in', session)
      expect(refused)
        .to.include('No required SSL certificate')
        .and.match(/CA names\nCN ?= ?root/)
      const { path } = clients.alice
      const pair = ['-cert', `${path}.pem`, '-key', `${path}.key`]
      expect(await connect(...pair, '-sess_in', session, '-sess_out', session)).to.include('CN=alice')
      await reloadWith('on', [stranger.cert])
      expect(await connect('-sess_in', session)).to.include('HTTP/1.1 400')
    })

  it('gives a gRPC client a status, and calls the service only with a certificate', async () => {
    await reloadWith('on')
    const server = new grpc.Server()
    const same = (bytes: Buffer) => bytes
    let calls = 0
    server.register(
      '/own.Echo/Say',
      ({ request }: { request: Buffer }, done: grpc.sendUnaryData<Buffer>) =>
        done(null, Buffer.concat([request, Buffer.from(String(++calls))])),
      same,
      same,
      'unary',
    )
    resources.defer('gRPC', () => server.forceShutdown())
    const port = await promisify(server.bindAsync.bind(server))(
      '127.0.0.1:0',
      grpc.ServerCredentials.createInsecure(),
    )
    await node.askGateway('POST', '/services', { name: 'grpc', url: `grpc://127.0.0.1:${port}` })
    await node.askGateway('POST', '/services/grpc/routes', {
      protocols: ['grpcs'],
      paths: ['/own.Echo'],
      strip_path: false,
    })
    const call = (client?: Issued) => {
      const [ca, key, cert] = [own.cert, client?.key, client?.cert].map((pem) =>
        pem ? Buffer.from(pem) : null,
      )
      const channel = new grpc.Client(`localhost:${node.tlsPort}`, grpc.credentials.createSsl(ca, key, cert))
      return new Promise((resolve) =>
        channel.makeUnaryRequest('/own.Echo/Say', same, same, Buffer.from('call '), (error, reply) =>
          resolve(error?.details ?? String(reply)),
        ),
      ).finally(() => channel.close())
    }
    expect([await call(), await call(clients.kinds.expired?.[0]), await call(clients.alice)]).to.deep.equal([
      'No required SSL certificate was sent',
      'The SSL certificate error',
      'call 1',
    ])
  })

  it('ends the open connections that a reload no longer accepts, and only those', async () => {
    await reloadWith('optional')
    const open = async (client?: Issued) => {
      const socket = new WebSocket(`wss://localhost:${node.tlsPort}/service`, tlsOf(client))
      const session = connect(`https://localhost:${node.tlsPort}`, tlsOf(client)).on('error', () => {})
      await Promise.all([nextEvent(socket, 'open'), requestHttp2(session, { ':path': '/service' })])
      const closed = [socket, session].map((one) => new Promise((resolve) => one.once('close', resolve)))
      return { socket, session, closed: Promise.all(closed) }
    }
    const [anonymous, known] = [await open(), await open(clients.alice)]
    await reloadWith('on', [...clients.authorities, stranger.cert])
    await anonymous.closed
    known.socket.send('still open')
    await nextEvent(known.socket, 'message')
    expect((await requestHttp2(known.session, { ':path': '/service' })).body).to.equal('CN=alice')
    await reloadWith('on', [stranger.cert])
    await known.closed
  })

  it('keeps the check if a reload finds the authorities damaged', async () => {
    await reloadWith('on')
    await writeDirectives('optional', [clients.root.cert, clients.root.cert.slice(0, 200)])
    const from = node.output.length
    node.signal('SIGHUP')
    await node.logged(/contains no PEM certificate/, from)
    expect((await fetchAs(node.tlsPort, undefined, '/service')).status).to.equal(400)
  })

  it('shows Chromium the rejection if it has no certificate', async function () {
    const browser = await Browser.start(requireProgram(this, 'chromium'))
    resources.defer('browser', () => browser.stop())
    const before = served
    const texts = []
    for (const mode of ['on', 'optional']) {
      await reloadWith(mode)
      await browser.open(`https://localhost:${node.tlsPort}/service`)
      texts.push(await browser.run(async () => (await fetch('/service')).text()), served > before)
    }
    expect(texts).to.deep.equal(['{"message":"No required SSL certificate was sent"}', false, 'nobody', true])
  })
})
