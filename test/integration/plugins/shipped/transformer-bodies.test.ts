// A field that a transformer removes, renames or replaces never arrives, however the body is written.
import { buffer } from 'node:stream/consumers'
import { brotliCompressSync, deflateSync, gzipSync } from 'node:zlib'
import { expect } from 'chai'
import { detailOf } from '../../../../src/reports/request-failure.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

const latin1 = (text: string) => Buffer.from(text, 'latin1')
const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const typed = (type: string, ...more: string[]) => ['Content-Type', type, ...more]
const coded = (coding: string) => typed('application/json', 'Content-Encoding', coding)

const json = typed('application/json')
const form = typed('application/x-www-form-urlencoded')
const multipart = typed('multipart/form-data; boundary=xyz')
const admin = '{"admin":true,"a":1}'
const heldBytesMax = 100_000

/** Objects that some parser reads, although they are not JSON in UTF-8. */
const malformed: Record<string, string | Buffer> = {
  'UTF-16': utf16(admin),
  'UTF-16 with a byte order mark': utf16(`\ufeff${admin}`).swap16(),
  'a leading comment': '/* c */ {admin:true}',
  'a comment inside': '{"admin":true /* c */}',
  'a trailing comma': '{"admin":true,}',
  'single quotes': "{'admin':true}",
  'trailing text': `${admin} x`,
  'a second object': `{}\n${admin}`,
  'an overlong character in a name': latin1('{"\xc1\xa1dmin":true}'),
}

