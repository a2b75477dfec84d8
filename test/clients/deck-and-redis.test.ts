// One short test each of decK and Redis, for `.ci/run`. The parts `config-files` and `redis` of `.ci/release`
// have the others.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { Redis } from 'ioredis'
import { stringify } from 'yaml'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'

describe('two nodes', () => {
  let group: NodeGroup
  let first: NodeProcess
  let second: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    first = await group.start()
    second = await group.start()
  })
  after(() => group?.remove())

  it('serve a file that decK has synced, and match the dump that decK takes of it', async function () {
    const program = requireProgram(this, 'deck')
    const deck = (...words: string[]) =>
      runProgram(program, ...words, '--kong-addr', first.gatewayAdmin, '--no-color', '--select-tag', 'deck')
    const file = join(first.dir, 'kong.yaml')
    const route = { name: 'goods', paths: ['/goods'], plugins: [{ name: 'key-auth' }] }
    const state = {
      _format_version: '1.1',
      _info: { select_tags: ['deck'] },
      services: [{ name: 'shop', url: group.upstream.url, routes: [route] }],
      consumers: [{ username: 'anna', keyauth_credentials: [{ key: 'sesame' }] }],
    }
    await writeFile(file, stringify(state))
    expect(await deck('sync', '--state', file)).to.include('Created: 5\n')
    for (const node of group.nodes) {
      expect(await node.call('/goods')).to.include({ status: 401 })
      expect(await node.call('/goods', { headers: { apikey: 'sesame' } })).to.include({ status: 200 })
    }

    await writeFile(file, await deck('dump', '--output-file', '-'))
    expect(await deck('diff', '--state', file)).to.include('Created: 0\n  Updated: 0\n  Deleted: 0\n')
  })

  it('share a rate limit in Redis', async function () {
    await using resources = new AsyncDisposableStack()
    const args = (port: number) => ['--port', `${port}`, '--save', '', '--bind', '127.0.0.1']
    const server = await ServerProcess.start(requireProgram(this, 'redis-server'), args)
    resources.defer(() => server.stop())
    const redis = { host: '127.0.0.1', port: server.port, timeout: 20_000 }
    await first.askGateway('POST', '/services', { name: 'limited', url: group.upstream.url })
    await first.askGateway('POST', '/services/limited/routes', { paths: ['/limited'] })
    await first.askGateway('POST', '/services/limited/plugins', {
      name: 'rate-limiting',
      config: { year: 3, policy: 'redis', redis },
    })

    const statuses: number[] = []
    for (const node of [first, second, first, second, first])
      statuses.push((await node.call('/limited')).status)
    expect(statuses).to.deep.equal([200, 200, 200, 429, 429])
    const client = resources.adopt(new Redis(server.port, '127.0.0.1'), (one) => one.disconnect())
    expect(await client.mget(await client.keys('ratelimit:*:year'))).to.deep.equal(['3'])
  })
})
