// Follows the guides that need a node with a settings file, on one such node.
import { mkdir } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { expect } from 'chai'
import { parse, stringify } from 'yaml'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { stopNode } from '../../../src/cli/dev/local-node.ts'
import { NodeClient } from '../../../src/node/host/node-client.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { allGuides, guidesForSettingsFile } from '../../support/manual/guides.ts'
import { Reader, readPage } from '../../support/manual/reader.ts'
import { freePort } from '../../support/network/free-port.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { DebianPostgres, requirePostgres } from '../../support/programs/debian-postgres.ts'

const host = '127.0.0.1'
/** The guides' password and token. */
const secret = 'change-me'

describe('guides of the manual on a node with a settings file', () => {
  const resources = new CleanupStack()
  let postgres: DebianPostgres
  let node: NodeProcess
  let reader: Reader
  /** Maps each port that the pages mention to the test's own. */
  const ports: Record<string, number> = {}
  const database = () => ({ host, port: postgres.port, user: 'troop', password: secret, database: 'troop' })

  before(async function () {
    const bin = requirePostgres(this)
    postgres = await DebianPostgres.primary(bin)
    resources.defer('Postgres', () => postgres.remove())
    await postgres.query(`alter role troop password '${secret}'`)
    await postgres.query('create database troop')
    const upstream = resources.use('upstream', await new Upstream().start())
    Object.assign(ports, { 5432: postgres.port, 8009: upstream.port })
    for (const shown of [7390, 8000, 8002, 8005, 8090, 8099, 8100, 8443]) ports[shown] = await freePort()
    node = await NodeProcess.start(database(), {
      proxy_listen: `${host}:${ports[8000]}`,
      proxy_listen_ssl: `${host}:${ports[8443]}`,
      admin_listen: `${host}:${ports[8002]}`,
      cluster: patientCluster,
    })
    resources.defer('node', () => node.remove())
    const dir = join(node.dir, 'home')
    await Promise.all([mkdir(dir), mkdir(join(node.dir, 'etc'))])
    const env = {
      PATH: [bin, process.env.PATH].join(delimiter),
      HOME: dir,
      TROOP_CONFIG: node.configPath,
      PGHOST: postgres.dir,
      PGPORT: String(postgres.port),
      PGUSER: 'troop',
      TROOP_ADMIN_TOKEN: secret,
    }
    reader = new Reader({ dir, env, localize, configure: (settings) => node.configure(settings) })
    // The nodes that guides start are not children of this process.
    for (const workingDir of ['work', 'work-edge'])
      resources.defer(workingDir, async () => void (await stopNode(join(node.dir, workingDir))))
    await resetEntities()
  })
  after(() => resources.release())

  function localize(page: string): string {
    return (
      page
        .replace(/\b\d{4}\b/g, (port) => String(ports[port] ?? port))
        .replace(/cp\.example\.com|0\.0\.0\.0/g, host)
        .replaceAll('/etc/troop', join(node.dir, 'etc'))
        .replaceAll('/var/lib/troop', join(node.dir, 'work'))
        // The writes of hybrid.md must count a data plane, also on a busy machine.
        .replace(/^cluster:\n/m, `$&${stringify(patientCluster).replace(/^(?=.)/gm, '  ')}`)
        .replace(/^role: data_plane\n/m, `$&cluster: ${JSON.stringify(patientCluster)}\n`)
    )
  }

  async function reloadWith(settings: JsonObject): Promise<void> {
    await node.configure(settings)
    const client = (await NodeClient.find(join(node.dir, 'work'))) ?? expect.fail('the node has ended')
    await client.withConnection((control) => control.reload())
  }

  /** Leaves one service with a route, and deletes all other entities. */
  async function resetEntities(): Promise<void> {
    const routes = [{ name: 'orders', paths: ['/orders'] }]
    const services = [{ name: 'orders', url: `http://${host}:${ports[8009]}`, routes }]
    const files = [{ name: 'kong.json', text: JSON.stringify({ _format_version: '3.0', services }) }]
    const headers = { authorization: `Bearer ${secret}` }
    const answer = await node.askGateway('POST', '/config/apply', { files, prune: true }, headers)
    expect(answer.status, answer.text).to.equal(200)
  }

  it('mentions only metrics that exist, in all guides and in the file of alerts', () => {
    const alerts = '../deploy/alerts.yml'
    expect(parse(readPage(alerts)).groups).to.not.be.empty
    const reference = readPage('../reference/metrics.md')
    for (const name of [...allGuides, alerts].flatMap((file) => readPage(file).match(/\btroop_\w+/g) ?? []))
      expect(reference).to.match(new RegExp(`\`${name.replace(/_bucket$/, '')}\\b`))
  })

  // No range of an undo may span an activation of the keyring, and hybrid.md leaves a control plane. So
  // these two come last.
  const last = ['keyring.md', 'hybrid.md']

  for (const guide of [...guidesForSettingsFile.filter((guide) => !last.includes(guide)), 'keyring.md']) {
    it(`gives the output of ${guide}`, async () => {
      if (readPage(guide).includes('You need a gateway with [users]'))
        await reloadWith({ enforce_rbac: true, admin_api_token: secret })
      try {
        await reader.follow(guide)
      } finally {
        await resetEntities()
        await reloadWith({})
      }
    })
  }

  it('gives the output of hybrid.md', () => reader.follow('hybrid.md'))
})
