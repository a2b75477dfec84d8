// `troop start --apply`: nodes that get their configuration from a file.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import pg from 'pg'
import { CommandLine } from '../../support/cli/command-line.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { eventually, until } from '../../support/wait.ts'

describe('nodes with a configuration file', () => {
  let group: NodeGroup
  let line: CommandLine
  let path: string
  let node: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    line = await CommandLine.on(group.database)
    path = join(line.dir, 'kong.yml')
  })
  after(async () => {
    await line?.remove()
    await group?.remove()
  })

  /** A service with a route for each name. */
  const fileOf = (...names: string[]) =>
    `_format_version: "3.0"\nservices:\n${names
      .map((name) => `- name: ${name}\n  url: ${group.upstream.url}\n  routes:\n  - paths: [/${name}]\n`)
      .join('')}`
  const statuses = async (on: NodeProcess, ...names: string[]) =>
    Promise.all(names.map(async (name) => (await on.call(`/${name}`)).status))
  const written = () =>
    group.database.query<{ first: number }>(
      `select distinct first from events where body like '%start --apply%' order by first`,
    )

  it('serve it from the first request on, whatever the current directory of the command', async () => {
    await writeFile(path, fileOf('a', 'b'))
    const started = await line.troop('start', '--apply', path)
    expect(started.code, started.stdout + started.stderr).to.equal(0)
    const statusOfA = async () => {
      const { listeners } = (await line.status()).status
      return (await fetch(`http://${listeners.proxy_listen}/a`)).status
    }
    expect(await statusOfA()).to.equal(200)
    expect((await line.troop('restart')).code).to.equal(0)
    const pid = await line.pid()
    await writeFile(path, fileOf('a', 'b').replace('url', 'ulr'))
    const refused = await line.troop('restart')
    expect(refused.code).to.equal(1)
    expect(refused.stdout).to.match(
      /ulr: unknown field\n[\s\S]*\[ERR\] Not restarted: \d errors? in .*kong.yml\n$/,
    )
    expect([await line.pid(), await statusOfA()], 'the node runs on').to.deep.equal([pid, 200])
    await writeFile(path, fileOf('b'))
    await eventually(async () => expect((await written()).length).to.equal(2))
    await line.troop('stop')
  })

  it('do not start with an invalid file, and report all its errors', async () => {
    await writeFile(path, fileOf('a').replace('routes:', 'rutes: 1\n  conect_timeout: 1\n  routes:'))
    const { code, stdout } = await line.troop('start', '--apply', path)
    expect(code).to.equal(1)
    expect(stdout).to.include(`${path}:5: service a, rutes: unknown field\n  did you mean routes?\n`)
    expect(stdout).to.include(`${path}:6: service a, conect_timeout: unknown field\n`)
    expect(stdout).to.match(/\n\[ERR\] 2 errors in .*kong.yml\n$/)
    const missing = await line.troop('start', '--apply', path.replace(/yml$/, 'yaml'))
    expect(missing.stdout).to.match(/\[ERR\] .*kong.yaml does not exist\n\s+did you mean .*kong.yml\?\n/)
  })

  it('follow its changes, and keep entities that were created in other ways', async () => {
    await writeFile(path, fileOf('a', 'b'))
    node = await group.start({ apply: [path] })
    await node.askGateway('POST', '/services', { name: 'by-hand', url: group.upstream.url })
    await node.askGateway('POST', '/services/by-hand/routes', { paths: ['/by-hand'] })
    let from = node.output.length
    await writeFile(path, fileOf('b', 'c'))
    await node.logged(/"create":2.*"delete":2.*files applied/, from)
    expect(await statuses(node, 'a', 'b', 'c', 'by-hand')).to.deep.equal([404, 200, 200, 200])
    from = node.output.length
    await writeFile(path, fileOf('d').replace('url', 'ulr'))
    await node.logged(/kong.yml:4: service d, ulr.*files refused/, from)
    expect(await statuses(node, 'b', 'c', 'd')).to.deep.equal([200, 200, 404])
    from = node.output.length
    await writeFile(
      path,
      `${fileOf('b')}upstreams: [{name: shop.pool}]\n`.replace(/url: .*/, 'host: shp.pool'),
    )
    await node.logged(/kong.yml:4: service b, host.*did you mean shop.pool.*files may have mistakes/, from)
  })

  it('apply it only once if several start together, and log whose file wins if their files differ', async () => {
    const other = join(line.dir, 'other.yml')
    await writeFile(other, fileOf('b', 'd'))
    const before = (await written()).length
    const started = await Promise.all([1, 2, 3].map(() => group.start({ apply: [other] })))
    const first = started[0] as NodeProcess
    expect(await written()).to.have.length(before + 1)
    expect(await statuses(first, 'b', 'c', 'd')).to.deep.equal([200, 404, 200])
    await node.logged(/another node has applied other files/)
    // The first node's file wins again once it has changed.
    const from = first.output.length
    await writeFile(path, fileOf('e'))
    await first.logged(/another node has applied other files/, from)
    expect(await statuses(first, 'd', 'e', 'by-hand')).to.deep.equal([404, 200, 200])
  })

  it('apply all or nothing if they are killed meanwhile', async () => {
    const last = (await written()).length
    const session = new pg.Client({ ...group.database })
    await session.connect()
    await session.query('begin; lock table gateway_routes in share mode')
    await writeFile(path, fileOf('f', 'g'))
    await until(async () => {
      const waiting = await group.database.query(
        `select from pg_locks where not granted and relation = 'gateway_routes'::regclass`,
      )
      return waiting.length > 0
    })
    node.signal('SIGKILL')
    await node.ended()
    await session.query('rollback')
    await session.end()
    const [survivor] = group.nodes.slice(1) as [NodeProcess]
    expect(await statuses(survivor, 'e', 'f')).to.deep.equal([200, 404])
    expect(await written()).to.have.length(last)
    await node.launch()
    expect(await statuses(survivor, 'e', 'f', 'g')).to.deep.equal([404, 200, 200])
  })
})