describe('request-transformer with a rule that hides a field', () => {
  let plugin: RoutePlugin
  let received: { body: string; url: unknown; type: unknown; coding: unknown }

  before(async () => {
    plugin = await RoutePlugin.start('request-transformer', { heldBytesMax })
    plugin.upstream.answer = async (request, response) => {
      const { 'content-type': type, 'content-encoding': coding } = request.headers
      received = { body: (await buffer(request)).toString('latin1'), url: request.url, type, coding }
      response.end()
    }
  })
  beforeEach(() => plugin.configure({ remove: { body: ['admin'] }, replace: { body: ['tenant:mine'] } }))
  after(() => plugin?.stop())

  /** Resolves with the body that the service receives, or with the status of a rejection. */
  async function post(headers: readonly string[], body: string | Buffer): Promise<string | number> {
    const { status } = await plugin.send('/', headers, { method: 'POST', body })
    return status === 200 ? received.body : status
  }

  it('edits an object with NaN, Latin-1 or a line break in a value, and keeps those bytes', async () => {
    for (const value of ['NaN', '[-Infinity]', '"\xff"', '"x\ny"'])
      expect(await post(json, latin1(`{"tenant":"other","admin":1,"a":${value}}`))).equal(
        `{"tenant":"mine","a":${value}}`,
      )
  })

  it('adds a field to Latin-1 in a form that is right in any charset', async () => {
    await plugin.configure({ add: { body: ['b:€'] } })
    expect(await post(json, latin1('{"a":"caf\xe9"}'))).equal('{"a":"caf\xe9","b":"\\u20ac"}')
  })

  for (const [title, body] of Object.entries(malformed))
    it(`rejects JSON with ${title}`, async () => expect(await post(json, body)).equal(400))

  it('forwards gzip and deflate decompressed, even if no rule matches', async () => {
    expect(await post(coded('gzip'), gzipSync(admin))).equal('{"a":1}')
    expect(await post(coded('Deflate'), deflateSync('{"a": 1}'))).equal('{"a": 1}')
    expect(received.coding).equal(undefined)
    expect(await post([...form, 'Content-Encoding', 'gzip'], gzipSync('admin=1&a=1'))).equal('a=1')
    expect(await post(coded(''), admin)).equal('{"a":1}')
  })

  it('rejects other, stacked and false encodings', async () => {
    expect([
      await post(coded('br'), brotliCompressSync(admin)),
      await post(coded('gzip, gzip'), gzipSync(gzipSync(admin))),
      await post([...coded('identity'), 'Content-Encoding', 'gzip'], gzipSync(admin)),
      await post(coded('gzip'), admin),
    ]).deep.equal([415, 415, 415, 415])
  })

  it('limits the decompressed size by held_body_max and by request-size-limiting', async () => {
    const padded = (bytes: number) => gzipSync(admin.padEnd(bytes))
    expect(await post(coded('gzip'), padded(heldBytesMax))).equal('{"a":1}')
    expect(await post(coded('gzip'), padded(heldBytesMax + 1))).equal(413)
    const config = { allowed_payload_size: 1, size_unit: 'kilobytes' }
    const limit = await plugin.setup.add('request-size-limiting', config)
    const status = await post(coded('gzip'), padded(1025))
    plugin.setup.remove('plugins', limit)
    expect(status).equal(413)
  })

  it('rejects a charset in which the same bytes are other fields', async () => {
    expect([
      await post(typed('application/json; charset=utf-7'), '{"+AGE-dmin":true}'),
      await post(typed('application/json; charset=utf-8; charset="UTF-16LE"'), utf16(admin)),
      await post(typed('application/json; charset=shift_jis'), latin1('{"a":"\x83\\"}')),
      await post(typed(`${form[1]}; charset=ibm037`), latin1('\x81\x84\x94\x89\x95\x7e\xf1')),
    ]).deep.equal([415, 415, 415, 415])
    for (const charset of ['"UTF-8"', 'ISO-8859-1', 'GBK'])
      expect(await post(typed(`application/json; charset=${charset}`), admin)).equal('{"a":1}')
  })

  it('reads the body as any type that a service could find in Content-Type', async () => {
    for (const headers of [typed('text/plain', ...json), [...json, ...json], typed('text/json'), []])
      expect(await post(headers, admin), String(headers)).equal('{"a":1}')
    expect(await post([...form, ...json], admin)).equal(400)
    expect(await post(typed('application/stream+json'), admin)).equal(415)
  })

  it('marks a body without a type as bytes if it could be an unreadable object or a form with the field', async () => {
    for (const body of [
      latin1('a=1&admin=1'),
      latin1('{"a":"&admin=1&"}'),
      utf16(admin),
      latin1(admin.padEnd(heldBytesMax + 1)),
    ]) {
      expect(await post([], body)).equal(body.toString('latin1'))
      expect(received.type).equal('application/octet-stream')
    }
    expect([await post([], 'text'), received.type]).deep.equal(['text', undefined])
  })

  it('rejects the field in the other multipart types that Rack reads as forms', async () => {
    const send = (head: string) =>
      post(typed('multipart/related; boundary=b'), `--b\r\n${head}\r\n\r\n1\r\n--b--\r\n`)
    for (const head of ['Content-Disposition: form-data; name="ad\\min[]"', 'Content-ID: tenant'])
      expect(await send(head), head).equal(400)
    for (const head of ['Content-ID: <admin>', 'Content-Disposition: attachment; filename="admin"'])
      expect(await send(head), head).include(head)
  })

  it('searches only the heads of parts, whatever else the type mentions', async () => {
    const part = (head: string, content: string) => `--x\r\n${head}\r\n\r\n${content}\r\n--x--\r\n`
    const field = part('Content-Disposition: form-data; name="admin"', '1')
    expect(await post(typed('multipart/related; boundary=x; type="application/json"'), field)).equal(400)
    const afterEmptyName = part('Content-Disposition: inline; x-name=\r\nContent-ID: admin', '1')
    expect(await post(typed('multipart/mixed; boundary=x'), afterEmptyName)).equal(400)
    const xml = part('Content-ID: <root>', '<user name="admin"/>')
    expect(await post(typed('multipart/related; boundary=x'), xml)).equal(xml)
    const dump = part('Content-Disposition: form-data; name="dump"', '\n--'.repeat(10_200))
    expect(await post(typed('multipart/form-data; boundary=x'), dump)).equal(dump)
  })

  it('finds a nested name in a part of any multipart type', async () => {
    await plugin.configure({ remove: { body: ['user[role]'] } })
    const send = (name: string) =>
      post(typed('multipart/mixed; boundary=x'), `--x\r\nContent-ID: ${name}\r\n\r\n1\r\n--x--\r\n`)
    expect(await send('user[role]')).equal(400)
    expect(await send('user[name]')).include('user[name]')
  })

  it('finds a name behind any padding, and keeps a longer name', async () => {
    expect(await post(form, `${'%20'.repeat(5000)}admin=1&admin+name=2`)).equal('admin+name=2')
    await plugin.configure({ remove: { body: ['user[role]'] } })
    expect(await post(form, `user${'%5B['.repeat(5000)}role]=1&user[name]=2`)).equal('user[name]=2')
  })

  it('rejects a form with more fields than servers accept', async () => {
    expect(await post(form, '&'.repeat(10_001))).equal(413)
  })

  it('forwards a body that is plainly not an object or a form', async () => {
    for (const body of ['', 'plain {text}', '[{"admin":true}]', '"admin"', '-1'])
      expect(await post(json, body)).equal(body)
    expect(await post(typed('image/png', 'Content-Encoding', 'br'), admin)).equal(admin)
  })

  it('rejects nothing for rules that only add', async () => {
    await plugin.configure({ add: { body: ['b:1'] } })
    expect([await post(json, '{"a":'), await post(coded('br'), 'x')]).deep.equal(['{"a":', 'x'])
  })

  it('covers the spellings that Go, ASP.NET, PHP and Express read as the name', async () => {
    const members = '{"\\u0061dmin":1,"Admin":1,"admin":1,"TENANT":"other","admin[]":1}'
    expect(await post(json, members)).equal('{"admin[]":1,"tenant":"mine"}')
    const names = ['Admin', 'admin[]', 'admin%5Bx%5D', '[admin]', '+admin', 'admin%00x', '%61dmin[%ff]']
    for (const name of [...names, '\ufeffadmin'])
      expect(await post(form, `${name}=1&administrator=1`), name).equal('administrator=1')
    expect(await post(form, 'tenant[]=other')).equal('tenant=mine')
  })

  it('covers those spellings in the query, unless a rule lists them', async () => {
    await plugin.configure({ remove: { querystring: ['user_id'] }, rename: { querystring: ['User_ID:b'] } })
    await plugin.send('/?user.id=1&USER_ID=2&user_id[]=3&User_ID=4&a=1;user_id=5;c=6')
    expect(received.url).equal('/?a=1%3Buser_id=5;c=6&b=4')
  })

  const part = (parameters: string, content = '1') =>
    `--xyz\r\nContent-Disposition: form-data; ${parameters}\r\n\r\n${content}\r\n`
  const [hidden, other, end] = [part('name="admin"'), part('name="a"'), '--xyz--\r\n']

  it('edits the multipart forms of browsers and libraries', async () => {
    const file = part(
      `name=file; filename="a; b=?.txt"; filename*=utf-8''a.txt\r\nContent-Type: a/b`,
      '--xy\n',
    )
    const headers = typed('multipart/form-data; charset=UTF-8; boundary="xyz"')
    expect(await post(headers, hidden + file + part('name="Admin[]"') + end)).equal(file + end)
  })

  it('accepts the boundaries that clients use', async () => {
    for (const boundary of ['----WebKitFormBoundary7MA4YWxk', '*****', '===1===', '------']) {
      const using = (text: string) => text.replaceAll('xyz', boundary)
      expect(await post(multipart.map(using), using(hidden + other + end))).equal(using(other + end))
    }
  })

  const ambiguous: Record<string, [body: string, headers?: string[]]> = {
    'no last boundary': [hidden],
    'bare line feeds': [(hidden + end).replaceAll('\r', '')],
    'a part after a bare line feed': [part('name="a"', `1\n${hidden}`) + end],
    'a line that only begins like a boundary': [other + hidden.replace('xyz', 'xyzzy') + end],
    'a part in the preamble': [hidden.slice('--xyz\r\n'.length) + other + end],
    'a part in the epilogue': [other + end + hidden + end],
    'two names': [part('name="a"; name="admin"') + end],
    'an extended name': [part(`name="a"; name*=utf-8''admin`) + end],
    'an encoded word': [part('name="=?utf-8?q?admin?="') + end],
    'single quotes': [part("name='admin'") + end],
    'a folded line': [part('\r\n name="admin"') + end],
    'two dispositions': [part('name="a"\r\nContent-Disposition: form-data; name="admin"') + end],
    'two boundaries': [other + end, typed('multipart/form-data; boundary=xyz; boundary=abc')],
  }
  for (const [title, [body, headers = multipart]] of Object.entries(ambiguous))
    it(`rejects a multipart form with ${title}`, async () => expect(await post(headers, body)).equal(400))

  it('reports the rule in the list of failures', async () => {
    await plugin.configure({ rename: { body: ['admin:a'] } })
    plugin.gateway.refusals.take()
    await post(json, '{"admin":')
    expect(plugin.gateway.refusals.take().map(detailOf)).deep.equal([
      'The body is malformed, so rename.body cannot apply',
    ])
  })
})

