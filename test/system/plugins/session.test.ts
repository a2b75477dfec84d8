// Sessions on three real nodes: a login or logout at one node takes effect on the others immediately.
import { expect } from 'chai'
import pg from 'pg'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'
import { eventually } from '../../support/wait.ts'

describe('session on three nodes', () => {
  let group: NodeGroup

  before(async () => {
    group = await sharedGroup()
    const [one] = group.nodes as [NodeProcess]
    const write = async (path: string, body: JsonObject) => {
      const { status, text } = await one.askGateway('POST', path, body)
      expect(status, text).equal(201)
    }
    await write('/services', { name: 'app', url: group.upstream.url })
    await write('/services/app/routes', { name: 'app', paths: ['/app'] })
    for (const username of ['bob', 'anonymous']) await write('/consumers', { username })
    await write('/consumers/bob/key-auth', { key: 'secret' })
    await write('/routes/app/plugins', { name: 'session', config: { storage: 'kong' } })
    await write('/routes/app/plugins', { name: 'key-auth', config: { anonymous: 'anonymous' } })
    await write('/consumers/anonymous/plugins', { name: 'request-termination', config: { status_code: 401 } })
  })

  const call = (node: NodeProcess, headers: Record<string, string>, path = '/app', method = 'GET') =>
    node.call(path, { method, headers: { ...headers, connection: 'close' } })

  it('begins and ends for all nodes as soon as the login or logout response returns', async () => {
    const nodes = group.nodes as [NodeProcess, NodeProcess, NodeProcess]
    for (let round = 0; round < 3; round++) {
      const login = await call(nodes[round % 3] as NodeProcess, { apikey: 'secret' })
      const cookie = login.headers.get('set-cookie')?.split(';')[0] as string
      const everywhere = () =>
        Promise.all([...nodes, ...nodes].map(async (node) => (await call(node, { cookie })).status))
      expect(await everywhere()).deep.equal([200, 200, 200, 200, 200, 200])
      const last = nodes[(round + 1) % 3] as NodeProcess
      expect((await call(last, { cookie }, '/app?session_logout=1', 'POST')).status).equal(200)
      expect(await everywhere()).deep.equal([401, 401, 401, 401, 401, 401])
    }
  })

  it('gets 503 on all nodes while a lock delays the write of its row, and then works @slow', async () => {
    // An activation of the keyring locks the tables with secrets.
    const activation = new pg.Client({ ...group.database })
    await activation.connect()
    let everywhere: () => Promise<number[]>
    try {
      await activation.query('begin; lock gateway_sessions, gateway_keyauth_credentials in exclusive mode')
      const login = await call(group.nodes[0] as NodeProcess, { apikey: 'secret' })
      const cookie = login.headers.get('set-cookie')?.split(';')[0] as string
      everywhere = () => Promise.all(group.nodes.map(async (node) => (await call(node, { cookie })).status))
      expect(await everywhere()).deep.equal([503, 503, 503])
      // This write began after that of the session, so the first attempt of both has failed.
      const { status } = await (group.nodes[0] as NodeProcess).askGateway(
        'POST',
        '/consumers/bob/key-auth',
        {},
      )
      expect([status, await everywhere()]).deep.equal([503, [503, 503, 503]])
    } finally {
      await activation.end()
    }
    await eventually(async () => expect(await everywhere()).deep.equal([200, 200, 200]))
  })

  it('ends for all nodes when the deletion of its key returns', async () => {
    const [one] = group.nodes as [NodeProcess]
    await one.askGateway('POST', '/consumers/bob/key-auth', { key: 'lost' })
    const login = await call(one, { apikey: 'lost' })
    const cookie = login.headers.get('set-cookie')?.split(';')[0] as string
    const everywhere = () =>
      Promise.all(group.nodes.map(async (node) => (await call(node, { cookie })).status))
    expect(await everywhere()).deep.equal([200, 200, 200])
    await one.askGateway('DELETE', '/consumers/bob/key-auth/lost')
    expect(await everywhere()).deep.equal([401, 401, 401])
  })
})
