// Anonymous requests of real clients share cached responses, whatever a load balancer adds to them.
import { writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { RoutePlugin } from '../support/plugins/route-plugin.ts'
import { Browser } from '../support/programs/browser.ts'
import { curl } from '../support/programs/curl.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'

const address = '203.0.113.%[rand(250)]'

/** The headers that each balancer adds, in HAProxy's log format. */
const balancers = {
  HAProxy: { 'X-Unique-ID': '%[uuid]', 'X-Request-ID': '%[uuid]', 'X-Request-Start': 't=%Ts%ms' },
  // https://docs.aws.amazon.com/elasticloadbalancing/latest/application/x-forwarded-headers.html
  "AWS's ALB and CloudFront": {
    'X-Amzn-Trace-Id': 'Root=1-%[uuid]',
    'X-Amz-Cf-Id': '%[uuid]',
    'X-Forwarded-Port': '443',
    Via: '%[uuid].cloudfront.net',
  },
  // https://developers.cloudflare.com/fundamentals/reference/http-headers/
  Cloudflare: {
    'CF-Ray': '%[uuid]',
    'CF-Connecting-IP': address,
    'True-Client-IP': address,
    'CF-IPCountry': 'C%[rand(99)]',
    'CF-Visitor': 'https',
    'CDN-Loop': 'cloudflare',
  },
}

describe('proxy-cache behind a load balancer', () => {
  let browser: Browser
  let program: string
  let dir: string
  let plugin: RoutePlugin
  let haproxy: ServerProcess

  before(async function () {
    program = requireProgram(this, 'haproxy')
    requireProgram(this, 'curl')
    browser = await Browser.start(requireProgram(this, 'chromium'))
    dir = await mkdtemp(join(tmpdir(), 'troop-haproxy-'))
  })
  after(async () => {
    await browser?.stop()
    if (dir) await rm(dir, { recursive: true })
  })
  afterEach(async () => {
    await haproxy.stop()
    await plugin.stop()
  })

  async function start(added: Record<string, string>): Promise<string> {
    plugin = await RoutePlugin.start('proxy-cache', { trustedIps: ['127.0.0.1'], responseCache: undefined })
    await plugin.configure({ strategy: 'memory' })
    const headers = { Host: 'test', 'X-Forwarded-For': address, 'X-Forwarded-Proto': 'https', ...added }
    const config = join(dir, 'haproxy.cfg')
    haproxy = await ServerProcess.start(program, (port) => {
      const lines = [
        'global\n maxconn 1000',
        'listen troop\n mode http\n timeout connect 5s\n timeout client 10s\n timeout server 10s',
        ` bind 127.0.0.1:${port}\n server troop 127.0.0.1:${plugin.gateway.port}`,
        ...Object.entries(headers).map(([name, value]) => ` http-request set-header ${name} ${value}`),
      ]
      writeFileSync(config, `${lines.join('\n')}\n`)
      return ['-db', '-f', config]
    })
    return `http://127.0.0.1:${haproxy.port}`
  }

  for (const [name, added] of Object.entries(balancers))
    it(`asks the service once for each URL and kind of client, with the headers of ${name}`, async () => {
      const url = await start(added)
      const asked: unknown[] = []
      plugin.upstream.answer = (request, response) => {
        if (request.url !== '/favicon.ico') asked.push(request.url)
        response.writeHead(200, { 'Content-Type': 'text/plain' }).end('text')
      }
      for (const page of ['one', 'two', 'one']) {
        await browser.open(`${url}/${page}`)
        await browser.run(async () => {
          for (const cache of ['default', 'no-cache', 'reload', 'no-store'] as const)
            await (await fetch('/data', { cache })).text()
        })
      }
      for (const agent of ['curl/7', 'curl/8']) await curl('--user-agent', agent, `${url}/data`)
      expect(asked).deep.equal(['/one', '/data', '/two', '/data'])
    })
})
