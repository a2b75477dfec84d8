// `troop config replay` with Kong's records, and with logs as people save them.
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { describeError } from '../../../src/base/errors.ts'
import type { ReadGateway } from '../../../src/cli/config/read-gateway.ts'
import { lineLengthMax } from '../../../src/cli/replay/log-lines.ts'
import { kongRecord } from '../../support/cli/kong-record.ts'
import { readConfiguration, replayed } from '../../support/cli/replayed-log.ts'

describe('troop config replay', () => {
  const line = JSON.stringify(kongRecord())
  const ann = { authenticated_entity: { id: 'key' }, consumer: { username: 'ann' } }
  const keyAuth = { name: 'key-auth', config: { hide_credentials: true } }
  const consumers = [{ username: 'ann', keyauth_credentials: [{ key: 'renewed' }] }]
  let dir: string
  let plain: ReadGateway

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-replay-'))
    plain = await filesWith({})
  })
  after(() => rm(dir, { recursive: true }))

  function filesWith(route: object, rest: object = {}, settings?: string): Promise<ReadGateway> {
    const routes = [{ name: 'orders', paths: ['/orders'], ...route }]
    return readConfiguration(
      dir,
      { services: [{ name: 'orders', host: 'orders.test', routes }], ...rest },
      settings,
    )
  }

  async function verdictOf(record: object, files = plain): Promise<string> {
    const { report } = await replayed(dir, JSON.stringify(record), files)
    const [difference] = report.differences
    if (difference) return `${difference.kind}: ${difference.before} -> ${difference.after}`
    return report.not_judged_reasons[0]?.reason ?? (report.same === 1 ? 'same' : 'unreadable')
  }

  it('reports a path that would bypass a guard, unless that depends on DNS', async () => {
    const record = kongRecord({ uri: '/orders/Admin' })
    const verdictWith = async (host: string) => {
      const services = [
        { name: 'orders', host: 'orders.test', routes: [{ name: 'orders', paths: ['/orders'] }] },
        { name: 'admin', host, routes: [{ name: 'admin', paths: ['/orders/admin'] }], plugins: [keyAuth] },
      ]
      return verdictOf(record, await readConfiguration(dir, { services }))
    }
    expect(await verdictWith('orders.test')).to.equal('outcome: served -> 400')
    expect(await verdictWith('admin.test')).to.include('needs a DNS lookup')
  })

  it('reads batches, prefixes, byte order marks, CRLF, UTF-16 and gzip', async () => {
    const text = `\uFEFF${line}\r\n\r\n[${line},${line}]\r\nkong-1  | ${line}`
    const utf16 = Buffer.from(text, 'utf16le')
    for (const log of [text, utf16, Buffer.from(utf16).swap16(), gzipSync(text), gzipSync(utf16)])
      expect((await replayed(dir, log, plain)).report).to.include({
        records: 4,
        same: 4,
        unreadable_lines: 0,
      })
  })

  it('counts foreign, endless and truncated lines without quoting them, and reads on', async () => {
    const log = ['{"apikey":"sesame"}', 'x'.repeat(lineLengthMax + 1), line, line.slice(0, 300)].join('\n')
    const { report, text } = await replayed(dir, log, plain)
    expect(report).to.include({ same: 1, unreadable_lines: 3 })
    expect(text).to.include('1  not a log record (replayed.log:1)').and.not.to.include('sesame')
    expect(text).to.include('1  not a complete log record (replayed.log:4)')
    expect(text).to.include('0 not judged. 3 lines are unreadable.')
    expect(text).to.include('1  longer than 8 MiB (replayed.log:2)')
  })

  it('fails if most records are damaged, however many other lines a log has', async () => {
    const codeWith = async (other: string) =>
      (await replayed(dir, [line, other, other].join('\n'), plain)).error?.code
    expect(await codeWith(line.slice(0, 300))).to.equal('log-unreadable')
    for (const other of ['{"msg":"started"}', 'GET /orders'])
      expect(await codeWith(other)).to.equal(undefined)
  })

  it('rejects a gzip file that is truncated or damaged, or has a gap between its members', async () => {
    const stored = gzipSync(`${line}\n`.repeat(100), { level: 0 })
    const errorOf = (...parts: Buffer[]) => replayed(dir, Buffer.concat(parts), plain).catch(describeError)
    expect((await replayed(dir, Buffer.concat([stored, stored]), plain)).report).to.include({ same: 200 })
    expect(await errorOf(stored.subarray(0, -100))).to.equal(
      'cannot read replayed.log: unexpected end of file',
    )
    for (const gap of [512, 2 ** 16 - (stored.length % 2 ** 16), 2 ** 20])
      expect(await errorOf(stored, Buffer.alloc(gap), stored)).to.match(/: unexpected data after \d+ bytes/)
    expect(await errorOf(stored.fill(0, 500, 510))).to.equal('cannot read replayed.log: incorrect data check')
  })

  it('parses no line that needs too much memory, but the longest batch of real records @slow', async () => {
    const count = Math.floor(lineLengthMax / (line.length + 1)) - 1
    const lines = [
      `{"request":[${'{},'.repeat(2_700_000)}{}]}`,
      `{"request":${'['.repeat(4_000_000)}${']'.repeat(4_000_000)}}`,
      `[${Array(count).fill(line)}]`,
    ]
    const { report } = await replayed(dir, lines.join('\n'), plain)
    expect(report.unreadable_reasons).to.deep.equal([{ reason: 'too large to parse', count: 2, line: 1 }])
    expect(report.same).to.equal(count)
  })

  it('judges requests whose keys and cookies are masked', async () => {
    const guarded = await filesWith({ plugins: [keyAuth] }, { consumers })
    const headers = { apikey: 'REDACTED', cookie: 'jwt=REDACTED' }
    const gone = { ...ann, consumer: { username: 'bob' } }
    expect(await verdictOf({ ...kongRecord({ headers }), ...ann }, guarded)).to.equal('same')
    expect(await verdictOf(kongRecord({ headers, ownStatus: 401 }), guarded)).to.equal('same')
    expect(await verdictOf({ ...kongRecord({ headers }), ...gone }, guarded)).to.include('served -> 401')
    const inCookie = await filesWith({ plugins: [{ name: 'jwt', config: { cookie_names: ['jwt'] } }] })
    for (const files of [guarded, inCookie])
      expect(await verdictOf(kongRecord({ headers }), files)).to.include('a credential that the log lacks')

    const record = kongRecord({ headers })
    const byKey = { ...record, route: { ...record.route, headers: { apikey: ['REDACTED'] } } }
    expect(await verdictOf(byKey, await filesWith({ headers: { apikey: ['sesame'] } }))).to.equal('same')

    const replace = {
      name: 'request-transformer',
      config: { replace: { querystring: ['appid:service-key'] } },
    }
    const replaced = kongRecord({ uri: '/orders/7?appid=REDACTED' })
    expect(await verdictOf(replaced, await filesWith({ plugins: [replace] }))).to.equal('same')
  })

  it('fails if it can judge nothing', async () => {
    const nginx = '192.0.2.1 - - [01/Jan/2026:00:00:00 +0000] "GET /orders HTTP/1.1" 200 2'
    for (const log of ['', nginx, JSON.stringify(kongRecord({ ownStatus: 429 }))]) {
      const { error, text } = await replayed(dir, log, plain)
      expect(error?.code).to.equal('nothing-judged')
      expect(text).not.to.include('same route')
    }
  })

  it('survives any type in any field of a record', async () => {
    const record: Record<string, unknown> = { ...kongRecord(), ...ann }
    const values: unknown[] = [null, 7, 'x', [], [7], { toString: 1 }, { a: [7] }]
    const added = ['headers', 'hosts', 'methods', 'snis', 'expression', 'custom_id']
    const records = Object.entries(record).flatMap(([name, part]) =>
      values.flatMap((value) => [
        { ...record, [name]: value },
        ...(typeof part === 'object' ? [...Object.keys(part as object), ...added] : []).map((field) => ({
          ...record,
          [name]: { ...(part as object), [field]: value },
        })),
      ]),
    )
    records.push(kongRecord({ headers: { a: [{ toString: 1 }] } }), kongRecord({ headers: { 'a b': '\n' } }))
    const { report } = await replayed(dir, records.map((one) => JSON.stringify(one)).join('\n'), plain)
    expect(report.records + report.unreadable_lines).to.equal(records.length)
  })

  it('keeps 1,000 groups, escapes their text, and prints no query @slow', async () => {
    const lines = Array.from({ length: 1003 }, (_, i) => {
      const record = kongRecord({ uri: '/gone/\u001b[2J\u202e;sesame?apikey=sesame' })
      return JSON.stringify({ ...record, route: { id: `${i}`, name: `\u009b${i}`, paths: ['/gone'] } })
    })
    const { report, text } = await replayed(dir, lines.join('\n'), plain)
    expect(report).to.include({ different: 1003, omitted: 3 })
    expect(text).to.include('route \\u009b0 -> no route, e.g. GET /gone/\\u001b[2J\\u202e (replayed.log:1)')
    expect(text + JSON.stringify(report)).not.to.match(/sesame|safe|[\u009b\u202e]/)
  })

  it('matches routes by name, then by id, then by their conditions', async () => {
    const record = kongRecord()
    for (const route of [
      { hosts: ['api.test'] },
      { name: 'new', id: record.route.id, hosts: ['api.test'] },
      { name: null },
    ])
      expect(await verdictOf(record, await filesWith(route))).to.equal('same')
    const other = await filesWith({ name: 'new', hosts: ['api.test'] })
    expect(await verdictOf(record, other)).to.equal('route: orders -> new')
  })

  it('treats an authenticated request as that of its consumer, and finds a lost 401 or consumer', async () => {
    const guarded = await filesWith({ plugins: [keyAuth] }, { consumers })
    const inQuery = { ...kongRecord({ uri: '/orders/7?b=1&apikey=k&a=2' }), upstream_uri: '/7?a=2&b=1' }
    expect(await verdictOf({ ...inQuery, ...ann }, guarded)).to.equal('same')
    expect(await verdictOf(kongRecord({ ownStatus: 401 }), guarded)).to.equal('same')
    expect(await verdictOf(kongRecord({ ownStatus: 401 }))).to.equal('outcome: 401 -> served')
    const gone = { ...ann, consumer: { username: 'bob' } }
    expect(await verdictOf({ ...inQuery, ...gone }, guarded)).to.equal('outcome: served -> 401 by key-auth')
    expect(await verdictOf({ ...kongRecord(), ...gone }, guarded)).to.include(
      'a consumer that the files lack',
    )
  })

  it('takes the protocol and the port from the record', async () => {
    const files = await filesWith({ protocols: ['https'], hosts: ['api.test:8000'] })
    const headers = { 'x-forwarded-proto': 'https' }
    expect(await verdictOf(kongRecord({ headers }), files)).to.equal('same')
    expect(await verdictOf(kongRecord({ headers, ownStatus: 426 }), files)).to.equal('same')
    expect(await verdictOf(kongRecord(), files)).to.equal('outcome: served -> 426')
  })

  it('finds a key that now reaches the service or no longer does, and a second required credential', async () => {
    const forwarded = { ...kongRecord({ uri: '/orders/7?apikey=k' }), ...ann }
    const hidden = { ...forwarded, upstream_uri: '/7' }
    const verdictsWith = async (...plugins: object[]) => {
      const files = await filesWith({ plugins }, { consumers })
      return [await verdictOf(forwarded, files), await verdictOf(hidden, files)]
    }
    const changed = 'upstream_query: null -> null'
    expect(await verdictsWith(keyAuth)).to.deep.equal([changed, 'same'])
    expect(await verdictsWith({ name: 'key-auth', config: { hide_credentials: false } })).to.deep.equal([
      'same',
      changed,
    ])
    expect(await verdictsWith(keyAuth, { name: 'jwt' })).not.to.include('same')
  })

  it('reports no difference that comes from how Kong writes its records', async () => {
    const behindBalancer = kongRecord({ headers: { 'x-forwarded-proto': 'https' }, ownStatus: 301 })
    const redirect = { name: 'redirect', config: { location: 'https://new.test' } }
    expect(
      await verdictOf(behindBalancer, await filesWith({ protocols: ['https'], plugins: [redirect] })),
    ).to.equal('same')

    const rehost = { name: 'request-transformer', config: { replace: { headers: ['host:in.test'] } } }
    const withRival = await filesWith(
      { plugins: [rehost] },
      { routes: [{ name: 'internal', hosts: ['in.test'], paths: ['/orders'] }] },
    )
    expect(await verdictOf(kongRecord({ headers: { host: 'in.test' } }), withRival)).to.include(
      'a plugin changed it',
    )

    const record = kongRecord({ headers: { a: '1', b: '2' } })
    const unnamed = { ...record, route: { ...record.route, name: null, headers: { b: ['2'], a: ['1'] } } }
    expect(
      await verdictOf(unnamed, await filesWith({ name: null, headers: { a: ['1'], b: ['2'] } })),
    ).to.equal('same')
    expect(await verdictOf(kongRecord({ uri: '/orders/\ufffd' }))).to.include('lacks a valid')
  })

  it('reads on after a record that is nested too deeply', async () => {
    const deep = line.replace('"/orders"', '['.repeat(100_000) + ']'.repeat(100_000))
    expect((await replayed(dir, `${deep}\n${line}`, plain)).report).to.include({ not_judged: 1, same: 1 })
  })

  it('does not judge what the log leaves open', async () => {
    const { route, service, ...unrouted } = kongRecord({ ownStatus: 400 })
    const changed = { ...kongRecord({ method: 'POST' }), route: { ...route, methods: ['GET'] } }
    expect(await verdictOf(unrouted)).to.equal('the request was rejected before routing')
    expect(await verdictOf({ ...kongRecord(), route: undefined })).to.equal(
      'the record does not have its route',
    )
    expect(await verdictOf(changed)).to.equal('the log shows the request after a plugin changed it')
    expect(await verdictOf(kongRecord({ ownStatus: 503 }))).to.equal('the request failed before it was sent')
    const withPlugin = async (plugin: object, record = kongRecord()) =>
      verdictOf(record, await filesWith({ plugins: [plugin] }))
    const redacted = kongRecord({ headers: { authorization: 'REDACTED' } })
    expect(await withPlugin({ name: 'jwt' }, redacted)).to.equal('jwt needs a credential that the log lacks')
    expect(await withPlugin({ name: 'session' })).to.equal('session is not run')
    const post = kongRecord({
      method: 'POST',
      headers: { 'content-type': 'application/json', 'content-length': '9' },
    })
    expect(await withPlugin({ name: 'key-auth', config: { key_in_body: true } }, post)).to.equal(
      'key-auth needs the body',
    )
    const add = { headers: ['a:{vault://env/replay-unset}'] }
    expect(await withPlugin({ name: 'request-transformer', config: { add } })).to.include('vault')
  })

  it('never opens a custom plugin, and still compares the route', async () => {
    const opened = join(dir, 'opened')
    await writeFile(
      join(dir, 'own.mjs'),
      `import { writeFileSync } from 'node:fs'
      import { definePlugin } from 'troop'
      const open = () => writeFileSync(${JSON.stringify(opened)}, '')
      export default definePlugin({ name: 'own', priority: 1, foresees: true, open })`,
    )
    const withOwn = (route: object) =>
      filesWith(route, { plugins: [{ name: 'own' }] }, 'custom_plugins: [./own.mjs]')
    expect(await verdictOf(kongRecord(), await withOwn({}))).to.equal('own is not run')
    expect(await verdictOf(kongRecord(), await withOwn({ paths: ['/b'] }))).to.equal('route: orders -> null')
    expect(existsSync(opened)).to.equal(false)
  })
})
