// `sudo troop restart` and `sudo troop start` on the node of another user, as production.md sets it up.
import { execFile } from 'node:child_process'
import { chmod, chown, copyFile, mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { bundleProgram } from '../../support/node/bundle.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { requireProgram, skipWithout } from '../../support/programs/program.ts'

const nobody = 65534

describe("root managing another user's node", () => {
  const resources = new AsyncDisposableStack()
  let node: NodeProcess
  let workingDir: string
  let runtime: string
  let troop: (command: string) => Promise<string>

  before(async function () {
    if (process.getuid?.() !== 0) skipWithout(this, 'root')
    const setpriv = requireProgram(this, 'setpriv')
    // The checkout and its Node may lie in a folder that only root may enter.
    const dir = resources.adopt(await mkdtemp(join(tmpdir(), 'troop-installed-')), (made) =>
      rm(made, { recursive: true }),
    )
    await chmod(dir, 0o755)
    const [program = ''] = Object.values(await bundleProgram(dir))
    runtime = join(dir, 'node')
    await copyFile(process.execPath, runtime)
    const database = resources.adopt(await testDatabase(), (made) => made.drop())
    const through = [setpriv, `--reuid=${nobody}`, `--regid=${nobody}`, '--clear-groups']
    node = resources.adopt(await NodeProcess.prepare(database, {}, { program, runtime, through }), (made) =>
      made.remove(),
    )
    workingDir = join(node.dir, 'work')
    await chown(node.dir, nobody, nobody)
    await node.launch()
    troop = async (command) =>
      (await promisify(execFile)(runtime, [program, command, '-c', node.configPath])).stdout
    resources.defer(() =>
      troop('stop').then(
        () => {},
        () => {},
      ),
    )
  })
  after(() => resources.disposeAsync())

  it('restarts it as that user, and warns of the supervisor before the stop', async () => {
    expect(await troop('restart')).to.match(
      /\[WARN\] .*the new one will not be supervised: to keep it supervised, restart it through the.*\[OK\] Stopped.*\[OK\] Started/s,
    )
    const pid = Number(await readFile(join(workingDir, 'troop.pid'), 'utf8'))
    expect(pid).to.not.equal(node.pid)
    expect(await readFile(`/proc/${pid}/status`, 'utf8'))
      .to.match(new RegExp(`^Uid:(\\s+${nobody}){4}$`, 'm'))
      .and.match(new RegExp(`^Gid:(\\s+${nobody}){4}$`, 'm'))
      .and.not.match(/^Groups:.*\b0\b/m)
    for (const path of [
      'troop.pid',
      ...(await readdir(join(workingDir, 'logs'))).map((name) => `logs/${name}`),
    ])
      expect((await stat(join(workingDir, path))).uid, path).to.equal(nobody)
  })

  it('restarts a node in the background without a warning', async () => {
    expect(await troop('restart'))
      .to.include('[OK] Started')
      .and.not.include('[WARN]')
  })

  it('does not stop a node whose user may not open one of its ports', async function () {
    const portMin = Number(await readFile('/proc/sys/net/ipv4/ip_unprivileged_port_start', 'utf8'))
    // Containers often let every user open all ports.
    if (portMin <= 80) this.skip()
    await node.configure({ proxy_listen: '127.0.0.1:80' })
    const output = await troop('restart').catch(({ stdout, stderr }) => stdout + stderr)
    await node.configure({})
    expect(output)
      .to.match(/Not restarted: .*ports below 1024/)
      .and.not.include('Stopped')
  })

  it('restarts a node whose program has the right to open low ports', async function () {
    await promisify(execFile)(requireProgram(this, 'setcap'), ['cap_net_bind_service=+ep', runtime])
    // The address is this process's own, since the system hands out no free port below 1024.
    await node.configure({ proxy_listen: `127.80.${(process.pid >> 8) % 256}.${process.pid % 256}:981` })
    const output = await troop('restart').catch(({ stdout, stderr }) => stdout + stderr)
    await node.configure({})
    expect(output).to.include('[OK] Started')
  })

  it("warns before it starts a node as root in that user's directory", async () => {
    await troop('stop')
    expect(await troop('start')).to.match(/\[WARN\] \S+ belongs to another user.*Setting working directory/s)
  })
})
