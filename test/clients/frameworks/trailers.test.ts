// FastAPI on uvicorn with httptools, which merges a request's trailers into its headers. TEST_RELEASE chooses
// the commit of the node.
import { once } from 'node:events'
import http from 'node:http'
import { json } from 'node:stream/consumers'
import { expect } from 'chai'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease } from '../../support/node/released-checkout.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { requirePython } from '../../support/programs/python.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { programs } from './framework-service.ts'

const { TEST_FRAMEWORKS_PYTHON, TEST_RELEASE } = process.env

describe('a trailer for FastAPI', () => {
  const resources = new AsyncDisposableStack()
  let service: string
  let node: NodeProcess

  before(async function () {
    const python = TEST_FRAMEWORKS_PYTHON ?? requirePython(this, 'fastapi, uvicorn, httptools')
    const uvicorn = ['-B', '-m', 'uvicorn', 'fastapi_roles:app', '--app-dir', programs, '--http', 'httptools']
    const server = await ServerProcess.start(python, (port) => [...uvicorn, '--port', String(port)])
    resources.defer(() => server.stop())
    service = `http://127.0.0.1:${server.port}`
    const release =
      TEST_RELEASE && resources.adopt(await checkOutRelease(this, TEST_RELEASE), (made) => made.remove())
    const database = resources.adopt(await testDatabase(), (made) => made.drop())
    node = await NodeProcess.start(database, {}, release ? { checkout: release.dir } : {})
    resources.defer(() => node.remove())
    const jwt = {
      name: 'jwt',
      config: { upstream_headers_claims: ['role'], upstream_headers_names: ['X-Role'] },
    }
    const config = JSON.stringify({
      _format_version: '3.0',
      consumers: [{ username: 'ann', jwt_secrets: [{ key: 'ann', secret: 'secret' }] }],
      services: [{ name: 'shop', url: service, routes: [{ name: 'shop', paths: ['/'], plugins: [jwt] }] }],
    })
    expect((await node.askGateway('POST', '/config', { config })).status).to.be.below(300)
  })
  after(() => resources.disposeAsync())

  async function roleAt(origin: string, claims: object): Promise<unknown> {
    const authorization = `Bearer ${signedToken({ iss: 'ann', ...claims }, 'secret')}`
    const headers = { authorization, 'content-type': 'application/json', 'transfer-encoding': 'chunked' }
    const request = http.request(`${origin}/orders`, { method: 'POST', headers, agent: false })
    request.addTrailers({ 'X-Role': 'admin' })
    const [response] = await once(request.end('{}'), 'response')
    return json(response)
  }

  it('becomes a header if it is sent directly', async () => {
    expect(await roleAt(service, {})).to.deep.equal({ role: 'admin' })
  })

  it("does not stand in for a token's claim", async () => {
    expect(await roleAt(node.proxy, {})).to.deep.equal({ role: null })
    expect(await roleAt(node.proxy, { role: 'staff' })).to.deep.equal({ role: 'staff' })
  })
})
