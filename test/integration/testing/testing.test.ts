// Tests the plugin test bench (troop/testing) as a plugin's own test uses it.
import { X509Certificate } from 'node:crypto'
import { connect } from 'node:tls'
import { expect } from 'chai'
import { credentialFields, defineEntity, definePlugin, Refusal } from '../../../src/index.ts'
import { type Bench, startBench } from '../../../src/testing/testing.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { nextEvent } from '../../support/wait.ts'

const badge = defineEntity({
  name: 'badges',
  fields: {
    ...credentialFields,
    code: { type: 'string', required: true, unique: true },
    seen: { type: 'number', default: 0 },
  },
  lookups: [{ prefix: 'badges', by: ['code'] }],
  owner: { column: 'consumer', path: 'badges' },
})

const doorman = definePlugin({
  name: 'doorman',
  priority: 900,
  config: { closed_from: { type: 'number', default: 24, check: (hour) => validateHour(hour as number) } },
  entities: [badge],
  open: ({ clock, writer, counters, logger }) => ({
    async access(request, config, { catalog }) {
      if (new Date(clock.now()).getUTCHours() >= (config.closed_from as number))
        throw new Refusal(403, 'closed')
      const code = request.headers.get('badge') ?? ''
      const found = await catalog.one(badge, badge.lookups[0], code)
      if (!found) throw new Refusal(401, 'who are you?')
      const limits = { minute: 2 }
      const api = request.route?.id as string
      const { counted } = await counters.local.take({ table: 'x', api, identifier: code, limits })
      if (!counted) throw new Refusal(429, 'again?')
      request.credential = found
      logger.info('came in', { code })
      request.headers.set('X-Seen', String(found.seen))
      return undefined
    },
    headers(_response, _config, { credential }) {
      if (!credential) return
      const { code, seen } = credential
      void writer.update(badge, { code: code as string }, { seen: Number(seen) + 1 })
    },
  }),
})

function validateHour(hour: number): { error: string } | undefined {
  return hour > 24 ? { error: 'a day has 24 hours' } : undefined
}

