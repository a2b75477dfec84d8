// A real node compresses the files of nginx for curl and Chromium.
import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { expect } from 'chai'
import { testDatabase } from '../support/datastore/postgres.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { Browser } from '../support/programs/browser.ts'
import { curl } from '../support/programs/curl.ts'
import { Nginx } from '../support/programs/nginx.ts'
import { requireProgram } from '../support/programs/program.ts'
import { usageOf } from '../support/usage.ts'
import { nextEvent } from '../support/wait.ts'

const codings = ['zstd', 'br', 'gzip']
const files = { small: randomBytes(1000).toString('hex'), large: randomBytes(300_000).toString('hex') }

const env = {
  TROOP_KONG_ENV: 'true',
  // By default, the node would store 1 GiB for the clients that do not read.
  TROOP_PROXY_BODY_DISK_BUDGET: String(2 ** 28),
  KONG_DATABASE: 'postgres',
  KONG_NGINX_PROXY_GZIP: 'on',
  KONG_NGINX_PROXY_GZIP_TYPES: 'text/css text/plain',
  KONG_NGINX_PROXY_GZIP_PROXIED: 'no-store no_etag auth',
}

const ownPlugin = `
  import { definePlugin } from 'troop'
  export const plugin = definePlugin({
    name: 'compression',
    phases: { headers: (response) => response.headers.set('X-Own', 'yes') },
  })`

describe('compression with real clients @slow', () => {
  const releases = new AsyncDisposableStack()
  let node: NodeProcess
  let service: Nginx

  before(async function () {
    requireProgram(this, 'curl')
    service = await Nginx.start(
      requireProgram(this, 'nginx'),
      ({ port, files }) => `server { listen 127.0.0.1:${port} sndbuf=64k; root ${files}; }`,
    )
    releases.defer(() => service.stop())
    for (const [name, text] of Object.entries(files)) await writeFile(join(service.place.files, name), text)
    const database = releases.adopt(await testDatabase(), (database) => database.drop())
    node = releases.adopt(await NodeProcess.prepare(database, {}, { env }), (node) => node.remove())
    await node.launch()
    await node.askGateway('PUT', '/services/files', { url: service.url })
    for (const name of [...codings, 'node'])
      await node.askGateway('PUT', `/services/files/routes/${name}`, { paths: [`/${name}`] })
    for (const name of codings)
      await node.askGateway('POST', `/routes/${name}/plugins`, {
        name: 'compression',
        config: { encodings: [name] },
      })
  })
  after(() => releases.disposeAsync())

  const origins = () => Object.entries({ '1.1': node.proxy, 2: `https://127.0.0.1:${node.tlsPort}` })
  const cases = codings.flatMap((coding) =>
    Object.entries(files).map(([name, text]) => ({ coding, text, path: `/${coding}/${name}` })),
  )

  it('gives curl the same bytes in each format, over HTTP/1.1 and 2', async () => {
    for (const [version, origin] of origins()) {
      for (const { coding, text, path } of cases) {
        const [head, body] = (await curl('-ik', '--compressed', `${origin}${path}`)).split('\r\n\r\n')
        expect(head?.toLowerCase()).include(`http/${version} 200`).include(`content-encoding: ${coding}`)
        expect(body === text, path).equal(true)
      }
    }
  })

  it('gives Chromium the same bytes in each format, over HTTP/1.1 and 2', async function () {
    await using own = new AsyncDisposableStack()
    const browser = own.adopt(await Browser.start(requireProgram(this, 'chromium')), (browser) =>
      browser.stop(),
    )
    for (const [, origin] of origins()) {
      await browser.open(`${origin}/node/small`)
      for (const { coding, text, path } of cases) {
        const [used, body] = await browser.run(async (path) => {
          const response = await fetch(path)
          return [response.headers.get('content-encoding'), await response.text()]
        }, path)
        expect([used, body === text], path).deep.equal([coding, true])
      }
    }
  })

  it('supports conditional requests to nginx with the ETag of a compressed body', async () => {
    const etag = (await node.call('/gzip/small')).headers.get('etag') as string
    expect(etag).match(/~gzip"$/)
    expect((await node.call('/gzip/small', { headers: { 'If-None-Match': etag } })).status).equal(304)
    expect((await node.call('/gzip/small', { headers: { 'If-Match': etag } })).status).equal(200)
  })

  it("compresses according to Kong's environment variables on a route without the plugin", async () => {
    const isGzip = async (...options: string[]) =>
      /content-encoding: gzip/i.test(await curl('-i', '--compressed', ...options, `${node.proxy}/node/small`))
    expect(await isGzip()).equal(true)
    expect(await isGzip('--http1.0')).equal(false)
    expect(await isGzip('-H', 'Via: 1.1 cdn')).equal(false)
    expect(await isGzip('-H', 'Via: 1.1 cdn', '-H', 'Authorization: a')).equal(true)
  })

  it('appears in the output of explain', async () => {
    const { text } = await node.askGateway('POST', '/explain', { url: `${node.proxy}/br/small` })
    expect(text).include('offers br for responses')
  })

  it('keeps the memory bounded with 200 clients that do not read', async () => {
    const bytes = 16 * 2 ** 20
    await writeFile(join(service.place.files, 'huge'), randomBytes(bytes))
    const request = { ':path': '/zstd/huge', 'accept-encoding': 'zstd' }
    const before = await usageOf(node.pid)
    // Over HTTP/2 a client stalls after 64 KiB, while the buffers of a socket would take megabytes.
    const sessions = Array.from({ length: 4 }, () =>
      connect(`https://127.0.0.1:${node.tlsPort}`, { rejectUnauthorized: false }),
    )
    try {
      const streams = sessions.flatMap((session) =>
        Array.from({ length: 50 }, () => session.request(request).on('error', () => {})),
      )
      await Promise.all(streams.map((stream) => nextEvent(stream, 'response')))
      // While one client takes its whole body, the node has the time to read all others, too.
      for (const stream of streams.slice(0, 1)) await nextEvent(stream.resume(), 'end')
      const grown = (await usageOf(node.pid)).residentBytes - before.residentBytes
      expect(grown).below((200 * bytes) / 10)
    } finally {
      for (const session of sessions) session.destroy()
    }
  })

  it('is replaced by a custom plugin with the same name', async () => {
    const path = join(node.dir, 'compression.mjs')
    await writeFile(path, ownPlugin)
    await node.configure({ custom_plugins: [path] })
    node.signal('SIGKILL')
    await node.revive()
    const { headers } = await node.call('/br/small', { headers: { 'Accept-Encoding': 'br' } })
    expect([headers.get('x-own'), headers.get('content-encoding')]).deep.equal(['yes', null])
  })
})
