// The commands that change the gateway and show its history, on a running cluster.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { parse } from 'yaml'
import { localUser } from '../../../src/node/control/local-user.ts'
import { asWriter, type SharedCluster, sharedCluster } from '../../support/node/shared-cluster.ts'
import { until } from '../../support/wait.ts'

describe('commands for the configuration of a cluster', () => {
  let cluster: SharedCluster

  before(async () => {
    cluster = await sharedCluster()
  })

  /** Writes a file with one service and its route, which are tagged with their name. */
  async function fileWith(name: string): Promise<string> {
    const path = join(cluster.line.dir, `${name}.json`)
    const routes = [{ name, paths: [`/${name}`], tags: [name] }]
    const services = [{ name, url: cluster.upstream.url, tags: [name], routes }]
    await writeFile(path, JSON.stringify({ _format_version: '3.0', services }))
    return path
  }

  it('validates a file, and shows its difference without applying it', async () => {
    const file = await fileWith('planned')
    const validated = await cluster.line.run(['config', 'validate', file])
    expect(validated.code).to.equal(0)
    expect(validated.stdout).to.include('1 service')
    expect(await cluster.troop('config', 'diff', file, '--tags', 'planned')).to.include('+ route planned')
    expect((await cluster.two.call('/planned')).status).to.equal(404)
  })

  it('replays the log of a node against the same and a changed file', async () => {
    const [log, file] = ['replayed.log', 'replayed.json'].map((name) => join(cluster.line.dir, name)) as [
      string,
      string,
    ]
    const write = (route: object) => {
      const plugins = [{ name: 'file-log', config: { path: log } }]
      const routes = [{ name: 'replayed', paths: ['/replayed'], plugins, ...route }]
      const services = [{ name: 'replayed', url: cluster.upstream.url, routes }]
      return writeFile(file, JSON.stringify({ _format_version: '3.0', services }))
    }
    await write({})
    await cluster.troop('config', 'apply', file)
    expect((await cluster.two.call('/replayed/7?name=sesame')).status).to.equal(200)
    await until(async () => (await readFile(log, 'utf8').catch(() => '')).endsWith('\n'))
    expect(await cluster.troop('config', 'replay', log, file)).to.include(
      '1 request: 0 different, 1 with the same route and outcome, 0 not judged.',
    )
    await write({ plugins: [{ name: 'key-auth' }] })
    const changed = await cluster.line.run(
      ['config', 'replay', '-', file, '--json'],
      await readFile(log, 'utf8'),
    )
    expect(changed.code).to.equal(2)
    expect(JSON.parse(changed.stdout).differences).to.deep.equal([
      {
        kind: 'outcome',
        route: 'replayed',
        before: 'served',
        after: '401 by key-auth',
        count: 1,
        method: 'GET',
        path: '/replayed/7',
        line: 1,
      },
    ])
    await cluster.write('DELETE', '/routes/replayed')
    await cluster.write('DELETE', '/services/replayed')
  })

  it('applies a file on every node, exports it, lists the change and undoes it', async () => {
    const applied = await cluster.troop(
      'config',
      'apply',
      await fileWith('orders'),
      '--message',
      'release 41',
    )
    expect(applied).to.include('On 2 of 2 nodes')
    expect((await cluster.two.call('/orders')).status).to.equal(200)
    const { services } = parse(await cluster.troop('config', 'export', '--tags', 'orders'))
    expect(services[0].routes[0]).to.deep.include({ name: 'orders', paths: ['/orders'] })
    expect(await cluster.troop('history', '--tags', 'orders'))
      .to.include('release 41')
      .and.include(localUser({}))
    const change = String(/undo (\d+)/.exec(applied)?.[1])
    expect(await cluster.troop('undo', change, '--yes')).to.include('On 2 of 2 nodes')
    expect((await cluster.two.call('/orders')).status).to.equal(404)
  })

  it('warns of a plugin that was added to a tagged route by hand, and keeps the exit codes @slow', async () => {
    const scope = [await fileWith('drifted'), '--tags', 'drifted']
    await cluster.troop('config', 'apply', ...scope)
    await cluster.write('POST', '/routes/drifted/plugins', { name: 'request-termination' })
    for (const words of [
      ['apply', ...scope, '--dry-run', '--exit-code'],
      ['diff', ...scope, '--exit-code'],
      ['export', '--tags', 'drifted'],
    ]) {
      const { code, stdout, stderr } = await cluster.line.run([
        'config',
        ...words,
        '-c',
        cluster.one.configPath,
      ])
      expect(code, words[0]).to.equal(0)
      expect(stdout + stderr, words[0]).to.include(
        'plugin request-termination on route drifted is missing the tag drifted',
      )
      if (words[0] === 'export') expect(stdout).to.not.include('request-termination')
    }
  })

  it('explains which route matches a request', async () => {
    await cluster.addRoute('explained')
    const explained = await cluster.troop('explain', 'http://localhost/explained/7')
    expect(explained).to.include(`explained takes it, sent to ${cluster.upstream.url}/7`)
  })

  it('reports that its database has no Kong tables to import', async () => {
    const { code, stdout, stderr } = await cluster.line.troop('config', 'import-kong', '--dry-run')
    expect(code).to.equal(1)
    expect(stdout + stderr).to.match(/no .*tables.*Kong|no .*Kong.*tables/i)
  })

  it('converts a Kong 0.8 API into a service and a route', async () => {
    const api = { name: 'legacy', request_path: '/legacy', upstream_url: cluster.upstream.url }
    await cluster.one.ask('POST', '/apis', api, asWriter)
    const { services } = parse(await cluster.troop('config', 'from-apis'))
    expect(services.map(({ name }: { name: string }) => name)).to.include('legacy')
  })
})
