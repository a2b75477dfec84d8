// How the manual is served. test/clients/page-manual.test.ts has it in a browser.

import { once } from 'node:events'
import { type ReadStream, rmSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { get, type Server } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import Koa from 'koa'
import type { PluginRoute } from '../../../src/admin/kong3/routes/plugin-routes.ts'
import { serveManual } from '../../../src/admin/server/manual.ts'
import { manualPathOf } from '../../../src/settings/config.ts'
import { settingsList } from '../../../src/settings/settings.ts'
import { MemoryStore } from '../../../src/testing/memory-store.ts'
import { type GatewayAdmin, startGatewayAdmin } from '../../support/admin/gateway-admin.ts'
import { version } from '../../support/sources.ts'

describe('manual of the Admin API', () => {
  let admin: GatewayAdmin
  before(async () => {
    admin = await startGatewayAdmin({ store: new MemoryStore(), plugins: [], tokens: ['secret'] })
  })
  after(() => admin.stop())

  const ask = (path: string, init?: RequestInit) => fetch(admin.origin + path, init)
  /** Unlike `fetch`, this sends the path and the headers as they are. */
  async function statusOf(path: string, headers = {}): Promise<number> {
    const [response] = await once(get(admin.origin, { path, headers }), 'response')
    return response.resume().statusCode
  }

  it("has the node's version, needs no token, and may load nothing from other hosts", async () => {
    const page = await ask('/manual/')
    expect(await page.text()).to.include(`Troop ${version}</title>`)
    expect(page.headers.get('content-type')).to.equal('text/html; charset=utf-8')
    expect(page.headers.get('content-security-policy')).to.match(
      /^default-src 'none'(; [a-z-]+ '(self|none)')+$/,
    )
    expect(await statusOf('/manuals')).to.equal(401)
    expect((await ask('/manual/', { method: 'POST' })).status).to.equal(401)
  })

  it('offers the alerts and the dashboard for download', async () => {
    for (const name of ['alerts.yml', 'dashboard.json']) {
      const page = await (await ask(`/manual/deploy/${name}.html`)).text()
      expect(page).to.include(`<a href="${name}" download>`)
      const file = await readFile(new URL(`../../../docs/deploy/${name}`, import.meta.url), 'utf8')
      expect(await (await ask(`/manual/deploy/${name}`)).text()).to.equal(file)
    }
  })

  it('adds a trailing slash by a relative redirect, and does not resend an unchanged file', async () => {
    expect((await ask('/manual', { redirect: 'manual' })).headers.get('location')).to.equal('manual/')
    const { headers } = await ask('/manual/site.js', { method: 'HEAD' })
    expect(await statusOf('/manual/site.js', { 'if-none-match': headers.get('etag') })).to.equal(304)
  })

  it('has the version in its ETags, since an upgrade can keep the size and the date of a file', async () => {
    const { headers } = await ask('/manual/', { method: 'HEAD' })
    expect(headers.get('etag')).to.include(`"${headers.get('server')?.split('/')[1]}-`)
  })

  it('responds with 404 to any path that is not one of its files', async () => {
    const outside = [
      '../page/page.js',
      '%2e%2e/page/page.js',
      'start/../../page/page.js',
      '..\\page\\page.js',
    ]
    const missing = [
      'start',
      '/index.html',
      'index.html/a',
      '%00',
      'a'.repeat(300),
      'internals/building.html',
    ]
    for (const path of [...outside, ...missing]) expect(await statusOf(`/manual/${path}`), path).to.equal(404)
  })

  it('yields its path to a plugin that uses the same path, which then requires authentication', async () => {
    const declared = {
      method: 'get',
      path: '/manual/:name',
      summary: 'A switch',
      handle: () => ({ body: {} }),
    }
    const pluginRoutes = [{ plugin: 'manual', declared, host: {} } as unknown as PluginRoute]
    const other = await startGatewayAdmin({
      store: new MemoryStore(),
      plugins: [],
      tokens: ['secret'],
      pluginRoutes,
    })
    const { status } = await fetch(`${other.origin}/manual/index.html`).finally(() => other.stop())
    expect(status).to.equal(401)
  })

  it('has the heading to which troop check links for each setting', async () => {
    const html = await (await ask('/manual/reference/configuration.html')).text()
    const headings = new Map(html.matchAll(/<h\d id="(.+?)">.*/g).map(([heading, id]) => [id, heading]))
    for (const [name, { type }] of settingsList)
      expect(headings.get(manualPathOf(name).split('#')[1]), name).to.include(
        type === 'ignored' ? 'without effect' : `<code>${name}</code>`,
      )
  })
})

describe('files of the manual', () => {
  let dir: string
  let file: string
  let server: Server
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-site-'))
    file = join(dir, 'index.html')
  })
  afterEach(async () => {
    server.close().closeAllConnections()
    await rm(dir, { recursive: true })
  })

  /** Returns the URL of `file`. */
  async function serve(app = new Koa()): Promise<string> {
    server = app.use(serveManual(pathToFileURL(`${dir}/`), version)).listen(0, '127.0.0.1')
    await once(server, 'listening')
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/manual/`
  }

  it('reads a file only when it is requested, and does not cache it', async () => {
    const url = await serve()
    for (const text of ['written after the start', 'changed']) {
      await writeFile(file, text)
      expect(await (await fetch(url)).text()).to.equal(text)
    }
  })

  it('closes the file of a pipelined request whose client disconnects before the response begins', async () => {
    await writeFile(file, Buffer.alloc(2 ** 20))
    const closed = Promise.withResolvers<void>()
    const app = new Koa().use(async (ctx, next) => {
      if (ctx.path === '/slow') return closed.promise
      client.destroy()
      await once(ctx.socket, 'close')
      await next()
      const stream = ctx.body as ReadStream
      stream.once('close', closed.resolve)
    })
    app.silent = true
    const client = connect(Number(new URL(await serve(app)).port), '127.0.0.1')
    client.write('GET /slow HTTP/1.1\r\nHost: a\r\n\r\nGET /manual/ HTTP/1.1\r\nHost: a\r\n\r\n')
    await closed.promise
  })

  it('fails only the request if a file cannot be opened and its client has disconnected', async () => {
    await writeFile(file, 'removed by a build')
    const outcome = Promise.withResolvers<unknown>()
    const app = new Koa().use((ctx, next) => {
      // The server sets the length after it has found the file, and before it opens it.
      Object.defineProperty(ctx, 'length', { set: () => rmSync(file) })
      ctx.socket.destroy()
      return next().then(outcome.resolve, outcome.resolve)
    })
    await once(get(await serve(app)), 'error')
    expect(await outcome.promise).to.include({ code: 'ENOENT' })
  })
})
