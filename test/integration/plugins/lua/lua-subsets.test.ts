// The two subsets of Lua that need no runtime, compared with the runtime on generated expressions.
import { json } from 'node:stream/consumers'
import { expect } from 'chai'
import fc from 'fast-check'
import type { JsonObject } from '../../../../src/base/json.ts'
import { needsLua } from '../../../../src/plugins/shipped/request-transformer/template.ts'
import { type Bench, startBench } from '../../../../src/testing/testing.ts'
import { runs } from '../../../fuzz/runs.ts'
import { exchange } from '../../../support/proxy/raw-http.ts'

const oneOf = (...texts: string[]) => fc.constantFrom(...texts)
const joined = (...parts: (fc.Arbitrary<string> | string)[]) =>
  fc
    .tuple(...parts.map((part) => (typeof part === 'string' ? fc.constant(part) : part)))
    .map((all) => all.join(''))
const some = (part: fc.Arbitrary<string>, maxLength: number) =>
  fc.array(part, { maxLength }).map((all) => all.join(''))

const literal = joined(
  '"',
  some(
    oneOf('a', 'B', '/', '1', 'ä', '\\x41', '\\195\\164', '\\065', '\\\\', '\\"', "'", '\\z  ', '\\u{e4}'),
    3,
  ),
  '"',
)
const patternItem = joined(
  oneOf(
    'a',
    'b',
    '/',
    'ö',
    '.',
    '%a',
    '%d',
    '%w',
    '%W',
    '%p',
    '%.',
    '%-',
    '[]/]',
    '[^]a]',
    '[a-c]',
    '[%d-]',
    '[^/]',
    ']',
    '$',
    '^',
  ),
  oneOf('', '', '', '+', '*', '-', '?'),
)
const patternPart = fc.oneof(patternItem, patternItem, joined('(', some(patternItem, 2), ')'))
const pattern = joined('"', oneOf('', '', '^'), some(patternPart, 3), oneOf('', '', '$'), '"')
const position = oneOf('0', '1', '2', '3', '-1', '-3', '20', '-20')
const read = oneOf(
  'headers.p',
  'headers["x-user"]',
  'headers["X-User"]',
  'query_params.n',
  'query_params.e',
  'uri_captures.rest',
  'uri_captures[1]',
)

const { any: expression } = fc.letrec<{ text: string; call: string; any: string }>((tie) => {
  const [text, call, any] = [tie('text'), tie('call'), tie('any')]
  const subject = joined('(', text, ')')
  return {
    text: fc.oneof(
      { maxDepth: 2 },
      read,
      literal,
      joined(text, ' .. ', fc.oneof(text, position)),
      joined(subject, oneOf(':lower()', ':upper()')),
      joined(subject, ':sub(', position, fc.oneof(fc.constant(''), joined(', ', position)), ')'),
      joined('tostring(', any, ')'),
    ),
    call: fc.oneof(
      joined(
        subject,
        oneOf(':match(', ':find('),
        pattern,
        fc.oneof(fc.constant(''), joined(', ', position)),
        ')',
      ),
      joined(subject, ':find(', literal, ', ', position, ', true)'),
      joined(
        subject,
        ':gsub(',
        pattern,
        ', ',
        oneOf('""', '"<%0>"', '"%1%%"', '"ä"'),
        oneOf('', ', 1', ', 2'),
        ')',
      ),
    ),
    any: fc.oneof(
      { maxDepth: 2 },
      fc.oneof(read, oneOf('headers.none', 'query_params.flag', 'nil', 'false', '1.5')),
      call,
      call,
      text,
      joined('#', subject),
      joined(subject, ':sub(', call, ')'),
      joined(text, oneOf(' == ', ' ~= ', ' < ', ' >= '), text),
      joined(oneOf('', 'not '), any, oneOf(' and ', ' or '), any),
    ),
  }
})