describe('test bench for plugins', () => {
  let bench: Bench
  beforeEach(async () => {
    bench = await startBench({ plugins: [doorman], routes: true })
    bench.clock.set('2026-11-26T12:00:00Z')
  })
  afterEach(() => bench.stop())

  const enter = (code: string) => bench.fetch('/hall', { headers: { badge: code } })

  async function giveBadge(code: string): Promise<void> {
    await bench.consumer('bob')
    expect((await bench.admin('POST', '/consumers/bob/badges', { code })).status).to.equal(201)
  }

  it('sends a request over real sockets through the configured plugin', async () => {
    await giveBadge('b1')
    await bench.configure('doorman')
    expect((await enter('other')).status).to.equal(401)
    expect((await enter('b1')).status).to.equal(200)
    expect(bench.upstream.seen).to.have.length(1)
    expect(bench.upstream.seen.at(-1)).to.deep.include({ method: 'GET', url: '/hall' })
    expect(bench.upstream.seen.at(-1)?.headers['x-seen']).to.equal('0')
  })

  it('validates a configuration like the Admin API, and reports the reason', async () => {
    const error = await bench.configure('doorman', { closed_from: 25 }).catch((error) => error)
    expect(error.message)
      .to.include('POST /routes/bench/plugins failed with status 400: ')
      .and.include('(config.closed_from: a day has 24 hours)')
  })

  it("enforces unique attributes of a plugin's entities", async () => {
    await giveBadge('b1')
    const twin = await bench.admin('POST', '/consumers/bob/badges', { code: 'b1' })
    expect([twin.status, twin.body.fields]).to.deep.equal([409, { code: 'b1' }])
  })

  it('shows rows that a plugin or test has written, changed or removed to the next request', async () => {
    await giveBadge('b1')
    await bench.configure('doorman')
    await enter('b1')
    await enter('b1')
    expect(bench.upstream.seen.map(({ headers }) => headers['x-seen'])).to.deep.equal(['0', '1'])
    await bench.admin('DELETE', '/consumers/bob')
    bench.clock.advance(60_000)
    expect((await enter('b1')).status).to.equal(401)
    expect((await bench.admin('GET', '/badges')).body.data).to.deep.equal([])
  })

  it('gives plugins the time that a test sets, and counts by it', async () => {
    await giveBadge('b1')
    await bench.configure('doorman', { closed_from: 17 })
    const statuses = [await enter('b1'), await enter('b1'), await enter('b1')].map(({ status }) => status)
    expect(statuses).to.deep.equal([200, 200, 429])
    bench.clock.advance(60_000)
    expect((await enter('b1')).status).to.equal(200)
    bench.clock.set('2026-11-26T17:00:00Z')
    expect((await enter('b1')).status).to.equal(403)
  })

  it('can simulate an unreachable datastore, which differs from a missing row', async () => {
    await giveBadge('b1')
    await bench.configure('doorman')
    const remember = bench.forget()
    expect((await enter('b1')).status).to.equal(503)
    remember()
    expect((await enter('b1')).status).to.equal(200)
  })

  it("replaces a plugin's configuration, also for one consumer", async () => {
    const bob = await bench.consumer('bob')
    await bench.configure('rate-limiting', { minute: 5 })
    await bench.configure('rate-limiting', { minute: 6 })
    await bench.configure('rate-limiting', { minute: 7 }, bob)
    const { data } = (await bench.admin('GET', '/plugins')).body
    expect(data.map((row: { config: { minute: number } }) => row.config.minute)).to.have.members([6, 7])
  })

  it('collects log lines and the record of every request', async () => {
    await giveBadge('b1')
    await bench.configure('doorman')
    await enter('b1')
    expect(bench.lines.find(({ sentence }) => sentence === 'came in')).to.deep.equal({
      level: 'info',
      scope: 'plugins/doorman',
      sentence: 'came in',
      fields: { code: 'b1' },
    })
    expect((await bench.record(1)).request).to.deep.include({ method: 'GET', uri: '/hall' })
  })

  it('reports the error that a plugin has thrown, besides the 500', async () => {
    const told: string[] = []
    const careless = definePlugin({
      name: 'careless',
      phases: {
        access() {
          throw new TypeError('so careless')
        },
      },
    })
    await using other = await startBench({
      plugins: [careless],
      routes: true,
      print: (text) => told.push(text),
    })
    await other.configure('careless')
    expect((await other.fetch('/')).status).to.equal(500)
    expect(told).to.have.length(1)
    expect(told[0]).to.match(/careless.*\n.*so careless\n.*at .*testing\.test\.ts/s)
  })

  it('serves TLS on request, with the certificate that a plugin chooses', async () => {
    const own = definePlugin({
      name: 'own-certificate',
      phases: {
        certificate: (name) => (name === 'a.test' ? { certificate, key: certificateKey } : undefined),
      },
    })
    await using secure = await startBench({ plugins: [own], tls: true })
    const upstream_url = secure.upstream.url
    for (const name of ['a', 'b']) {
      await secure.admin('POST', '/apis', { name, request_host: `${name}.test`, upstream_url })
      await secure.admin('POST', `/apis/${name}/plugins`, { name: 'own-certificate' })
    }
    const shown = async (servername: string) => {
      const socket = connect({
        host: '127.0.0.1',
        port: secure.tlsPort,
        servername,
        rejectUnauthorized: false,
      })
      await nextEvent(socket, 'secureConnect')
      const { raw } = socket.getPeerCertificate()
      socket.destroy()
      return raw.equals(new X509Certificate(certificate).raw)
    }
    expect([await shown('a.test'), await shown('b.test')]).to.deep.equal([true, false])
  })

  it('rejects plugins that a node would reject', async () => {
    const twin = definePlugin({ name: 'key-auth', phases: {} })
    const error = await startBench({ plugins: [twin] }).catch((error) => error)
    expect(error.message).to.equal(
      'the plugin key-auth cannot be used: a plugin named key-auth already exists',
    )
  })

  it('stops at the end of its `using` block', async () => {
    let url = ''
    {
      await using short = await startBench()
      url = short.proxyUrl
      expect((await short.fetch('/')).status).to.equal(200)
    }
    expect((await fetch(url).catch((error) => error)).cause.code).to.equal('ECONNREFUSED')
  })
})

