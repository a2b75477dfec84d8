// A changed log level while workers die, the node reloads and Postgres is unreachable.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'

const [writer, reader] = ['the-token-of-a-writer', 'the-token-of-a-reader']
const fragile = `
  import { definePlugin } from 'troop'
  export const plugin = definePlugin({ name: 'fragile', phases: { access: () => process.exit(1) } })`
const access = [
  'local path = kong.request.get_path() kong.log.debug("detail ", path) kong.log.err("end ", path) kong.response.exit(204)',
]

describe('a changed log level', () => {
  const resources = new AsyncDisposableStack()
  let server: TestServer
  let node: NodeProcess
  let calls = 0

  before(async () => {
    server = resources.adopt(await testServer(), (made) => made.remove())
    const settings = {
      admin_api_token: writer,
      admin_api_read_tokens: [reader],
      custom_plugins: ['./plugins/fragile.mjs'],
    }
    node = resources.adopt(await NodeProcess.prepare(await server.database(), settings), (made) =>
      made.remove(),
    )
    await mkdir(join(node.dir, 'plugins'))
    await writeFile(join(node.dir, 'plugins/fragile.mjs'), fragile)
    await node.launch()
    for (const name of ['call', 'fragile']) await ask('POST', '/routes', { name, paths: [`/${name}`] })
    await ask('POST', '/routes/call/plugins', { name: 'pre-function', config: { access } })
    await ask('POST', '/routes/fragile/plugins', { name: 'fragile' })
  })
  beforeEach(() => ask('PUT', '/debug/node/log-level/debug?timeout=3600'))
  after(() => resources.disposeAsync())

  const ask = (method: string, path: string, body?: JsonObject, token = writer) =>
    node.askGateway(method, path, body, { authorization: `Bearer ${token}` })

  async function logsDetails(): Promise<boolean> {
    const path = `/call-${++calls}-`
    await node.call(path)
    await node.logged(new RegExp(`end ${path}`))
    return node.output.includes(`detail ${path}`)
  }

  it('is shown by GET /, as in Kong', async () => {
    expect((await ask('GET', '/')).body.configuration.log_level).to.equal('debug')
  })

  it('can be read with a read token, and not changed', async () => {
    expect((await ask('PUT', '/debug/cluster/log-level/error', undefined, reader)).status).to.equal(403)
    const { body } = await ask('GET', '/debug/node/log-level', undefined, reader)
    expect(body.message).to.equal('log level: debug')
  })

  it('applies in a replacement worker, and can be reverted there', async () => {
    await node.call('/fragile').catch(() => undefined)
    await node.logged(/a worker was replaced/)
    expect(await logsDetails()).to.equal(true)
    await ask('PUT', '/debug/node/log-level/debug?timeout=0')
    expect(await logsDetails()).to.equal(false)
  })

  it('survives a reload that does not change the setting', async () => {
    node.signal('SIGHUP')
    await node.logged(/reloaded/)
    expect(await logsDetails()).to.equal(true)
  })

  it('does not delay a stop, and does not survive it', async () => {
    node.signal('SIGQUIT')
    expect(await node.ended()).to.equal(0)
    await node.launch()
    expect(await logsDetails()).to.equal(false)
  })

  it('can be changed again while Postgres is unreachable', async () => {
    await server.stop()
    const { status, headers } = await ask('PUT', '/debug/cluster/log-level/error')
    expect([status, headers.get('x-troop-applied')]).to.deep.equal([200, '1/1'])
    expect(await logsDetails()).to.equal(false)
  })
})
