import { expect } from 'chai'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

const browser =
  'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/142.0 Safari/537.36'
const crawler = 'Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)'

describe('bot-detection for a route', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('bot-detection')
  })
  after(() => plugin?.stop())

  const statusOf = async (agent: string) => (await plugin.send('/', ['User-Agent', agent])).status

  it('rejects bots and client libraries, and accepts browsers and tools', async () => {
    await plugin.configure({})
    for (const agent of [crawler, 'Examplebot/1.0', 'my spider 2', 'Go-http-client/1.1', 'axios/1.6'])
      expect(await statusOf(agent), agent).equal(403)
    for (const agent of [browser, 'curl/8', 'CUBOT/1', 'python-urllib/3', 'aws-sdk-js/3', ''])
      expect(await statusOf(agent), agent).equal(200)
  })

  it('lets `allow` decide first', async () => {
    await plugin.configure({ allow: ['good.*bot'], deny: ['evil'] })
    expect([await statusOf('good bot/1 evil'), await statusOf('evil')]).deep.equal([200, 403])
  })

  it('responds with 503 if SQL has stored a pattern that cannot run', async () => {
    const row = await plugin.configure({})
    plugin.setup.put('plugins', { ...row, config: { deny: ['evil', '(a)\\1'] } })
    expect(await statusOf(browser)).equal(503)
  })

  it('rejects patterns that are invalid or could take exponential time', async () => {
    expect(await plugin.refusalOf({ deny: ['(['] })).contain('not a valid regex: ([')
    expect(await plugin.refusalOf({ deny: ['(a)\\1'] })).contain('is not supported')
  })
})
