// An error in a row, a plugin or a client must fail only its own request. An exception that escapes an event
// handler, or an unhandled rejection, would terminate the worker. Mocha fails the test in which either
// happens.
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { definePlugin, type Phases } from '../../../src/plugins/api/plugin.ts'
import type { PluginAnswer } from '../../../src/plugins/api/request.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway } from '../../support/proxy/gateway.ts'
import type { Forwarding, Subject } from '../../support/proxy/models.ts'
import { forEachProtocolAndModel } from '../../support/proxy/protocol-variants.ts'
import type { RawRequest, RawResponse } from '../../support/proxy/raw-http.ts'

forEachProtocolAndModel('faults of one request', (way, model) => {
  let upstream: Upstream
  let gateway: TestGateway
  /** The phases of the plugin `odd`. Each test sets those that it needs. */
  let phases: Phases

  beforeEach(async () => {
    phases = {}
    const odd = definePlugin({
      name: 'odd',
      priority: 5,
      phases: {
        access: (...told) => phases.access?.(...told),
        headers: (...told) => phases.headers?.(...told),
        log: (...told) => phases.log?.(...told),
      },
    })
    upstream = await new Upstream().start()
    gateway = await new TestGateway({ lane: way.lane, plugins: [odd] }).start()
  })

  // The gateway stops only after each request has been reported as finished.
  afterEach(async () => {
    await gateway.stop()
    await upstream.stop()
  })

  function forward(forwarding: Partial<Forwarding> = {}): Subject {
    const subject = model.forward(gateway, { host: 'test', url: upstream.url, ...forwarding })
    subject.addPlugin('recorder')
    return subject
  }

  const ask = (target: string, asked?: RawRequest) => way.ask(gateway, target, asked)
  const status = async (host = 'test') => (await ask('/', { headers: ['Host', host] })).status
  const statusOf = (record: JsonObject) => (record.response as Row).status
  const sentences = () => gateway.lines.map(({ sentence }) => sentence)

  // Only an API stores its upstream as a URL.
  if (model.isApi)
    describe('API with an invalid upstream_url, written with SQL', () => {
      function addApi(row: Row): Row {
        const api = gateway.addApi({ request_host: 'test', upstream_url: upstream.url, ...row })
        gateway.addPlugin(api, 'recorder')
        return api
      }

      for (const upstream_url of [
        'http://host:',
        'http:///x',
        'ftp://x',
        'http://a:99999',
        'http://a/\n',
        '',
        null,
      ]) {
        it(`responds with 500 for ${JSON.stringify(upstream_url)}, logs the API, and serves other APIs`, async () => {
          const api = addApi({
            upstream_url,
            preserve_host: true,
            request_path: '/a',
            strip_request_path: true,
          })
          gateway.addApi({ request_host: 'other', upstream_url: upstream.url })
          expect(await status()).equal(500)
          expect(statusOf(await gateway.record())).equal(500)
          expect((await ask('/a', { headers: ['Host', 'none'] })).status).equal(500)
          expect(await status('other')).equal(200)
          const sentence = 'requests answered 500: the upstream_url of their API cannot be used'
          expect(gateway.lines).deep.equal([{ sentence, fields: { api: api.id, keptBack: 0 } }])
        })
      }

      it('runs the plugins of an API with an invalid upstream_url, and forwards requests after a correction', async () => {
        const api = addApi({ upstream_url: 'http://host:' })
        const row = gateway.addPlugin(api, 'key-auth', { key_names: ['apikey'], hide_credentials: false })
        expect(await status()).equal(401)
        gateway.catalog.remove('plugins', ({ id }) => id === row.id)
        gateway.catalog.put('apis', { ...api, upstream_url: upstream.url })
        expect(await status()).equal(200)
      })
    })

  /** Sends each of the following requests twice, since one request must not break anything for the next. */
  async function twice(plugged = forward()): Promise<RawResponse[]> {
    plugged.addPlugin('odd')
    return [await ask('/'), await ask('/')]
  }

  describe('plugin with an invalid response', () => {
    const circle: { itself?: object } = {}
    circle.itself = circle
    const answers: Record<string, unknown> = {
      'a body that JSON has no word for': { status: 200, body: { n: 1n } },
      'a body that contains itself': { status: 200, body: circle },
      'a number as body': { status: 200, body: 5 },
      'no headers at all': { status: 200, headers: null },
      'a header that breaks the line': { status: 200, headers: { 'X-A': 'a\r\nX-B: b' } },
      'such a header and no body': { status: 204, headers: { 'X-A': 'a\r\nX-B: b' } },
      'a status out of range': { status: 99 },
      'no status': 'yes',
    }
    for (const [what, answer] of Object.entries(answers)) {
      it(`responds with 500 to an invalid response of a plugin, and logs it: ${what}`, async () => {
        phases.access = () => answer as PluginAnswer
        for (const { status, body } of await twice()) {
          const page = model.isApi
            ? 'An unexpected error occurred\n'
            : '{"message":"An unexpected error occurred"}'
          expect({ status, body }).deep.equal({ status: 500, body: page })
        }
        expect(statusOf(await gateway.record(2))).equal(500)
        expect(sentences()).deep.equal(['a request failed in the gateway'])
      })
    }
  })

  describe('plugin that makes a request invalid', () => {
    const leaves: Record<
      string,
      (request: Record<string, unknown> & { headers: { append: unknown } }) => void
    > = {
      'a header without a name': ({ headers }) => (headers.append as (...field: unknown[]) => void)(5, 'x'),
      'a path that is no text': (request) => {
        request.path = Symbol('path')
      },
      // Nothing reads the API of a request that a route has matched.
      ...(model.isApi && {
        'no API': (request) => {
          request.api = null
        },
      }),
      'no headers': (request) => {
        request.headers = null as never
      },
    }
    for (const [what, leave] of Object.entries(leaves)) {
      it(`responds with 500 if a plugin makes the request invalid: ${what}`, async () => {
        phases.access = (request) => void leave(request as never) as undefined
        expect((await twice()).map(({ status }) => status)).deep.equal([500, 500])
      })
    }

    it('keeps the response, and logs an error, if only the log record is invalid', async () => {
      phases.access = (request) => {
        request.credential = Object.defineProperty({}, 'id', { enumerable: true, get: () => expect.fail() })
        return undefined
      }
      expect((await twice()).map(({ status }) => status)).deep.equal([200, 200])
      await gateway.gateway.stop()
      expect(sentences()).deep.equal(['a request failed in the gateway'])
    })
  })

  it('responds with 500 if a plugin throws in its headers phase, whoever sent the response', async () => {
    phases.headers = () => {
      throw new Error('boom')
    }
    expect((await twice()).map(({ status }) => status)).deep.equal([500, 500])
    phases.access = () => ({ status: 200 })
    expect((await ask('/')).status).equal(500)
    upstream.answer = (_request, response) => response.destroy()
    phases.access = () => undefined
    expect((await ask('/')).status).equal(500)
    const named = gateway.lines.filter(({ sentence }) => sentence === 'a request failed in the gateway')
    expect(new Set(named.map(({ fields }) => fields.plugin))).deep.equal(new Set(['odd']))
  })

  it("responds with 500 if a plugin throws in its access phase, and logs the plugin's name", async () => {
    const thrown: NonNullable<Phases['access']>[] = [
      () => {
        throw new Error('boom')
      },
      async () => {
        throw new Error('boom')
      },
    ]
    model.forward(gateway, { host: 'other', url: upstream.url })
    for (const access of thrown) {
      phases.access = access
      expect((await twice()).map(({ status }) => status)).deep.equal([500, 500])
      expect(gateway.lines.at(-1)?.fields.plugin).equal('odd')
      expect((await ask('/', { headers: ['Host', 'other'] })).status).equal(200)
    }
  })

  it('runs the log phase of other plugins if one throws', async () => {
    for (const log of [
      () => {
        throw new Error('boom')
      },
      async () => {
        throw new Error('boom')
      },
    ]) {
      phases.log = log
      const before = gateway.records.length
      expect((await twice()).map(({ status }) => status)).deep.equal([200, 200])
      await gateway.record(before + 2)
      expect(gateway.lines.at(-1)).deep.include({ sentence: 'a plugin failed to log' })
      expect(gateway.lines.at(-1)?.fields.plugin).equal('odd')
    }
  })

  it('names a plugin that fails to open, and closes those already open', () => {
    const closed: string[] = []
    const make = (name: string, priority: number, open: () => Phases) =>
      definePlugin({ name, priority, open })
    const fine = make('fine', 5000, () => ({ stop: () => void closed.push('fine') }))
    const stuck = make('stuck', 4999, () => {
      throw new Error('no such luck')
    })
    expect(() => new TestGateway({ plugins: [fine, stuck] }))
      .throw('the plugin stuck failed in its open phase')
      .with.nested.property('cause.message', 'no such luck')
    expect(closed).deep.equal(['fine'])
  })

  it("keeps the response if a plugin's promise rejects in the headers or log phase, and names the plugin", async () => {
    phases.headers = async () => {
      throw new Error('boom')
    }
    phases.log = async () => {
      throw new Error('boom')
    }
    expect((await twice()).map(({ status }) => status)).deep.equal([200, 200])
    await gateway.gateway.stop()
    expect(gateway.lines.map(({ sentence, fields }) => [sentence, fields.plugin])).deep.equal([
      ['a plugin failed after the head had gone', 'odd'],
      ['a plugin failed to log', 'odd'],
    ])
  })

  it('accepts any thrown value', async () => {
    for (const thrown of [undefined, null, 5, Object.create(null), Symbol('boom')]) {
      phases.access = () => {
        throw thrown
      }
      expect((await twice()).map(({ status }) => status)).deep.equal([500, 500])
    }
  })
})
