// What commands, the Admin API and metrics show of data planes. No control plane has a proxy.
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { Exposition } from '../../support/node/exposition.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { linkAddress, Planes } from '../../support/node/planes.ts'
import { eventually, until } from '../../support/wait.ts'

describe('the reporting on data planes in commands and the Admin API @slow', () => {
  let planes: Planes
  let control: NodeProcess
  let near: NodeProcess
  /** This data plane connects through the TCP proxy `wire`. */
  let far: NodeProcess
  let wire: TcpProxy
  let farName: string

  before(async () => {
    planes = await Planes.make()
    control = await planes.startControlPlane()
    wire = await TcpProxy.to('127.0.0.1', Number(linkAddress(control).split(':')[1]))
    near = await planes.startDataPlane([control])
    far = await planes.startDataPlane([`127.0.0.1:${wire.port}`])
    farName = (await readFile(workingDirAt(join(far.dir, 'work')).nameFile, 'utf8')).trim()
    await eventually(async () => expect((await admin('GET', '/cluster?status=alive')).total).to.equal(3))
    await admin('POST', '/services', { name: 'shop', url: planes.group.upstream.url })
    await admin('POST', '/services/shop/routes', { name: 'shop', paths: ['/shop'] })
  })
  after(async () => {
    await planes?.remove()
    await wire?.stop()
  })

  async function admin(method: string, path: string, body?: JsonObject) {
    const answer = await control.askGateway(method, path, body)
    expect(answer.status, answer.text).to.be.below(300)
    return answer.body
  }

  function troop(node: NodeProcess, ...words: string[]): Promise<{ code: number; output: string }> {
    return new Promise((resolve) =>
      execFile(process.execPath, [troopProgram, ...words, '-c', node.configPath], (error, stdout, stderr) =>
        resolve({ code: Number(error?.code ?? 0), output: stdout + stderr }),
      ),
    )
  }

  async function succeed(node: NodeProcess, ...words: string[]): Promise<string> {
    const { code, output } = await troop(node, ...words)
    expect(code, output).to.equal(0)
    return output
  }

  const statusOf = (node: NodeProcess, path: string) => fetch(`http://${node.listeners.status_listen}${path}`)
  const scrape = async () => new Exposition((await control.askGateway('GET', '/metrics')).text)

  it('reports a jump in the rejections of a data plane, with its change if the node has the log', async () => {
    await admin('POST', '/services/shop/routes', { name: 'locked', paths: ['/locked'] })
    for (let i = 0; i < 12; i++) await near.call('/locked')
    const added = await control.askGateway('POST', '/routes/locked/plugins', {
      name: 'key-auth',
      instance_name: 'lock',
    })
    await admin('PATCH', '/routes/locked', { tags: ['harmless'] })
    for (let i = 0; i < 12; i++) await near.call('/locked')
    const jump = 'rejections by key-auth on route locked jumped from 0% to 100%'
    expect(await succeed(near, 'status'))
      .to.include(jump)
      .and.not.include('troop undo')
    await eventually(async () =>
      expect(await succeed(control, 'status'))
        .to.include(jump)
        .and.include(`troop undo ${added.headers.get('x-troop-position')}`),
    )
    expect((await admin('GET', '/services?search=&rejected=49')).total).to.equal(1)
    await admin('DELETE', '/routes/locked')
    expect((await admin('GET', '/cluster/traffic/jumps')).data).to.deep.equal([])
  })

  it('shows the role of each member, and checks and reaches data planes', async () => {
    const roles = (await admin('GET', '/cluster')).data.map(({ role }: JsonObject) => role)
    expect(roles).to.have.members(['control_plane', 'data_plane', 'data_plane'])
    expect((await admin('GET', '/')).configuration.role).to.equal('control_plane')
    expect(await succeed(control, 'cluster', 'members')).to.match(
      RegExp(`^${farName} .* alive .* data_plane$`, 'm'),
    )
    expect(await succeed(control, 'cluster', 'verify')).to.match(RegExp(`${farName}: checked .* all right`))
    expect(await succeed(control, 'cluster', 'reachability')).to.match(RegExp(`^${farName} .* ms$`, 'm'))
    expect(await succeed(control, 'cluster', 'rotate-key')).not.to.include(farName)
  })

  it('lists data planes as Kong does, page by page, with the hash of their own status', async () => {
    await admin('POST', '/consumers', { username: 'ada' })
    const first = await admin('GET', '/clustering/data-planes?size=1')
    const second = await admin('GET', first.next)
    expect([first.data.length, second.data.length, second.next]).to.deep.equal([1, 1, null])
    const listed = [...first.data, ...second.data].find(({ troop }) => troop.name === farName)
    const { configuration_hash } = (await (await statusOf(far, '/status')).json()) as JsonObject
    expect(listed).to.include({ config_hash: configuration_hash, sync_status: 'normal' })
    expect(listed.config_hash).to.equal((await admin('GET', '/cluster/positions')).digest.slice(0, 32))
    expect(listed.ttl).to.be.within(3000, 3600)
    expect((await admin('GET', '/clustering/status'))[listed.id]).to.include({
      config_hash: configuration_hash,
    })
    expect((await control.askGateway('GET', '/clustering/data-planes?offset=x')).status).to.equal(400)

    const { id: node_id, hostname, ip } = listed
    const seenAt = (await scrape()).value('kong_data_plane_last_seen', { node_id, hostname, ip })
    expect(seenAt).to.be.closeTo(Date.now() / 1000, 120)
    const own = await (await statusOf(far, '/metrics')).text()
    expect(own)
      .to.include(`node_id="${node_id}"`)
      .and.match(/^kong_data_plane_cluster_cert_expiry_timestamp \d{10}$/m)
    expect(own).not.to.match(/^kong_data_plane_last_seen/m)
  })

  it('takes the health of targets, and explanations, from nodes that proxy', async () => {
    const [good, bad] = [`127.0.0.1:${planes.group.upstream.port}`, await freeAddress()]
    const healthchecks = { passive: { unhealthy: { tcp_failures: 1 } } }
    const { id } = await admin('POST', '/upstreams', { name: 'pool', healthchecks })
    for (const target of [good, bad]) await admin('POST', '/upstreams/pool/targets', { target })
    await admin('POST', '/services', { name: 'pool', host: 'pool' })
    await admin('POST', '/services/pool/routes', { paths: ['/pool'] })
    await admin('PUT', `/upstreams/pool/targets/${bad}/unhealthy`)

    const health = await admin('GET', '/upstreams/pool/health')
    expect(health.data.map(({ health }: JsonObject) => health)).to.have.members(['HEALTHY', 'UNHEALTHY'])
    expect((await admin('GET', '/cluster/upstreams')).data).to.deep.equal([
      { id, name: 'pool', targets: 2, unhealthy: [bad], failing: [] },
    ])
    expect(await admin('GET', `/cluster/targets?upstream=${id}`)).to.deep.include({
      nodes: 2,
      unanswered: [],
    })
    expect(await succeed(control, 'explain', 'http://any/pool')).to.include(`unhealthy: ${bad}`)
  })

  it('purges, ends requests and queries the keyring on data planes too', async () => {
    await admin('POST', '/services/shop/routes', { name: 'cached', paths: ['/cached'] })
    const config = { strategy: 'memory', content_type: ['application/json', 'text/plain'] }
    await admin('POST', '/routes/cached/plugins', { name: 'proxy-cache', config })
    const cacheStatus = async () => (await far.call('/cached')).headers.get('x-cache-status')
    await eventually(async () => expect(await cacheStatus()).to.equal('Hit'))
    await admin('DELETE', '/proxy-cache')
    expect(await cacheStatus()).to.equal('Miss')
    const ended = await succeed(control, 'end-requests', 'route', 'shop', '--json')
    expect(JSON.parse(ended)).to.include({ applied: 3, nodes: 3 })
    expect(await admin('GET', '/keyring')).to.deep.include({ unanswered: [] })
    expect((await admin('GET', '/keyring')).nodes).to.include(farName)
  })

  it('shows the requests of a data plane live, and finds a rejected one by its id', async () => {
    const tail = await EventClient.open(`${control.gatewayAdmin}/cluster/requests?path=/unknown`)
    await until(() => tail.events.length > 0)
    const id = (await far.call('/unknown')).headers.get('x-kong-request-id')
    await until(() => tail.events.length > 1)
    tail.cut()
    expect(tail.events[0]?.data).to.deep.equal({ watched: 3, nodes: 3 })
    expect(tail.events[1]?.data).to.include({ node: farName, request_id: id, status: 404 })
    expect((await admin('GET', `/cluster/refusals?id=${id}`)).data[0]).to.include({ node: farName, id })
  })

  it('undoes an apply that breaks the traffic of a data plane', async () => {
    const file = join(planes.dir, 'broken.json')
    const services = [{ name: 'shop', url: `http://${await freeAddress()}`, retries: 0 }]
    await writeFile(file, JSON.stringify({ _format_version: '3.0', services }))
    for (let i = 0; i < 100; i++) await far.call('/shop')
    let isWatching = true
    const applying = troop(control, 'config', 'apply', file, '--watch', '60s', '--json').finally(() => {
      isWatching = false
    })
    while (isWatching) await far.call('/shop')
    expect((await applying).output).to.match(/"outcome": "undone"/)
    expect((await far.call('/shop')).status).to.equal(200)
  })

  it('reports the control plane when run on a data plane, and refers other commands to it', async () => {
    const { node } = await admin('GET', '/cluster')
    expect(await succeed(near, 'status'))
      .to.match(RegExp(`linked to +${node}`))
      .and.not.include('Postgres')
    for (const words of [['cluster', 'members'], ['cluster', 'verify'], ['history']]) {
      const { code, output } = await troop(near, ...words)
      expect(output).to.include('run the command on a control plane')
      expect(code).to.equal(1)
    }
  })

  it('reports why a data plane has no link, and removes it from all lists', async () => {
    await wire.stop()
    await eventually(async () => expect((await admin('GET', '/cluster?status=failed')).total).to.equal(1))
    expect(await succeed(far, 'status'))
      .to.include('the node has no link to a control plane: ')
      .and.not.include('Postgres')
    const { code, output } = await troop(control, 'cluster', 'reachability')
    expect(output).to.match(RegExp(`${farName} does not reach .*: it has no link to a control plane`))
    expect(code).to.equal(1)
    const states = async () =>
      (await admin('GET', '/clustering/data-planes')).data.map(({ sync_status }: JsonObject) => sync_status)
    expect(await states()).to.have.members(['normal', 'unknown'])

    await succeed(control, 'cluster', 'force-leave', farName.slice(0, -20))
    expect(await states()).to.deep.equal(['normal'])
    expect((await scrape()).families.get('kong_data_plane_config_hash')?.samples).to.have.lengthOf(1)
    expect((await admin('GET', '/cluster?status=left')).total).to.equal(1)
    await succeed(control, 'cluster', 'force-leave', farName, '--prune')
    expect((await admin('GET', '/cluster')).total).to.equal(2)
  })

  it('reports no target health when no node has a proxy', async () => {
    near.signal('SIGTERM')
    await near.ended()
    expect((await control.askGateway('GET', '/upstreams/pool/health')).status).to.equal(503)
    const told = await admin('POST', '/explain', { url: 'http://any/pool' })
    expect(told).to.deep.include({ outcome: 'served', targets: [] })
  })
})