describe('response-transformer with a rule that hides a field', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('response-transformer')
  })
  beforeEach(() => plugin.configure({ remove: { json: ['admin'] } }))
  after(() => plugin?.stop())

  /** Resolves with the body that the client receives, or with the status of an error. */
  async function respond(body: string | Buffer, headers = json): Promise<string | number> {
    plugin.upstream.answer = (_, response) => response.writeHead(200, headers).end(body)
    const response = await plugin.send('/')
    return response.status === 200 ? response.body : response.status
  }

  it('removes it beside NaN, Latin-1 or a line break', async () => {
    for (const value of ['NaN', '"caf\xe9"', '"x\ny"'])
      expect(await respond(latin1(`{"admin":1,"a":${value}}`))).equal(String(latin1(`{"a":${value}}`)))
  })

  it('removes it from text/json', async () => {
    expect(await respond(admin, typed('text/json'))).equal('{"a":1}')
  })

  for (const [title, body] of Object.entries({
    ...malformed,
    'a PHP warning': `<b>Warning</b>: x\n${admin}`,
  }))
    it(`returns 502 for JSON with ${title}`, async () => expect(await respond(body)).equal(502))

  it('returns 502 for encodings on several lines', async () => {
    const headers = [...coded('gzip'), 'Content-Encoding', 'gzip']
    expect(await respond(gzipSync(gzipSync(admin)), headers)).equal(502)
  })

  it('forwards an error text, and a malformed object if the rules only add', async () => {
    for (const body of ['Unexpected { at 1', '<html><style>p { margin: 0 }</style></html>'])
      expect(await respond(body)).equal(body)
    await plugin.configure({ add: { json: ['a:1'] } })
    expect(await respond('{"a":')).equal('{"a":')
  })
})
