import { expect } from 'chai'
import type { Json, JsonObject, Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { checkRecord } from '../../../src/model/checks/check.ts'
import { caCertificates } from '../../../src/model/entities/ca-certificates.ts'
import type { PluginType } from '../../../src/model/entities/plugins.ts'
import { Fault, type RecordFaults } from '../../../src/model/fault.ts'
import { integer, record, text } from '../../../src/model/fields.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../support/admin/gateway-admin.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import {
  certificate,
  certificateKey,
  rootCertificate,
  sitesCertificate,
} from '../../support/network/certificate.ts'

/** A test plugin with limits by name. Each limit also accepts its address under a previous field name. */
const limiter: PluginType = {
  name: 'limiter',
  fields: {
    config: record(
      {
        limits: {
          type: 'map',
          keys: text(),
          values: record({ minute: integer(1, 9), hour: integer(1, 9) }),
        },
        redis: record({ host: text(), port: integer(0, 65_535, { default: 6379 }) }),
        secret: text({ auto: true }),
      },
      {
        shorthand_fields: {
          redis_host: { type: 'string', deprecation: { replaced_with: [{ path: ['redis', 'host'] }] } },
        },
      },
    ),
  },
}

const terminator: PluginType = {
  name: 'terminator',
  fields: {
    config: record(
      { body: text(), content_type: text() },
      {
        check: ({ body, content_type }: JsonObject) =>
          body === null && content_type !== null
            ? new Fault('plugin', 'content_type requires a body')
            : undefined,
      },
    ),
    consumer: { type: 'foreign', reference: 'consumers', eq: null },
  },
}

