// The shipped alerts and dashboard on a real Prometheus. The rules are unchanged, so the test waits for their
// delays. Each test builds on the state that the one before has left.
import { execFile } from 'node:child_process'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { systemRandom } from '../../src/base/random.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { freeAddress } from '../support/network/free-port.ts'
import { type NodeProcess, patientPostgres } from '../support/node/node-process.ts'
import { Planes, sharedPair } from '../support/node/planes.ts'
import { requireProgram } from '../support/programs/program.ts'
import { alertsFile, Prometheus } from '../support/programs/prometheus.ts'
import { root } from '../support/sources.ts'
import { eventually } from '../support/wait.ts'

const dayMs = 24 * 60 * 60 * 1000

describe('Prometheus', function () {
  // A node tries its login once a minute, and the alert waits for another minute.
  this.timeout(900_000)

  const resources = new AsyncDisposableStack()
  const role = `monitored_${systemRandom.hex(4)}`
  let planes: Planes
  let prometheus: Prometheus
  let promtool: string
  let spare: Upstream
  let vault: string
  let control: NodeProcess
  let one: NodeProcess
  let two: NodeProcess
  let edge: NodeProcess
  let certificateId: string

  before(async function () {
    const program = requireProgram(this, 'prometheus')
    promtool = requireProgram(this, 'promtool')
    planes = resources.adopt(await Planes.make(), (made) => made.remove())
    spare = resources.adopt(await new Upstream().start(), (made) => made.stop())
    vault = join(planes.dir, 'vault')
    await mkdir(vault)
    await startNodes()
    await configure()
    const started = await Prometheus.start(program, planes.dir, nodes().map(instanceOf))
    prometheus = resources.adopt(started, (made) => made.stop())
    await untilScraped()
  })
  after(() => resources.disposeAsync())

  const nodes = () => [control, one, two, edge]
  const instanceOf = (node: NodeProcess) => node.listeners.status_listen as string
  const sql = (text: string) => planes.group.database.query(text)
  const addressOf = ({ url }: Upstream) => new URL(url).host

  /** The node `one` has a Postgres role of its own, whose password a test changes. */
  async function startNodes(): Promise<void> {
    const common = async () => ({ status_listen: await freeAddress(), vault_fs_prefix: vault })
    const { host, port, database, user } = planes.group.database
    control = await planes.startControlPlane(await common())
    await sql(`create role ${role} login password 'first' in role ${user}`)
    resources.defer(async () => void (await sql(`drop role ${role}`)))
    const postgres = { host, port, database, user: role, password: 'first', ...patientPostgres }
    one = await planes.group.start({ ...(await common()), postgres })
    two = await planes.group.start({ ...(await common()), workers: 2 })
    edge = await planes.startDataPlane([control], await common())
  }

  async function create(path: string, body: JsonObject): Promise<string> {
    const answer = await two.askGateway('POST', path, body)
    expect(answer.status, answer.text).to.equal(201)
    return answer.body.id
  }

  async function configure(): Promise<void> {
    const { certificate: cert, key } = sharedPair()
    await writeFile(join(vault, 'shop.key'), key)
    certificateId = await create('/certificates', { cert, key: '{vault://fs/shop.key}', snis: ['shop.test'] })
    const active = { healthy: { interval: 1, successes: 1 }, unhealthy: { interval: 1, tcp_failures: 2 } }
    for (const [name, servers] of Object.entries({ pool: [planes.group.upstream, spare], single: [spare] })) {
      await create('/upstreams', { name, healthchecks: { active } })
      for (const server of servers) await create(`/upstreams/${name}/targets`, { target: addressOf(server) })
      await create('/services', { name, host: name })
      await create(`/services/${name}/routes`, { name, paths: [`/${name}`] })
    }
  }

  /** Waits until Prometheus has a sample of each node that is newer than this call. */
  async function untilScraped(): Promise<void> {
    const since = Date.now() / 1000
    await eventually(async () =>
      expect(await prometheus.query(`timestamp(troop_info) > ${since}`)).to.have.length(nodes().length),
    )
  }

  async function sendTraffic(): Promise<void> {
    for (const node of [one, two, edge]) expect((await node.call('/pool')).status).to.equal(200)
  }

  async function dashboardQueries(): Promise<{ title: string; query: string }[]> {
    const { panels } = JSON.parse(await readFile(join(root, 'docs/deploy/dashboard.json'), 'utf8'))
    return panels.flatMap(({ title, targets = [] }: { title: string; targets?: { expr: string }[] }) =>
      targets.map(({ expr }) => ({
        title,
        query: expr
          .replaceAll('$job', 'troop')
          .replaceAll('$instance', '.*')
          .replaceAll('$__rate_interval', '5m'),
      })),
    )
  }

  async function panel(title: string): Promise<number | undefined> {
    const found = (await dashboardQueries()).find((one) => one.title === title)
    return (await prometheus.query(found?.query ?? ''))[0]?.value
  }

  const summaryPanels = () =>
    Promise.all(['Nodes agree', 'Nodes up', 'Critical problems', 'Warnings', 'Unhealthy targets'].map(panel))

  it('accepts the rules', async () => {
    const { stdout } = await promisify(execFile)(promtool, ['check', 'rules', '--lint-fatal', alertsFile])
    expect(stdout).to.include('SUCCESS')
    await eventually(async () => expect(await prometheus.unhealthyRules()).to.deep.equal([]))
  })

  it('stays silent through a rolling restart', async () => {
    for (const node of nodes()) {
      await sendTraffic()
      node.signal('SIGQUIT')
      expect(await node.ended()).to.equal(0)
      // The restart must be long enough for Prometheus to notice it.
      const isDown = `up{instance="${instanceOf(node)}"} == 0`
      await eventually(async () => expect(await prometheus.query(isDown)).to.have.length(1))
      await node.launch()
      await untilScraped()
    }
    // An alert that is still pending could fire later. The event loop's delay depends on the machine's load.
    const pending = 'ALERTS{alertname!="EventLoopSlow"}'
    await eventually(async () => expect(await prometheus.query(pending)).to.deep.equal([]))
    expect(await prometheus.query('count_over_time(ALERTS{alertstate="firing"}[1h])')).to.deep.equal([])
    await eventually(async () => expect(await summaryPanels()).to.deep.equal([1, 4, 0, 0, 0]))
  })

  it('fires for a missing TLS key, a rejected login, a dead target and an expiring certificate', async () => {
    const { certificate: cert, key } = sharedPair(Date.now() + 2.5 * dayMs)
    const expiringId = await create('/certificates', { cert, key, snis: ['old.test'] })
    const target = addressOf(spare)
    await rm(join(vault, 'shop.key'))
    await sql(`alter role ${role} password 'second'`)
    await spare.stop()
    const expected = [
      ...[one, two, edge].map(
        (node) =>
          `critical: ${instanceOf(node)} has a critical problem with certificates ${certificateId} (shop.test)`,
      ),
      `critical: ${instanceOf(one)} has a critical problem with datastore login`,
      `warning: Target ${target} of upstream pool is unhealthy`,
      'critical: Upstream single has no healthy target',
      `warning: Certificate ${expiringId} (old.test) on ${instanceOf(two)} expires in 2d`,
    ]
    await eventually(async () => {
      const firing = (await prometheus.alerts()).filter(({ state }) => state === 'firing')
      const texts = firing.map(({ labels, annotations }) => `${labels.severity}: ${annotations.summary}`)
      const shown = texts.map((text) => text.replace(/(in \d+d) .*/, '$1'))
      expect(shown, shown.join('\n')).to.include.members(expected)
      expect(shown).to.not.include('critical: Upstream pool has no healthy target')
    })
    expect(await prometheus.unhealthyRules()).to.deep.equal([])
    expect(await Promise.all(['Critical problems', 'Unhealthy targets'].map(panel))).to.deep.equal([4, 2])
  })

  it('returns data for every query of the dashboard', async () => {
    const queries = await dashboardQueries()
    expect(queries.length).to.be.above(25)
    // A rate needs two samples of a series, and a status has none before its first response.
    for (let round = 0; round < 2; round++) {
      await sendTraffic()
      expect((await two.call('/single')).status).to.equal(503)
      expect((await two.call('/nowhere')).status).to.equal(404)
      await untilScraped()
    }
    for (const { title, query } of queries) {
      const values = (await prometheus.query(query)).map(({ value }) => value)
      expect(values.filter(Number.isFinite), `${title}: ${query}`).to.not.be.empty
    }
  })

  it('resolves the alert when the login works again', async () => {
    await sql(`alter role ${role} password 'first'`)
    await eventually(async () => expect(await prometheus.query('ALERTS{subject="login"}')).to.deep.equal([]))
  })

  it('shows that a data plane without a link no longer agrees', async () => {
    control.signal('SIGKILL')
    await eventually(async () => {
      const link = `troop_problems{instance="${instanceOf(edge)}",kind="datastore",subject="link"}`
      expect(await prometheus.query(link)).to.have.length(1)
      expect(await panel('Nodes agree')).to.equal(0)
    })
  })
})
