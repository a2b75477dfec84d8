// Unusual client input that Kong 3.9.3 accepts.
import { createHmac } from 'node:crypto'
import { expect } from 'chai'
import { type Bench, startBench } from '../../../../src/testing/testing.ts'
import { exchange } from '../../../support/proxy/raw-http.ts'

describe('unusual client input', () => {
  let bench: Bench
  before(async () => {
    bench = await startBench({ routes: true })
    await bench.admin('PUT', '/consumers/bob', {})
    await bench.admin('POST', '/consumers/bob/basic-auth', { username: 'bob', password: 'sesame' })
    await bench.admin('POST', '/consumers/bob/hmac-auth', { username: 'bob', secret: 'sesame' })
    await bench.admin('POST', '/consumers/bob/jwt', { key: 'bob', secret: 'sesame' })
  })
  after(() => bench.stop())
  afterEach(async () => {
    for (const { id } of (await bench.admin('GET', '/plugins')).body.data)
      await bench.admin('DELETE', `/plugins/${id}`)
  })

  const send = (target: string, ...lines: string[]) =>
    exchange(
      Number(new URL(bench.proxyUrl).port),
      [`GET ${target} HTTP/1.1`, 'Host: test', 'Connection: close', ...lines, '', ''].join('\r\n'),
    )
  const statusOf = async (target: string, ...lines: string[]) =>
    Number((await send(target, ...lines)).slice(9, 12))
  const sign = (text: string) => createHmac('sha256', 'sesame').update(text).digest()

  function tokenOf(claims: string): string {
    const signed = ['{"alg":"HS256"}', claims]
      .map((part) => Buffer.from(part, 'latin1').toString('base64url'))
      .join('.')
    return `${signed}.${sign(signed).toString('base64url')}`
  }

  it('passes basic-auth if a token accompanies the credentials, but not if a second user does', async () => {
    await bench.configure('basic-auth', {})
    const basic = `Basic ${btoa('bob:sesame')}`
    for (const value of [`Authorization: ${basic}`, `${basic}, Bearer a.b.c`, `Bearer a.b.c, ${basic}`])
      expect(await statusOf('/', `Authorization: ${value}`), value).equal(200)
    expect(await statusOf('/', `Authorization: Basic ${btoa('root:x')}, ${basic}`)).equal(401)
  })

  it('passes jwt if other text precedes the token, but not if another token does', async () => {
    await bench.configure('jwt', { cookie_names: ['token', '__Host-token'] })
    const token = tokenOf('{"iss":"bob"}')
    const passing = [
      `Authorization: Basic dTpw, Bearer ${token}`,
      `Authorization: Bearer\t${token}`,
      `Authorization: Bearer ${tokenOf('{"iss":"bob","name":"Zo\xeb"}')}`,
      `Cookie: TOKEN = ${token}`,
    ]
    for (const line of passing) expect(await statusOf('/', line), line).equal(200)
    const refused = [
      `Authorization: Bearer a.b.c, Bearer ${token}`,
      `Authorization: Bearer ${token}=`,
      `Cookie: __host-token=${token}`,
    ]
    for (const line of refused) expect(await statusOf('/', line), line).equal(401)
  })

  it('passes hmac-auth with the whole URL in its request line', async () => {
    await bench.configure('hmac-auth', {})
    const date = new Date().toUTCString()
    const signature = sign(`date: ${date}\nGET /a?b HTTP/1.1`).toString('base64')
    const lines = [
      `Date: ${date}`,
      `Authorization: hmac username="bob", algorithm="hmac-sha256", headers="date request-line", signature="${signature}"`,
    ]
    expect([
      await statusOf('http://test/a?b', ...lines),
      await statusOf('http://test/c?b', ...lines),
    ]).deep.equal([200, 401])
  })

  it('counts against the limit of its path in any spelling', async () => {
    await bench.configure('rate-limiting', { policy: 'local', year: 2, limit_by: 'path', path: '/a' })
    expect([await statusOf('/a'), await statusOf('/%61'), await statusOf('/b/../a')]).deep.equal([
      200, 200, 429,
    ])
  })

  const appending = {
    transformers: [
      ['request-transformer', { append: { headers: ['Authorization:service', 'X-Many:b'] } }],
      ['response-transformer', { append: { headers: ['Location:/b', 'X-Many:b'] } }],
    ],
    Lua: [
      [
        'pre-function',
        {
          access: [
            'kong.service.request.add_header("Authorization", "service") kong.service.request.add_header("X-Many", "b")',
          ],
          header_filter: [
            'kong.response.add_header("Location", "/b") kong.response.add_header("X-Many", "b")',
          ],
        },
      ],
    ],
  } as const
  for (const [what, plugins] of Object.entries(appending))
    it(`is overridden in a single-valued header that ${what} can append to`, async () => {
      for (const [name, config] of plugins) await bench.configure(name, config)
      let arrived = {}
      bench.upstream.answer = (request, response) => {
        arrived = request.headersDistinct
        response.writeHead(200, { Location: '/a', 'X-Many': 'a' }).end()
      }
      const response = await send('/', 'Authorization: client', 'X-Many: a')
      expect(arrived).deep.include({ authorization: ['service'], 'x-many': ['a', 'b'] })
      expect(response.match(/(?<=location: |x-many: ).*/gi)).members(['/b', 'a', 'b'])
    })
})