describe('the gateway model', () => {
  let clock: ManualClock
  let admin: GatewayAdmin

  beforeEach(async () => {
    clock = new ManualClock()
    clock.advance(1_750_000_000_123)
    const store = new MemoryStore({ entities: storedEntities, clock })
    admin = await startGatewayAdmin({ store, plugins: [limiter, terminator], clock })
    await ask('PUT /services/x', { host: 'a.test' })
    await ask('PUT /consumers/x')
  })
  afterEach(() => admin.stop())

  async function ask(request: string, input?: JsonObject, isForm = false): Promise<[number, JsonObject]> {
    const [method = '', path = ''] = request.split(' ')
    const body = isForm ? new URLSearchParams(input as Record<string, string>) : JSON.stringify(input ?? {})
    const headers = isForm ? {} : { 'content-type': 'application/json' }
    const response = await fetch(admin.origin + path, { method, ...(method !== 'GET' && { body, headers }) })
    const text = await response.text()
    return [response.status, text === '' ? {} : JSON.parse(text)]
  }

  /** Checks a row of an entity that has no table yet. */
  async function prepare(name: string, input: JsonObject, old?: Row): Promise<Row | RecordFaults> {
    const model = new GatewayModel({ plugins: [], clock, random: systemRandom })
    const prepared = await model.prepare(model.entities.get(name) as Entity, { input, ...(old && { old }) })
    return prepared.kind === 'valid' ? prepared.row : prepared.faults
  }

  /** Returns the error of each field, or `null` if the write is accepted. */
  async function fieldErrorsOf(request: string, input?: JsonObject, isForm?: boolean): Promise<Json> {
    const [status, { fields = null }] = await ask(request, input, isForm)
    return status < 300 ? null : fields
  }

  async function messageOf(request: string, input?: JsonObject): Promise<Json | undefined> {
    return (await ask(request, input))[1].message
  }

  describe('rows', () => {
    it('have every field, unset ones as null', async () => {
      const [status, { id, ...row }] = await ask('POST /services', { host: 'a' })
      expect([status, row]).to.deep.equal([
        201,
        {
          created_at: 1_750_000_000,
          updated_at: 1_750_000_000,
          tags: null,
          name: null,
          protocol: 'http',
          host: 'a',
          port: 80,
          path: null,
          retries: 5,
          connect_timeout: 60_000,
          write_timeout: 60_000,
          read_timeout: 60_000,
          enabled: true,
          client_certificate: null,
          ca_certificates: null,
          tls_verify: null,
          tls_verify_depth: null,
        },
      ])
      expect(id).to.match(/^[\da-f-]{36}$/)
    })

    it('have all fields of records within maps', async () => {
      const [, { config }] = await ask('POST /plugins', {
        name: 'limiter',
        config: { limits: { a: { hour: 1 } } },
      })
      expect((config as JsonObject).limits).to.deep.equal({ a: { hour: 1, minute: null } })
    })

    it('keep null where there is a default, unless the field is required', async () => {
      expect((await ask('PATCH /services/x', { retries: null }))[1].retries).to.equal(null)
      expect(await fieldErrorsOf('PATCH /services/x', { port: null })).to.deep.equal({
        port: 'required field missing',
      })
    })

    it('are merged by PATCH within records, and not within lists', async () => {
      const healthchecks = { active: { healthy: { successes: 2, http_statuses: [200] } } }
      const old = (await prepare('upstreams', { name: 'x' })) as Row
      const row = (await prepare('upstreams', { healthchecks }, old)) as Row
      const { active, passive } = row.healthchecks as { active: JsonObject; passive: JsonObject }
      expect(active.healthy).to.deep.equal({ interval: 0, successes: 2, http_statuses: [200] })
      expect([active.timeout, passive.type]).to.deep.equal([1, 'http'])
    })

    it('keep their id and their creation time', async () => {
      const [, before] = await ask('GET /services/x')
      clock.advance(5000)
      const [, after] = await ask('PATCH /services/x', { id: null, updated_at: 5, retries: 1 })
      expect(after).to.deep.equal({ ...before, retries: 1, updated_at: 1_750_000_005 })
    })

    it('accept an empty object as an empty list, and remove duplicates from sets', async () => {
      const [, { tags, hosts }] = await ask('POST /routes', {
        paths: ['/a'],
        hosts: {},
        tags: ['b', 'a', 'b'],
      })
      expect({ tags, hosts }).to.deep.equal({ tags: ['b', 'a'], hosts: [] })
    })
  })

  describe('validation errors', () => {
    it('are the same for PATCH as for POST', async () => {
      expect(await fieldErrorsOf('PATCH /services/x', { colour: 1 })).to.deep.equal({
        colour: 'unknown field',
      })
      expect(await fieldErrorsOf('PATCH /services/x', { protocol: 'tcp', path: '/a' })).to.deep.equal({
        '@entity': ["failed conditional validation given value of field 'protocol'"],
        path: 'value must be null',
      })
    })

    it('report constructor and __proto__ as unknown fields', async () => {
      const input = JSON.parse('{"host":"a","constructor":1,"__proto__":{"port":1}}')
      expect(await messageOf('POST /services', input)).to.equal(
        '2 schema violations (__proto__: unknown field; constructor: unknown field)',
      )
    })

    it('are printed as a multi-line table below the second level of nesting', async () => {
      const upstream = { name: 'x', healthchecks: { active: { type: 'udp' } } }
      expect(await messageOf('POST /schemas/upstreams/validate', upstream)).to.equal(
        'schema violation (healthchecks.active: {\n' +
          '  type = "expected one of: tcp, http, https, grpc, grpcs"\n' +
          '})',
      )
    })

    it('list the entity-level errors first', async () => {
      expect(await messageOf('PATCH /services/x', { tls_verify: false })).to.equal(
        "2 schema violations (failed conditional validation given value of field 'protocol'; " +
          'tls_verify: value must be null)',
      )
    })

    it('from a conditional rule replace those of the field itself', async () => {
      expect(await fieldErrorsOf('PATCH /services/x', { tls_verify: 'no' })).to.have.property(
        'tls_verify',
        'value must be null',
      )
    })

    it('report an empty string as too short', async () => {
      expect(await fieldErrorsOf('PATCH /services/x', { name: '' })).to.deep.equal({
        name: 'length must be at least 1',
      })
    })

    it('report that one of several fields is needed although one of them is wrong', async () => {
      expect(await fieldErrorsOf('PATCH /consumers/x', { username: '' })).to.deep.equal({
        '@entity': ["when updating, at least one of these fields must be non-empty: 'custom_id', 'username'"],
        username: 'length must be at least 1',
      })
    })

    it('report nothing else while the kind of an entity is unknown', async () => {
      const input = { instance_name: 'a b', colour: 1 }
      expect(await fieldErrorsOf('POST /plugins', input)).to.deep.equal({ name: 'required field missing' })
      expect(await fieldErrorsOf('POST /routes', { ...input, protocols: ['x'] })).to.deep.equal({
        protocols: 'unknown type: x',
      })
    })

    it("about an entire record are reported under the record's name", async () => {
      const input = { name: 'terminator', config: { content_type: 'a/b' } }
      expect(await fieldErrorsOf('POST /plugins', input)).to.deep.equal({
        config: 'content_type requires a body',
      })
    })

    it('are reported for a map as a whole, and for a list at each element', async () => {
      const input = { paths: ['/a', 1], headers: { a: ['1'], b: '1' } }
      expect(await fieldErrorsOf('POST /routes', input)).to.deep.equal({
        paths: [null, 'expected a string'],
        headers: 'expected an array',
      })
      expect(await messageOf('POST /routes', { paths: ['/a', 1] })).to.equal(
        'schema violation (paths.2: expected a string)',
      )
    })

    it('are detected without reading other rows', async () => {
      expect(await ask('POST /schemas/plugins/validate', { name: 'limiter' })).to.deep.equal([
        200,
        { message: 'schema validation successful' },
      ])
      const route = { paths: ['/'], service: { id: '00000000-0000-4000-8000-000000000000' } }
      expect(await fieldErrorsOf('POST /schemas/routes/validate', route)).to.equal(null)
    })
  })

  describe('input', () => {
    it('sets protocol, host, port and path by url', async () => {
      const cases: [string, Json[]][] = [
        ['https://a.test/b#c', ['https', 'a.test', 443, '/b']],
        ['http://a.test:443', ['http', 'a.test', 443, null]],
        ['//a.test:443/', ['https', 'a.test', 443, '/']],
        ['grpc://[::1]:9', ['grpc', '[::1]', 9, null]],
      ]
      for (const [url, expected] of cases) {
        const [, { protocol, host, port, path }] = await ask('POST /services', { url })
        expect([protocol, host, port, path], url).to.deep.equal(expected)
      }
      expect(await messageOf('POST /services', { url: 'invalid url' })).to.equal(
        '2 schema violations (host: required field missing; path: should start with: /)',
      )
    })

    it('converts strings to other types only in forms @slow', async () => {
      const form = { host: 'a', port: '0x10', enabled: 'false', path: '', tags: 'a' }
      const [, { port, enabled, path, tags }] = await ask('POST /services', form, true)
      expect([port, enabled, path, tags]).to.deep.equal([16, false, null, ['a']])
      expect(await fieldErrorsOf('POST /services', { host: 'a', port: '1' })).to.deep.equal({
        port: 'expected an integer',
      })
      expect(await fieldErrorsOf('POST /services', { host: 'a', port: 'x' }, true)).to.deep.equal({
        port: 'expected an integer',
      })
    })

    it('can refer to other rows by any unique field', async () => {
      const [, { id }] = await ask('GET /services/x')
      const [, route] = await ask('POST /routes', { paths: ['/'], service: { name: 'x' } })
      expect(route.service).to.deep.equal({ id })
      expect(await messageOf('POST /routes', { paths: ['/'], service: { name: 'y' } })).to.equal(
        'foreign key unresolved (service.name: the foreign key cannot be resolved with ' +
          `'{name="y"}' for an existing 'services' entity)`,
      )
      for (const service of [{}, 'x', { name: null }, { protocol: 'http' }])
        expect(
          await fieldErrorsOf('POST /routes', { paths: ['/'], service }),
          JSON.stringify(service),
        ).to.deep.equal({
          service: { id: 'missing primary key' },
        })
    })

    it('accepts previous field names, and shows them next to the current ones', async () => {
      const write = (config: JsonObject) => ask('PUT /plugins/a', { name: 'limiter', config })
      const [, { config }] = await write({ redis_host: 'a' })
      const { redis, redis_host, secret } = config as JsonObject
      expect([redis, redis_host]).to.deep.equal([{ host: 'a', port: 6379 }, 'a'])
      expect(secret).to.have.length(32)
      expect((await write({ redis_host: 'a', redis: { host: 'b' } }))[1].fields).to.deep.equal({
        redis_host:
          'both deprecated and new field are used but their values mismatch: redis_host = a vs redis.host = b',
      })
      const changed = await ask('PATCH /plugins/a', { config: { redis_host: 'c' } })
      expect(changed[1].config).to.deep.include({ redis: { host: 'c', port: 6379 }, redis_host: 'c' })
    })
  })

  describe('entities', () => {
    it('choose the algorithm of an upstream from its hash settings, and the reverse', async () => {
      const cases: [JsonObject, Json[]][] = [
        [{ hash_on: 'ip' }, ['consistent-hashing', 'ip']],
        [{ slots: 10 }, ['consistent-hashing', 'ip']],
        [{ algorithm: 'latency' }, ['latency', 'none']],
        [{ hash_on: 'none' }, ['round-robin', 'none']],
      ]
      let row = (await prepare('upstreams', { name: 'x' })) as Row
      for (const [input, expected] of cases) {
        row = (await prepare('upstreams', input, row)) as Row
        expect([row.algorithm, row.hash_on], JSON.stringify(input)).to.deep.equal(expected)
      }
    })

    it('reject fields that do not apply to the protocols of a route', async () => {
      const cases: [JsonObject, JsonObject][] = [
        [{ protocols: ['tcp'], paths: ['/'], sources: [{ port: 1 }] }, { paths: streamText('paths') }],
        [
          { protocols: ['grpc'], paths: ['/'], strip_path: true },
          { strip_path: "cannot set 'strip_path' when 'protocols' is 'grpc' or 'grpcs'" },
        ],
        [
          { protocols: ['http'], paths: ['/'], snis: ['a'] },
          {
            '@entity': [
              "'snis' can only be set when 'protocols' is 'grpcs', 'https', 'tls' or 'tls_passthrough'",
            ],
            snis: 'length must be 0',
          },
        ],
        [
          { protocols: ['http', 'tcp'], paths: ['/'] },
          { protocols: "these sets are mutually exclusive: ('http', 'https'), ('tcp', 'tls', 'udp')" },
        ],
      ]
      for (const [input, expected] of cases)
        expect(await fieldErrorsOf('POST /routes', input), JSON.stringify(input)).to.deep.equal(expected)
      expect((await ask('POST /routes', { protocols: ['grpc'], paths: ['/'] }))[1].strip_path).to.equal(false)
    })

    it('reject routes that match nothing, and expressions that need more than linear time', async () => {
      const cases: [JsonObject, string][] = [
        [{}, "must set one of 'methods', 'hosts', 'headers', 'paths', 'snis' when 'protocols' is 'https'"],
        [
          { protocols: ['http'] },
          "must set one of 'methods', 'hosts', 'headers', 'paths' when 'protocols' is 'http'",
        ],
        [{ protocols: ['tls_passthrough'] }, "must set snis when 'protocols' is 'tls_passthrough'"],
        [
          { paths: ['~/(a)\\1'] },
          'Router Expression failed validation: error: backreferences are not supported',
        ],
      ]
      for (const [input, expected] of cases)
        expect(await fieldErrorsOf('POST /routes', input)).to.deep.equal({ '@entity': [expected] })
    })

    it('store targets with a port, and IPv6 addresses in full', async () => {
      const cases = {
        'a.test': 'a.test:8000',
        '10.0.0.1:0': '10.0.0.1:0',
        '::1': '[0000:0000:0000:0000:0000:0000:0000:0001]:8000',
        '[::ffff:1.2.3.4]:80': '[0000:0000:0000:0000:0000:ffff:0102:0304]:80',
      }
      const upstream = { id: '00000000-0000-4000-8000-000000000000' }
      for (const [target, expected] of Object.entries(cases))
        expect(await prepare('targets', { target, upstream })).to.include({ target: expected })
      for (const target of ['a.test:65536', 'a b', '1.2.3.400', 'http://a', ':::', 'a..b', 'a-'])
        expect(
          await fieldErrorsOf('POST /schemas/targets/validate', { target, upstream }),
          target,
        ).to.deep.equal({
          target: `Invalid target ('${target}'); not a valid hostname or ip address`,
        })
    })

    it('compare certificates with their keys, unless they are vault references', async () => {
      const refused = { cert: sitesCertificate, key: certificateKey }
      expect(await fieldErrorsOf('POST /certificates', refused)).to.deep.equal({
        '@entity': ['certificate does not match key'],
      })
      expect(await fieldErrorsOf('POST /certificates', { cert: certificate, key: certificateKey })).to.equal(
        null,
      )
      const snis = ['a.test', 'b.test', 'a.test']
      const repeated = { cert: certificate, key: certificateKey, snis }
      expect(await fieldErrorsOf('POST /certificates', repeated)).to.deep.equal({
        snis: 'a.test is duplicated',
      })
      const inVault = { cert: '{vault://env/cert}', key: '{vault://env/key}' }
      expect(await fieldErrorsOf('POST /certificates', inVault)).to.equal(null)
    })

    it('reject a number that JSON cannot represent', () => {
      const faults = checkRecord({ fields: { limit: { type: 'number' } } }, JSON.parse('{"limit": 1e999}'), {
        isUpdate: false,
      })
      expect(faults?.at('limit')).to.deep.equal(new Fault('type', 'number'))
    })

    it('reject an expired CA certificate', () => {
      const faultsAt = (nowMs: number) =>
        checkRecord(caCertificates, { cert: rootCertificate }, { isUpdate: false, nowMs })?.whole
      expect(faultsAt(Date.UTC(2100, 0))).to.equal(undefined)
      expect(faultsAt(Date.UTC(2200, 0))).to.deep.equal([new Fault('certificate-expired')])
    })

    it('reject a plugin for protocols that its route or service does not have', async () => {
      await ask('PUT /routes/r', { paths: ['/'], protocols: ['http'], service: { name: 'x' } })
      const write = (input: JsonObject) => fieldErrorsOf('POST /plugins', { name: 'limiter', ...input })
      const [route, service, protocols] = [{ name: 'r' }, { name: 'x' }, ['https']]
      expect(await write({ route, protocols })).to.deep.equal({
        protocols: "must match the associated route's protocols",
      })
      expect(await write({ service, protocols })).to.deep.equal({
        protocols: "must match the protocols of at least one route pointing to this Plugin's service",
      })
      expect(await write({ service, protocols: ['http', 'https'] })).to.equal(null)
      expect(await write({ name: 'terminator', consumer: { username: 'x' } })).to.deep.equal({
        consumer: 'value must be null',
      })
    })

    it('return 204 on DELETE even if they do not exist, but 404 under a parent', async () => {
      expect(await ask('DELETE /services/none')).to.deep.equal([204, {}])
      expect(await ask('DELETE /services/x/routes/none')).to.deep.equal([404, { message: 'Not found' }])
    })
  })
})

function streamText(field: string): string {
  return `cannot set '${field}' when 'protocols' is 'tcp', 'tls', 'tls_passthrough' or 'udp'`
}
