// An OAuth token with fewer scopes than its refresh token, beside a 0.10.0 node, which lacks that column.
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { ask } from '../../support/proxy/raw-http.ts'

describe('a narrowed OAuth token beside a 0.10.0 node', () => {
  it('has its own scope on both nodes, and the old node can edit and refresh it', async function () {
    await using resources = new AsyncDisposableStack()
    const { dir } = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const old = await group.start({}, { checkout: dir })
    const client = { client_id: 'app', client_secret: 'secret' }
    const oauth2 = { name: 'oauth2', config: { enable_password_grant: true, scopes: ['read', 'write'] } }
    const config = JSON.stringify({
      _format_version: '3.0',
      services: [{ url: group.upstream.url, routes: [{ paths: ['/'] }], plugins: [oauth2] }],
      consumers: [{ username: 'bob', oauth2_credentials: [{ name: 'app', ...client }] }],
    })
    expect((await old.askGateway('POST', '/config', { config })).status).equal(201)
    const [{ config: stored }] = (await old.askGateway('GET', '/plugins')).body.data

    const issue = async (node: NodeProcess, parameters: Record<string, string>) => {
      const body = new URLSearchParams({ ...client, ...parameters }).toString()
      const headers = ['Host', 'test', 'Content-Type', 'application/x-www-form-urlencoded']
      return JSON.parse(
        (
          await ask(node.tlsPort, '/oauth2/token', {
            method: 'POST',
            tls: { rejectUnauthorized: false },
            headers,
            body,
          })
        ).body,
      )
    }
    const user = { provision_key: stored.provision_key, authenticated_userid: 'ann' }
    let token = await issue(old, { grant_type: 'password', scope: 'read write', ...user })
    const current = await group.start()
    const refresh = async (node: NodeProcess, parameters = {}) => {
      token = await issue(node, {
        grant_type: 'refresh_token',
        refresh_token: token.refresh_token,
        ...parameters,
      })
      const headers = { authorization: `Bearer ${token.access_token}` }
      const responses = await Promise.all([old, current].map((one) => one.call('/', { headers })))
      return responses.map(({ body }) => body.headers['x-authenticated-scope'])
    }

    expect(await refresh(current, { scope: 'read' })).deep.equal(['read', 'read'])
    const edited = await old.askGateway('PATCH', `/oauth2_tokens/${token.access_token}`, { expires_in: 600 })
    expect(edited.status, edited.text).equal(200)
    expect(await refresh(current)).deep.equal(['read write', 'read write'])
    await refresh(current, { scope: 'read' })
    expect(await refresh(old)).deep.equal(['read', 'read'])
  })
})
