// How Kong 0.8's Admin API treats methods and media types.

import { expect } from 'chai'
import { startAdminOnPostgres, type TestAdmin } from '../../support/admin/admin.ts'

describe("requests to Kong 0.8's Admin API", () => {
  let admin: TestAdmin
  before(async () => {
    admin = await startAdminOnPostgres()
  })
  after(() => admin.stop())

  it('responds with 404 to an unknown path and 405 to a wrong method, before it reads entities', async () => {
    for (const method of ['POST', 'DELETE', 'PUT', 'PATCH']) {
      const reply = await admin.form(method, '/', { a: '1' })
      expect(reply.status).to.equal(405)
      expect(reply.body).to.deep.equal({ message: 'Method not allowed' })
      expect(reply.headers.get('allow')).to.equal('HEAD, GET')
    }
    const others = [
      'POST /apis/unknown',
      'GET /cache',
      'PUT /apis/unknown',
      'PATCH /plugins/enabled',
      'POST /status',
    ]
    for (const other of others) {
      const [method, path] = other.split(' ') as [string, string]
      const reply = method === 'GET' ? await admin.get(path) : await admin.form(method, path, { a: '1' })
      expect(reply.status, other).to.equal(405)
    }
    for (const path of ['/unknown', '/APIS', '/apis/a/b/c/d', '/nginx_status']) {
      const reply = await admin.get(path)
      expect(reply.status, path).to.equal(404)
      expect(reply.text).to.equal('{"message":"Not found"}\n')
    }
  })

  it('responds to OPTIONS on any path with the available methods', async () => {
    for (const path of ['/', '/apis/x', '/unknown']) {
      const reply = await admin.fetch('OPTIONS', path)
      expect(reply.status).to.equal(204)
      expect(reply.headers.get('access-control-allow-methods')).to.equal('GET,HEAD,PUT,PATCH,POST,DELETE')
      expect(reply.headers.get('access-control-allow-headers')).to.include('Content-Type')
      expect(reply.headers.has('access-control-allow-origin')).to.equal(false)
    }
  })

  it('rejects a body without Content-Type before it checks anything else', async () => {
    for (const path of ['/apis', '/unknown', '/']) {
      for (const headers of [{}, { 'content-type': ' ' }] as Record<string, string>[]) {
        const reply = await admin.fetch('POST', path, { body: new Uint8Array(1), headers })
        expect(reply.status).to.equal(415)
        expect(reply.body.message).to.include('Content-Type')
      }
    }
  })
})
