// The plugins for routes that send records and metrics, each to a receiver on a real socket.
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { get, type ServerResponse } from 'node:http'
import { type AddressInfo, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer as createTlsServer } from 'node:tls'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { isRunning } from '../../../src/base/os/process.ts'
import { workspace } from '../../../src/model/logged-row.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { freePort } from '../../support/network/free-port.ts'
import { UdpSink } from '../../support/network/udp-sink.ts'
import { TestGateway, type TestGatewayOptions } from '../../support/proxy/gateway.ts'
import { ModelSetup, route } from '../../support/proxy/models.ts'
import { ask } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent, retryUntil, until } from '../../support/wait.ts'

describe('log plugins for routes', () => {
  let upstream: Upstream
  let gateway: TestGateway
  let setup: ModelSetup

  beforeEach(async () => {
    upstream = await new Upstream().start()
    await start()
  })

  async function start(options?: TestGatewayOptions): Promise<void> {
    gateway = await new TestGateway(options).start()
    setup = new ModelSetup(route, gateway, upstream)
    setup.configure('recorder', {})
  }

  async function restart(options: TestGatewayOptions): Promise<void> {
    await gateway.stop()
    await start(options)
  }

  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  const call = (path = '/', ...headers: string[]) =>
    ask(gateway.port, path, { headers: ['Host', 'test', ...headers] })
  const errorOf = (plugin: string, config: JsonObject) =>
    Promise.resolve(route.complete(plugin, config)).then(() => undefined, String)

  it('do not count the time of a download as that of the gateway', async () => {
    const clock = new ManualClock()
    await restart({ clock })
    upstream.answer = (_, response) => void response.write('begun')
    const download = get({ port: gateway.port, host: '127.0.0.1', headers: { host: 'test' } })
    const [response] = await nextEvent(download, 'response')
    clock.advance(500)
    response.destroy()
    await eventually(() => expect(gateway.records.length).equal(1))
    expect(gateway.records[0]?.latencies).deep.equal({ kong: 0, proxy: 0, receive: 500, request: 500 })
  })

  describe('with proxy.log_receiver_verify', () => {
    const configs = {
      'http-log': (port: number) => ({ http_endpoint: `https://localhost:${port}` }),
      'tcp-log': (port: number) => ({ host: '127.0.0.1', port, tls: true, tls_sni: 'localhost' }),
    }
    for (const [plugin, configOf] of Object.entries(configs))
      for (const isTrusted of [true, false])
        it(`${plugin} sends ${isTrusted ? 'records to a trusted' : 'nothing to an unknown'} receiver`, async () => {
          await restart({
            trust: { verifiesLogReceivers: true, authorities: isTrusted ? certificate : undefined },
          })
          const isReceived = Promise.withResolvers<boolean>()
          const server = createTlsServer({ key: certificateKey, cert: certificate }, (socket) => {
            socket.on('error', () => {}).on('close', () => isReceived.resolve(false))
            socket.once('data', () => {
              isReceived.resolve(true)
              socket.end('HTTP/1.1 204 No Content\r\n\r\n')
            })
          })
          server.on('tlsClientError', () => isReceived.resolve(false))
          await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
          await setup.add(plugin, configOf((server.address() as AddressInfo).port))
          await call()
          expect(await isReceived.promise.finally(() => server.close())).equal(isTrusted)
        })
  })

  describe('http-log', () => {
    let receiver: Upstream
    let bodies: (JsonObject | JsonObject[])[]
    let heads: {
      method: string | undefined
      url: string | undefined
      headers: NodeJS.Dict<string | string[]>
    }[]

    beforeEach(async () => {
      receiver = await new Upstream(await freePort()).start()
      bodies = []
      heads = []
      answer((response) => void response.end())
    })
    afterEach(() => receiver.stop())

    function answer(reply: (response: ServerResponse) => void): void {
      receiver.answer = async (request, response) => {
        heads.push({ method: request.method, url: request.url, headers: request.headers })
        bodies.push(JSON.parse((await request.setEncoding('utf8').toArray()).join('')))
        reply(response)
      }
    }

    it('sends a record for each request, with the configured headers, query and fields', async () => {
      await setup.add('http-log', {
        http_endpoint: `${receiver.url.replace('//', '//me:p%40ss@')}/in?token=t`,
        headers: { 'X-Own': 'grün' },
        custom_fields_by_lua: { env: 'return "test"', service: 'return nil' },
      })
      await call('/a?b=1')
      await eventually(() => expect(bodies.length).equal(1))
      expect(bodies[0]).deep.include({ env: 'test', client_ip: '127.0.0.1', source: 'upstream' })
      expect(bodies[0]).not.have.property('service')
      expect(heads[0]).deep.include({ method: 'POST', url: '/in?token=t' })
      expect(heads[0]?.headers).include({
        host: new URL(receiver.url).host,
        authorization: `Basic ${btoa('me:p@ss')}`,
        'content-type': 'application/json',
        'x-own': Buffer.from('grün').toString('latin1'),
      })
    })

    it('sends batches of records with a batch size, and an incomplete batch when the node stops', async () => {
      const queue = { max_batch_size: 2, max_coalescing_delay: 3600 }
      await setup.add('http-log', { http_endpoint: receiver.url, queue })
      for (const path of ['/1', '/2', '/3']) await call(path)
      await gateway.record(3)
      await gateway.gateway.stop()
      expect(bodies.map((body) => (body as JsonObject[]).length)).deep.equal([2, 1])
    })

    it('accepts the previous field names for batch size and delay, unless they have their previous defaults', async () => {
      const row = await setup.add('http-log', {
        http_endpoint: receiver.url,
        queue_size: 1,
        flush_timeout: 2,
      })
      await call()
      await eventually(() => expect(bodies.length).equal(1))
      setup.remove('plugins', row)
      await setup.add('http-log', { http_endpoint: receiver.url, queue_size: 5, flush_timeout: 0.01 })
      await call()
      await eventually(() => expect(bodies.length).equal(2))
      expect(bodies.map((body) => Array.isArray(body))).deep.equal([false, true])
    })

    it('sends records concurrently with concurrency_limit -1', async () => {
      // The receiver responds to the first one only.
      answer((response) => void (bodies.length === 1 && response.end()))
      await setup.add('http-log', { http_endpoint: receiver.url, queue: { concurrency_limit: -1 } })
      await call()
      await eventually(() => expect(bodies.length).equal(1))
      for (let i = 0; i < 3; i++) await call()
      await eventually(() => expect(bodies.length).equal(4))
    })

    it('retries the records that the receiver rejects, in order', async () => {
      answer((response) => void response.writeHead(bodies.length < 4 ? 503 : 200).end())
      await setup.add('http-log', { http_endpoint: receiver.url })
      await call('/1')
      await call('/2')
      await eventually(() => expect(bodies.length).equal(5))
      const paths = bodies.map((body) => ((body as JsonObject).request as JsonObject).uri)
      expect(paths).deep.equal(['/1', '/1', '/1', '/1', '/2'])
    })

    it('rejects a configuration with which no request could be sent', async () => {
      const http_endpoint = 'http://logs.test/'
      expect(await errorOf('http-log', { http_endpoint: 'logs.test/in' })).include('http:// or https://')
      expect(await errorOf('http-log', { http_endpoint, headers: { 'content-type': 'x' } })).include(
        "cannot contain 'Content-Type' header",
      )
      expect(await errorOf('http-log', { http_endpoint, headers: { 'a b': 'x' } })).include(
        'not a valid header name',
      )
      expect(await errorOf('http-log', { http_endpoint, headers: { a: 'x\ny' } })).include(
        'control characters',
      )
      const twice = { http_endpoint: 'http://a:b@logs.test/', headers: { authorization: 'x' } }
      expect(await errorOf('http-log', twice)).include("an 'Authorization' header or user info")
      expect(await errorOf('http-log', { http_endpoint, timeout: 0 })).include('greater than 0')
    })
  })

  describe('tcp-log', () => {
    let server: Server
    let text: string

    async function listen(created: Server, event: string): Promise<JsonObject> {
      server = created.listen(0, '127.0.0.1')
      text = ''
      server.on(event, (socket) => {
        socket.on('data', (chunk: Buffer) => {
          text += chunk
        })
      })
      await nextEvent(server, 'listening')
      return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
    }
    afterEach(() => server.close())

    it('sends a line for each request', async () => {
      await setup.add('tcp-log', await listen(createServer(), 'connection'))
      await call()
      await until(() => text.endsWith('\n'))
      expect(text).match(/[^\r]\n$/)
      expect(JSON.parse(text)).include({ client_ip: '127.0.0.1' })
    })

    it('encrypts with tls, and sends the server name', async () => {
      await gateway.stop()
      await start({ trust: { verifiesLogReceivers: false } })
      const names: string[] = []
      const tls = createTlsServer({
        key: certificateKey,
        cert: certificate,
        SNICallback(name, done) {
          names.push(name)
          done(null)
        },
      })
      await setup.add('tcp-log', {
        ...(await listen(tls, 'secureConnection')),
        tls: true,
        tls_sni: 'logs.test',
      })
      await call()
      await until(() => text.endsWith('\n'))
      expect(JSON.parse(text)).include({ client_ip: '127.0.0.1' })
      expect(names).deep.equal(['logs.test'])
    })
  })

  describe('over UDP', () => {
    let receiver: UdpSink
    let to: { host: string; port: number }

    beforeEach(async () => {
      receiver = await new UdpSink().start()
      to = { host: '127.0.0.1', port: receiver.port }
    })
    afterEach(() => receiver.stop())

    const lines = () => receiver.all.flatMap((datagram) => datagram.split('\n'))
    const shown = () =>
      lines().map((line) =>
        line
          .replace(/((?:latency|size):)\d+/, '$1N')
          .replace(/node:[^,]+/, 'node:N')
          .replace(workspace.id, 'W'),
      )

    it('udp-log sends one object for each request', async () => {
      await setup.add('udp-log', {
        ...to,
        host: ' 127.0.0.1 ',
        custom_fields_by_lua: { status: 'return kong.response.get_status()' },
      })
      await call()
      const [text = ''] = await receiver.first(1)
      expect(JSON.parse(text)).include({ client_ip: '127.0.0.1', status: 200 })
    })

    it('loggly sends the key, the tags and the severity of the status', async () => {
      await setup.add('loggly', {
        ...to,
        key: 'k',
        tags: ['a'],
        client_errors_severity: 'err',
        log_level: 'warning',
      })
      await call()
      upstream.answer = (_request, response) => response.writeHead(404).end()
      await call()
      const [text = ''] = await receiver.first(1)
      expect(text).match(/^<11>1 \S+Z \S+ kong - - \[k@41058 tag="a"\] \{"request"/)
      expect(await errorOf('loggly', { key: 'a]' })).include('key must contain only ASCII characters')
    })

    it('statsd sends the metrics of Kong 3, by service and consumer', async () => {
      setup.addKey(setup.addConsumer('bob', 'c:1'), 'secret')
      await setup.add('key-auth')
      const row = await setup.add('statsd', to)
      await call('/', 'apikey', 'secret')
      await until(() => lines().length === 12)
      const service = 'kong.service.127_0_0_1'
      expect(shown()).deep.equal([
        `${service}.request.count:1|c`,
        `${service}.latency:N|ms`,
        `${service}.request.size:N|c`,
        `${service}.status.200:1|c`,
        `${service}.response.size:N|c`,
        `${service}.user.uniques:c_1|s`,
        `${service}.user.c_1.request.count:1|c`,
        `${service}.upstream_latency:N|ms`,
        `${service}.kong_latency:N|ms`,
        `${service}.user.c_1.status.200:1|c`,
        `${service}.workspace.W.status.200:1|c`,
        `kong.route.${row.route}.user.c_1.status.200:1|c`,
      ])
      expect(receiver.all).have.length(1)
    })

    const tagged = {
      dogstatsd: 'p.request.count:1|c|#service:127.0.0.1,route:R,workspace:W,node:N,status:200',
      influxdb: 'p.request.count,service=127.0.0.1,route=R,workspace=W,node=N,status=200:1|c',
      librato: 'p.request.count#service=127.0.0.1,route=R,workspace=W,node=N,status=200:1|c',
      signalfx: 'p.request.count[service=127.0.0.1,route=R,workspace=W,node=N,status=200]:1|c',
    }
    for (const [tag_style, line] of Object.entries(tagged))
      it(`statsd writes tags for ${tag_style}`, async () => {
        const metrics = ['request_count', 'status_count'].map((name) => ({
          name,
          stat_type: 'counter',
          sample_rate: 1,
        }))
        const row = await setup.add('statsd', { ...to, prefix: 'p', tag_style, metrics })
        await call()
        await receiver.first(1)
        const [text = ''] = lines()
        const common = text.replace(String(row.route), 'R').replace(workspace.id, 'W')
        expect(common.replace(/node([:=])[^,]+/, 'node$1N')).equal(line)
        expect(lines()).have.length(1)
      })

    it('statsd sends the configured share of requests, and only allowed statuses @slow', async () => {
      const metrics = [{ name: 'request_count', stat_type: 'counter', sample_rate: 0.5 }]
      await setup.add('statsd', { ...to, metrics, allow_status_codes: ['200-299'] })
      for (let i = 0; i < 100; i++) await call()
      upstream.answer = (_request, response) => response.writeHead(404).end()
      for (let i = 0; i < 100; i++) await call()
      await gateway.record(200)
      await gateway.gateway.stop()
      await until(() => lines().length > 0)
      expect(lines().length).within(10, 90)
      expect(new Set(lines())).deep.equal(new Set(['kong.service.127_0_0_1.request.count:1|c|@0.5']))
    })

    it('statsd counts requests that match no route, if it is global', async () => {
      const metrics = [{ name: 'status_count', stat_type: 'counter', sample_rate: 1 }]
      const config = await route.complete('statsd', { ...to, metrics })
      setup.put('plugins', { name: 'statsd', enabled: true, config })
      await ask(gateway.port, '/', { headers: ['Host', 'other'] })
      expect(await receiver.first(1)).deep.equal(['kong.global.unmatched.status.404:1|c'])
    })

    it('statsd sends lines over TCP, too', async () => {
      const server = createServer().listen(0, '127.0.0.1')
      let text = ''
      server.on('connection', (socket) => {
        socket.on('data', (chunk) => {
          text += chunk
        })
      })
      await nextEvent(server, 'listening')
      const { port } = server.address() as AddressInfo
      const metrics = [{ name: 'request_count', stat_type: 'counter', sample_rate: 1 }]
      await setup.add('statsd', { host: '127.0.0.1', port, use_tcp: true, metrics })
      await call()
      await eventually(() => expect(text).equal('kong.service.127_0_0_1.request.count:1|c\n'))
      server.close()
    })

    it('datadog sends metrics with tags for service, status and consumer', async () => {
      setup.addKey(setup.addConsumer('bob', 'c 1'), 'secret')
      await setup.add('key-auth')
      await setup.add('datadog', to)
      await call('/', 'apikey', 'secret')
      await until(() => lines().length === 6)
      const end = '|#name:127.0.0.1,status:200,consumer:c 1,app:kong'
      expect(shown()).deep.equal([
        `kong.request.count:1|c${end}`,
        `kong.latency:N|ms${end}`,
        `kong.request.size:N|ms${end}`,
        `kong.response.size:N|ms${end}`,
        `kong.upstream_latency:N|ms${end}`,
        `kong.kong_latency:N|ms${end}`,
      ])
    })

    it('datadog sends no latency of an upstream that got no request', async () => {
      await setup.add('key-auth')
      await setup.add('datadog', to)
      await call('/')
      await until(() => lines().length >= 5)
      expect(lines().join()).include('kong.kong_latency').not.include('upstream_latency')
    })

    it('rejects hosts that have a port', async () => {
      for (const plugin of ['udp-log', 'statsd', 'datadog', 'loggly'])
        expect(await errorOf(plugin, { host: 'logs.test:514', port: 514, key: 'k' })).include(
          'specify the port in the port field',
        )
    })
  })

  describe('syslog', () => {
    const path = process.env.PATH
    let directory: string

    beforeEach(async () => {
      directory = await mkdtemp(join(tmpdir(), 'troop-syslog-'))
    })
    afterEach(async () => {
      process.env.PATH = path
      await rm(directory, { recursive: true, force: true })
    })

    /** A fake of the program of that name, so that nothing reaches the syslog of this machine. */
    async function installLogger(script: string): Promise<void> {
      const program = join(directory, 'logger')
      await writeFile(program, `#!/bin/sh\n${script}\n`)
      await chmod(program, 0o755)
      process.env.PATH = directory
    }
    const written = () => readFile(join(directory, 'messages'), 'utf8').catch(() => '')

    it('gives the logger program a line for each request, with facility and severity', async () => {
      await installLogger(`exec /bin/cat >> '${directory}/messages'`)
      await setup.add('syslog', { facility: 'local1', client_errors_severity: 'warning' })
      await call()
      upstream.answer = (_request, response) => response.writeHead(404).end()
      await call()
      await gateway.record(2)
      await gateway.gateway.stop()
      await until(async () => (await written()).split('\n').length >= 3)
      const messages = (await written()).split('\n')
      expect(messages.map((message) => message.slice(0, 13))).deep.equal([
        '<142>{"reques',
        '<140>{"reques',
        '',
      ])
    })

    it('logs why the program failed', async () => {
      const fail = 'echo "logger: socket /dev/log: No such file or directory" >&2; exit 1'
      await installLogger(`read -r line; echo $$ > '${directory}/messages'; ${fail}`)
      await setup.add('syslog')
      await call()
      const pid = Number(await retryUntil(written, (text) => text.endsWith('\n')))
      await until(async () => !(await isRunning(pid)))
      // The sender reports the end of the program with the next record.
      await call()
      await until(() => gateway.lines.some(({ fields }) => /No such file/.test(String(fields.error))))
    })
  })
})