const headerName = oneOf(
  'X-User',
  'x_user',
  'x-two',
  'P',
  'none',
  'x_result_id',
  'X-Result-Id',
  'set-cookie',
  'host',
  'x\\45user',
  'content-length',
)
const field = fc.oneof(
  literal,
  oneOf('nil', 'true', '-1.5', 'ngx.var.remote_addr', 'kong.client.get_forwarded_ip()'),
  oneOf('kong.request.get_method()', 'kong.request.get_path()', 'kong.response.get_status()'),
  joined(oneOf('kong.request', 'kong.response'), '.get_header("', headerName, '")'),
)

describe('the Lua subsets that run without the runtime', () => {
  let bench: Bench
  before(async () => {
    bench = await startBench({ routes: true, print: () => {} })
    await bench.admin('PATCH', '/routes/bench', { paths: ['~/r/(?<rest>.*)'] })
  })
  after(() => bench.stop())

  const lines = [
    'X-User: Joe.Doe-1',
    'X-Two: a',
    'X-Two: b',
    `P: a/b]${Buffer.from('öß').toString('latin1')}/12`,
    'Authorization: Bearer secret',
  ]
  const send = (path = '/r/ab/c') =>
    exchange(
      Number(new URL(bench.proxyUrl).port),
      `GET ${path}?n=Gr%C3%B6%C3%9Fe&e=&flag HTTP/1.1\r\nHost: test\r\nConnection: close\r\n${lines.join('\r\n')}\r\n\r\n`,
    )

  it('give a template the value that the runtime gives @slow', async () => {
    bench.upstream.answer = (request, response) => void response.end(request.url)
    /** Returns undefined if the template fails. */
    async function render(template: string): Promise<string | undefined> {
      await bench.configure('request-transformer', { add: { querystring: [`made:${template}`] } })
      return /made=[^&\r]*/.exec(await send())?.[0]
    }
    let compared = 0
    await fc.assert(
      fc.asyncProperty(expression, async (lua) => {
        expect(needsLua(`$(${lua})`)).equal(false)
        const expected = await render(`$((function() return (${lua}) end)())`)
        if (expected === undefined) return
        compared++
        expect(await render(`$(${lua})`)).equal(expected)
      }),
      runs(200),
    )
    expect(compared).above(150)
  })

  async function logged(fields: Record<string, string>, path?: string): Promise<JsonObject> {
    const { promise, resolve } = Promise.withResolvers<JsonObject>()
    bench.upstream.answer = async (request, response) => {
      if (request.url === '/log') resolve((await json(request)) as JsonObject)
      response
        .writeHead(404, { 'X-Result-Id': 'r1', 'Set-Cookie': ['a=1', 'b=2'], 'Content-Length': 0 })
        .end()
    }
    const queue = { max_coalescing_delay: 0, max_retry_time: 0 }
    await bench.configure('http-log', {
      http_endpoint: `${bench.upstream.url}/log`,
      queue,
      custom_fields_by_lua: fields,
    })
    await send(path)
    return promise
  }

  it('give a custom field the value that the runtime gives', async () => {
    const all = [...new Set(fc.sample(field, runs(400)))]
    const fields = Object.fromEntries(
      all.flatMap((lua, i) => [
        [`subset.${i}`, `return ${lua}`],
        [`runtime.${i}`, `return (${lua})`],
      ]),
    )
    for (const path of ['/r/a/../b%41//c', '/r/%C3%A4%2f']) {
      const { subset, runtime } = await logged(fields, path)
      const byLua = (values: unknown) =>
        Object.entries(values as object).map(([i, value]) => [all[Number(i)], value])
      expect(byLua(subset))
        .deep.equal(byLua(runtime))
        .and.deep.include(['kong.request.get_header("x_user")', 'Joe.Doe-1'])
    }
  })

  it('keep Authorization out of a custom field that only mentions it', async () => {
    expect(await logged({ mine: 'return kong.request.get_header("authorization")' })).include({
      mine: 'REDACTED',
    })
  })
})