describe('test bench with routes', () => {
  const greeter = definePlugin({
    name: 'greeter',
    priority: 500,
    config: { word: { type: 'string', default: 'hello' } },
    phases: {
      access({ headers, route, service, consumer }, { word }) {
        headers.set('X-Greeting', `${word} ${consumer?.username ?? 'you'} on ${service?.name}/${route?.name}`)
        return undefined
      },
    },
  })

  let bench: Bench
  beforeEach(async () => {
    bench = await startBench({ plugins: [greeter], routes: true })
  })
  afterEach(() => bench.stop())

  async function greetingAt(path: string, headers = {}): Promise<string | undefined> {
    expect((await bench.fetch(path, { headers })).status).to.equal(200)
    return bench.upstream.seen.at(-1)?.headers['x-greeting']
  }

  async function giveKey(username: string) {
    const consumer = await bench.consumer(username)
    await bench.admin('POST', `/consumers/${username}/key-auth`, { key: username })
    return consumer
  }

  it('shows a plugin the route and the service, and leaves the path as it is @slow', async () => {
    await bench.configure('greeter')
    expect(await greetingAt('/a/b?c=d')).to.equal('hello you on bench/bench')
    expect(bench.upstream.seen.at(-1)?.url).to.equal('/a/b?c=d')
  })

  it("rejects a configuration with the messages of Kong 3's Admin API", async () => {
    const error = await bench.configure('greeter', { wrod: 'x' }).catch((error) => error)
    expect(error.message).to.match(
      /^POST \/routes\/bench\/plugins failed with status 400: .*wrod.*unknown field/,
    )
  })

  it("replaces a configuration, and keeps a consumer's apart from the route's", async () => {
    const bob = await giveKey('bob')
    await giveKey('eve')
    await bench.configure('key-auth')
    for (const word of ['first', 'moin']) await bench.configure('greeter', { word }, bob)
    for (const word of ['first', 'salut']) await bench.configure('greeter', { word })
    expect(await greetingAt('/', { apikey: 'bob' })).to.equal('moin bob on bench/bench')
    expect(await greetingAt('/', { apikey: 'eve' })).to.equal('salut eve on bench/bench')
  })

  it('forgets the credentials of a deleted consumer', async () => {
    await giveKey('bob')
    await bench.configure('key-auth')
    await greetingAt('/', { apikey: 'bob' })
    await bench.admin('DELETE', '/consumers/bob')
    expect((await bench.fetch('/', { headers: { apikey: 'bob' } })).status).to.equal(401)
  })

  it('can simulate an unreachable datastore', async () => {
    await giveKey('bob')
    await bench.configure('key-auth')
    const remember = bench.forget()
    expect((await bench.fetch('/', { headers: { apikey: 'bob' } })).status).to.equal(503)
    remember()
    expect((await bench.fetch('/', { headers: { apikey: 'bob' } })).status).to.equal(200)
  })

  it('follows the routes that a test adds and removes, and records their requests @slow', async () => {
    await bench.admin('POST', '/plugins', { name: 'greeter' })
    await bench.admin('POST', '/services/bench/routes', { name: 'other', paths: ['/other'] })
    expect(await greetingAt('/other')).to.equal('hello you on bench/other')
    expect((await bench.record(1)).route).to.include({ name: 'other' })
    await bench.admin('DELETE', '/routes/other')
    expect(await greetingAt('/other')).to.equal('hello you on bench/bench')
    expect((await bench.record(2)).route).to.include({ name: 'bench' })
    expect((await bench.admin('GET', '/plugins')).body.data).to.have.length(1)
  })

  it("runs the shipped plugins for routes with the test's clock", async () => {
    bench.clock.set('2026-11-26T12:00:00Z')
    await bench.configure('rate-limiting', { minute: 1 })
    expect([(await bench.fetch('/')).status, (await bench.fetch('/')).status]).to.deep.equal([200, 429])
    bench.clock.advance(60_000)
    expect((await bench.fetch('/')).status).to.equal(200)
  })
})
