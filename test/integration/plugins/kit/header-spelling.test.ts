// The authentication plugins and zipkin have this case in their own files.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

describe('the header name x_team in a configuration', () => {
  let plugin: RoutePlugin
  afterEach(() => plugin.stop())

  async function start(name: string, config: JsonObject): Promise<void> {
    plugin = await RoutePlugin.start(name, { pluginClock: new ManualClock() })
    await plugin.configure(config)
  }
  const send = (team: string, ...headers: string[]) => plugin.send('/', ['X-Team', team, ...headers])

  for (const [name, config] of [
    ['rate-limiting', { limit_by: 'header', year: 1 }],
    ['rate-limiting-advanced', { identifier: 'header', limit: [1], window_size: [3600] }],
  ] as const)
    it(`lets ${name} count by X-Team, unless the request has x_team`, async () => {
      await start(name, { ...config, header_name: 'x_team' })
      const responses = [await send('a'), await send('b'), await send('a'), await send('c', 'x_team', 'b')]
      expect(responses.map(({ status }) => status)).deep.equal([200, 200, 429, 429])
    })

  it('lets X-Team trigger request-termination', async () => {
    await start('request-termination', { trigger: 'x_team', status_code: 418 })
    expect([(await send('a')).status, (await plugin.send('/')).status]).deep.equal([418, 200])
  })

  it('lets correlation-id keep the ID in X-Team', async () => {
    await start('correlation-id', { header_name: 'x_team', echo_downstream: true })
    const { headers, body } = await send('a')
    expect([headers.x_team, JSON.parse(body).headers.x_team]).deep.equal(['a', 'a'])
  })

  it('lets proxy-cache separate cached responses by both spellings', async () => {
    await start('proxy-cache', { strategy: 'memory', vary_headers: ['x_team'] })
    const responses = [await send('a'), await send('b'), await send('a', 'x_team', 'b'), await send('a')]
    expect(new Set(responses.map(({ headers }) => headers['x-cache-key'])).size).equal(3)
  })

  it('lets X-Team choose the canary', async () => {
    await start('canary', { canary_by_header_name: 'x_team', percentage: 0, upstream_uri: '/new' })
    expect(JSON.parse((await send('always')).body).url).match(/^\/new/)
  })

  it('lets canary hash X-Team as it hashes x_team @slow', async () => {
    await start('canary', { hash: 'header', hash_header: 'x_team', percentage: 50, upstream_uri: '/new' })
    const pathsBy = (name: string) =>
      Promise.all(
        Array.from(
          { length: 30 },
          async (_, i) => JSON.parse((await plugin.send('/', [name, `team ${i}`])).body).url,
        ),
      )
    const paths = await pathsBy('X-Team')
    expect(new Set(paths).size).equal(2)
    expect(paths).deep.equal(await pathsBy('x_team'))
  })

  it('lets response-ratelimiting read and remove the usage in X-Team', async () => {
    await start('response-ratelimiting', { header_name: 'x_team', limits: { sms: { year: 5 } } })
    plugin.upstream.answer = (_, response) => void response.writeHead(200, { 'X-Team': 'sms=2' }).end()
    const { headers } = await plugin.send('/')
    expect(headers).include({ 'x-ratelimit-remaining-sms-year': '3' }).and.not.have.property('x-team')
  })
})
