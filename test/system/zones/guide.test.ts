// Follows docs/guides/two-datacenters.md on two machines that are 40 ms apart. A machine is a set of
// namespaces, with the guide's address and a new cluster of Debian's Postgres. Its processes end with it.
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { expect } from 'chai'
import { stringify } from 'yaml'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { Reader, readPage } from '../../support/manual/reader.ts'
import { linkZones, requireZoneLink, type Zone, zones } from '../../support/network/zone-link.ts'
import { patientCluster, patientPostgres } from '../../support/node/node-process.ts'
import { requirePostgres } from '../../support/programs/debian-postgres.ts'
import { Namespaces } from '../../support/programs/namespaces.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { eventually } from '../../support/wait.ts'

/** Each machine gets these folders empty, so the guide leaves the host's Postgres and systemd alone. */
const ownFolders = ['/etc/postgresql', '/var/lib/postgresql', '/var/log/postgresql', '/run']

describe('the guide for two datacenters', () => {
  const resources = new CleanupStack()
  let readers: Record<Zone, Reader>

  before(async function () {
    requireZoneLink(this)
    for (const program of ['curl', 'pg_createcluster', 'runuser']) requireProgram(this, program)
    const version = basename(dirname(requirePostgres(this)))
    const [ams, fra] = await Promise.all([startMachine('ams', version), startMachine('fra', version)])
    resources.use('link', await linkZones({ ams: ams.pid, fra: fra.pid }))
    readers = { ams: ams.reader, fra: fra.reader }
  })
  after(() => resources.release())

  it('gives the output of the page, and leaves a Postgres standby that has the change made during the network cut', async () => {
    const [introduction, ...passages] = readPage('two-datacenters.md').split(/\*\*On (?=ams|fra|both)/)
    expect(introduction).not.to.include('```')
    for (const passage of passages) {
      const machines = zones.filter((zone) => passage.startsWith(zone) || passage.startsWith('both'))
      for (const zone of machines) await readers[zone].followPassage(passage)
    }
    const query = 'select pg_is_in_recovery(), name from gateway_plugins'
    await eventually(async () =>
      expect(await readers.fra.run(`runuser -u postgres -- psql troop -Atc '${query}'`)).to.equal(
        't|key-auth\n',
      ),
    )
  })

  /** @param version  the Postgres version */
  async function startMachine(zone: Zone, version: string): Promise<{ pid: string; reader: Reader }> {
    const dir = await mkdtemp(join(tmpdir(), `troop-${zone}-`))
    resources.defer(dir, () => rm(dir, { recursive: true, force: true }))
    await chmod(dir, 0o755)
    const env = {
      PATH: `${process.env.PATH}:/usr/sbin`,
      HOME: dir,
      TROOP_CONFIG: join(dir, 'troop.yml'),
      TROOP_WORKERS: '1',
      TROOP_CLUSTER_ACK_TIMEOUT: patientCluster.ack_timeout,
      TROOP_POSTGRES_CONNECT_TIMEOUT: patientPostgres.connect_timeout,
    }
    const machine = await Namespaces.start(zone, env)
    resources.defer(zone, () => machine.kill())
    const pid = await machine.initPid()
    const reader = new Reader({
      dir,
      env,
      through: ['nsenter', '--target', pid, '--pid', '--net', '--ipc', '--uts', '--mount', 'env', '-C', dir],
      localize: (page) =>
        page
          .replaceAll('sudo -u postgres', 'runuser -u postgres --')
          .replaceAll('/var/lib/troop', join(dir, 'work'))
          .replace(/\b15(?=[ /]main)/g, version),
      configure: (settings) => writeFile(env.TROOP_CONFIG, stringify(settings)),
    })
    for (const folder of ownFolders) await reader.run(`mount -n -t tmpfs tmpfs ${folder}`)
    // System V shared memory is freed with the namespaces, while files in /dev/shm would stay.
    await reader.run(`pg_createcluster ${version} main --start -o dynamic_shared_memory_type=sysv`)
    return { pid, reader }
  }
})
