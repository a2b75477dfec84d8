// Nodes that have disappeared without leaving the cluster: their effect on writes and deployments, and their
// removal.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { CommandLine, type Ran } from '../../support/cli/command-line.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { Nginx } from '../../support/programs/nginx.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { eventually } from '../../support/wait.ts'

describe('failed nodes', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let line: CommandLine
  let one: NodeProcess
  let two: NodeProcess
  let nameOfTwo: string

  before(async () => {
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    // A paused node then counts as one that may still serve requests.
    one = await group.start({ cluster: { ...patientCluster, suspicion_timeout: '60s' } })
    two = await group.start()
    nameOfTwo = (await two.askGateway('GET', '/cluster')).body.node
  })
  after(() => resources.disposeAsync())

  const troop = (...words: string[]) => line.run([...words, '-c', one.configPath])
  const outputOf = ({ stdout, stderr }: Ran) => stdout + stderr

  const membersIn = async (status: string): Promise<JsonObject[]> =>
    (await one.ask('GET', `/cluster?status=${status}`)).body.data

  /** Registers data planes with the long names of pods, which have had no link for a minute. */
  async function addDeadPods(count: number): Promise<void> {
    const before = (await membersIn('failed')).length
    await group.database.query(
      `insert into nodes (name, cluster_listening_address, status, ttl_on_failure, version, last_seen)
       select 'gateway-7d9f8b6c5d-' || lpad(n::text, 5, '0') || '_data-plane_' || md5(random()::text),
         '10.9.0.' || n, 'alive', 3600, '99.0.0', now() - interval '1 minute'
       from generate_series(1, $1) n`,
      [count],
    )
    await eventually(async () => expect(await membersIn('failed')).to.have.length(before + count))
  }

  const setSilence = (name: string, seconds: number) =>
    group.database.query(`update nodes set last_seen = now() - make_interval(secs => $2) where name = $1`, [
      name,
      seconds,
    ])

  async function apply(username: string, ...flags: string[]): Promise<Ran> {
    const file = join(line.dir, `${username}.json`)
    await writeFile(file, JSON.stringify({ _format_version: '3.0', consumers: [{ username }] }))
    return troop('config', 'apply', file, '--yes', ...flags)
  }

  it("are truncated in X-Troop-Lagging to fit nginx's default buffers, and are listed after a paused node that may still serve", async function () {
    const program = requireProgram(this, 'nginx')
    await addDeadPods(80)
    const nginx = await Nginx.start(
      program,
      ({ port }) => `server { listen 127.0.0.1:${port}; location / { proxy_pass ${one.gatewayAdmin}; } }`,
    )
    resources.defer(() => nginx.stop())
    two.signal('SIGSTOP')
    const response = await fetch(`http://127.0.0.1:${nginx.place.port}/consumers`, {
      method: 'POST',
      headers: { 'x-troop-wait': '100' },
      body: new URLSearchParams({ username: 'ada' }),
    }).finally(() => two.signal('SIGCONT'))
    expect([response.status, response.headers.get('x-troop-applied')]).to.deep.equal([201, '1/82'])
    const names = String(response.headers.get('x-troop-lagging')).split(', ')
    expect([names[0], names.at(-1)]).to.deep.equal([nameOfTwo, `${82 - names.length} more`])

    const paths = Array.from({ length: 10 }, (_, n) => `/${'long-'.repeat(20)}${n}/*`)
    const doubtful = await fetch(`http://127.0.0.1:${nginx.place.port}/routes`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'x-troop-wait': '100' },
      body: JSON.stringify({ paths }),
    })
    expect(doubtful.status, 'a write with warnings').to.equal(201)
    expect(doubtful.headers.get('x-troop-warning')).to.include('paths[0]')
  })

  it('are removed by one call of the Admin API, which accepts no status other than failed', async () => {
    await addDeadPods(1)
    for (const path of ['/cluster/nodes', '/cluster/nodes?status=alive'])
      expect((await one.askGateway('DELETE', path)).status).to.equal(400)
    const failed = (await membersIn('failed')).map(({ name }) => name)
    const { body } = await one.askGateway('DELETE', '/cluster/nodes?status=failed')
    expect(body).to.deep.equal({ removed: failed.sort(), skipped: [] })
    const { headers } = await one.askGateway('POST', '/consumers', { username: 'bob' })
    expect(headers.get('x-troop-applied')).to.equal('2/2')
  })

  it('stay registered if their heartbeat returns while many others are removed', async () => {
    await eventually(async () => expect(await membersIn('failed')).to.deep.equal([]))
    await addDeadPods(30)
    const names = (await membersIn('failed')).map(({ name }) => String(name)).sort()
    const last = names.pop()
    await group.database.query(`
      create function beat() returns trigger language plpgsql as $$ begin
        update nodes set last_seen = now() + interval '10 minutes' where name = '${last}';
        return null;
      end $$;
      create trigger beat after update on nodes for each row when (new.name = '${names[0]}')
        execute function beat()`)
    const { body } = await one.askGateway('DELETE', '/cluster/nodes?status=failed')
    await group.database.query('drop function beat cascade')
    await one.askGateway('DELETE', `/cluster/nodes/${last}`)
    expect(body).to.deep.equal({ removed: names, skipped: [last] })
    await eventually(async () => expect(await membersIn('failed')).to.deep.equal([]))
  })

  it('are found by host or address, but are only listed, not removed, if several match', async () => {
    await addDeadPods(2)
    await addDeadPods(1)
    const twins = (await membersIn('failed'))
      .filter(({ address }) => address === '10.9.0.1')
      .map(({ name }) => name)
    const refused = await one.askGateway('DELETE', '/cluster/nodes/gateway-7d9f8b6c5d-00001')
    expect(refused.status).to.equal(409)
    expect(refused.body.candidates).to.have.members(twins).and.have.length(2)
    const ambiguous = await troop('cluster', 'force-leave', '10.9.0.1')
    expect(ambiguous.code).to.equal(1)
    for (const name of twins) expect(ambiguous.stdout).to.include(name)
    expect((await one.askGateway('DELETE', '/cluster/nodes/10.9.0.2')).status).to.equal(200)
    await eventually(async () =>
      expect((await membersIn('failed')).map(({ name }) => name)).to.have.members(twins),
    )
  })

  it('fail an apply and an undo unless --allow-failed is given, and are listed in both cases', async () => {
    const strict = await apply('cid')
    expect(strict.code).to.equal(3)
    expect(outputOf(strict)).to.include('2 of them have failed').and.include('cluster force-leave --failed')
    const lenient = await apply('dan', '--allow-failed')
    expect(lenient.code).to.equal(0)
    expect(outputOf(lenient)).to.include('On 2 of 4 nodes. Not yet on gateway-7d9f8b6c5d-00001_data-plane_')
    const change = String(/undo (\d+)/.exec(outputOf(lenient))?.[1])
    const undone = await troop('undo', change, '--yes', '--allow-failed', '--json')
    const { lagging, failed } = JSON.parse(undone.stdout)
    expect([undone.code, lagging.length, failed]).to.deep.equal([0, 2, lagging])
  })

  it('are neither skipped by --allow-failed nor removed while their heartbeat is fresh', async () => {
    const [beating, silent] = (await membersIn('failed')).map(({ name }) => String(name)) as [string, string]
    // The heartbeat stays fresh, however long the commands take.
    await setSilence(beating, -600)
    const applied = await apply('eve', '--allow-failed')
    expect(applied.code).to.equal(3)
    expect(outputOf(applied)).to.include('sent a heartbeat in the last 30 seconds')
    expect((await troop('cluster', 'force-leave', '--failed')).stdout)
      .to.include(`[OK] ${silent} has left`)
      .and.include(`[WARN] ${beating} was not removed`)
    await setSilence(beating, 31)
    expect((await troop('cluster', 'force-leave', '--failed')).stdout).to.include(`[OK] ${beating} has left`)
  })

  it('need a name or --failed for their removal, and not both', async () => {
    for (const words of [[], [nameOfTwo, '--failed']]) {
      const { code, stderr } = await troop('cluster', 'force-leave', ...words)
      expect([code, stderr.includes('either a node name or --failed')]).to.deep.equal([1, true])
    }
  })

  it('do not count as a cluster problem once they have left, and show no lag', async () => {
    await eventually(async () => expect(await membersIn('failed')).to.deep.equal([]))
    two.signal('SIGTERM')
    await two.ended()
    await eventually(async () => expect(await membersIn('alive')).to.have.length(1))
    await one.askGateway('POST', '/consumers', { username: 'fay' })
    await eventually(async () => expect(await membersIn('leaving')).to.deep.equal([]))
    const { code, stdout } = await troop('cluster', 'members', '--exit-code', '--json')
    expect(code).to.equal(0)
    expect(JSON.parse(stdout).find(({ name }: JsonObject) => name === nameOfTwo)).to.include({
      status: 'left',
      lag: null,
    })
  })

  it('do not count as a second node at the address that a running one advertises', async () => {
    const twin = await group.start({ cluster: { ...patientCluster, advertise: one.clusterAddress } })
    const nameOfTwin = (await twin.askGateway('GET', '/cluster')).body.node
    const nameOfOne = (await one.askGateway('GET', '/cluster')).body.node
    expect((await troop('status')).stdout)
      .to.include(`${nameOfOne} and ${nameOfTwin} advertise the same address`)
      .and.include('cluster.advertise')
    const series = 'troop_problems{kind="cluster",severity="warning",subject="same-address"} 1'
    expect((await one.askGateway('GET', '/metrics')).text).to.include(series)
    twin.signal('SIGKILL')
    await twin.ended()
    await setSilence(nameOfTwin, 31)
    expect((await troop('status')).stdout).to.not.include('advertise')
    expect((await one.askGateway('GET', '/metrics')).text).to.not.include(series)
  })
})
