// The Admin API over HTTPS, for clients that prefer HTTP/2 and get HTTP/1.1, and behind nginx.
import { expect } from 'chai'
import { AdminServer } from '../../src/admin/listeners/admin-server.ts'
import { MemoryStore } from '../../src/testing/memory-store.ts'
import { adminSetup, endlessLog, startAdmin, type TestAdmin } from '../support/admin/test-admin.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { Browser } from '../support/programs/browser.ts'
import { curl } from '../support/programs/curl.ts'
import { Nginx } from '../support/programs/nginx.ts'
import { requireProgram } from '../support/programs/program.ts'

// biome-ignore lint/suspicious/noExplicitAny: what a page has; functions that are given to `browser.run` may use it
declare const document: any

describe('Admin API over HTTPS', () => {
  let plain: TestAdmin
  let server: AdminServer
  let url: string

  before(async () => {
    plain = await startAdmin(new MemoryStore(), { log: endlessLog })
    for (const username of ['a', 'b']) await plain.json('POST', '/consumers', { username })
    server = new AdminServer(adminSetup(plain.options), { certificate, key: certificateKey })
    const { port } = await server.start({ host: '127.0.0.1', port: 0, ssl: true })
    url = `https://127.0.0.1:${port}`
  })
  after(async () => {
    await server.stop()
    await plain.stop()
  })

  it('responds to curl', async function () {
    requireProgram(this, 'curl')
    expect(JSON.parse(await curl('--insecure', `${url}/consumers`)).data).length(2)
  })

  it('responds to a browser', async function () {
    const browser = await Browser.start(requireProgram(this, 'chromium'))
    try {
      await browser.open(`${url}/consumers`)
      expect(JSON.parse(await browser.run(() => document.body.innerText)).data).length(2)
    } finally {
      await browser.stop()
    }
  })

  it('links to the next page through an nginx that terminates TLS and adds a path prefix', async function () {
    requireProgram(this, 'curl')
    const nginx = await Nginx.start(
      requireProgram(this, 'nginx'),
      ({ port }) => `server {
        listen 127.0.0.1:${port};
        location /admin/ {
          proxy_pass ${plain.origin}/;
          proxy_set_header Host $http_host;
          proxy_set_header X-Forwarded-Proto $scheme;
          proxy_set_header X-Forwarded-Prefix /admin;
        }
      }`,
    )
    try {
      const first = JSON.parse(await curl(`${nginx.url}/admin/cluster/events?size=1`))
      expect(first.next).match(new RegExp(`^${nginx.url}/admin/cluster/events\\?`))
      expect(JSON.parse(await curl(first.next))).include({ head: 9 })
    } finally {
      await nginx.stop()
    }
  })
})

describe('Admin API for services and routes, over HTTPS', () => {
  let group: NodeGroup
  let node: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    node = await group.start({ admin_ssl_listen: '127.0.0.1:0' })
  })
  after(() => group?.remove())

  it('accepts form posts from curl, and the new route serves HTTP/2 immediately', async function () {
    requireProgram(this, 'curl')
    const admin = `https://127.0.0.1:${node.gatewayAdminTlsPort}`
    const post = async (path: string, ...fields: string[]) => {
      const words = fields.flatMap((field) => ['--data-urlencode', field])
      return JSON.parse(await curl('--insecure', '--fail-with-body', `${admin}${path}`, ...words))
    }
    const service = await post('/services', 'name=büro', `url=${group.upstream.url}/base`)
    expect(service).include({ name: 'büro', protocol: 'http', path: '/base' })
    const fields = [
      'name=goods',
      'paths[]=/goods',
      'paths[]=~/ware/\\d+$',
      'headers.x-door[1]=a+b',
      'strip_path=false',
    ]
    const route = await post(`/services/${encodeURIComponent('büro')}/routes`, ...fields)
    expect(route).deep.include({
      paths: ['/goods', '~/ware/\\d+$'],
      headers: { 'x-door': ['a+b'] },
      strip_path: false,
    })
    await post(
      '/routes/goods/plugins',
      'name=cors',
      'config.origins=https://a.example.com',
      'config.max_age=60',
    )

    const url = `https://127.0.0.1:${node.tlsPort}/ware/7?a=%2F`
    const headers = ['--header', 'X-Door: a+b', '--header', 'Origin: https://a.example.com']
    const reply = await curl('--insecure', '--http2', '--include', ...headers, url)
    expect(reply)
      .match(/^HTTP\/2 200 /)
      .match(/^access-control-allow-origin: https:\/\/a\.example\.com\r$/m)
    expect(JSON.parse(reply.split('\r\n\r\n')[1] as string)).include({ url: '/base/ware/7?a=%2F' })
  })
})
