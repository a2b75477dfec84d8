// Two containers on one volume, with the embedded Postgres. The cases build on each other.
import { chmod, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { kongProgram, troopProgram } from '../../support/node/bundle.ts'
import { type CommandResult, Namespaces, requireNamespaces } from '../../support/programs/namespaces.ts'
import { requireProgram } from '../../support/programs/program.ts'

const consumers = 'http://127.0.0.1:8001/consumers'
const writeIntervalMs = 500

describe('two containers on one volume', () => {
  let volume: string
  let first: Namespaces
  let second: Namespaces
  const containers: Namespaces[] = []
  const confirmed: string[] = []

  before(async function () {
    requireNamespaces(this)
    requireProgram(this, 'curl')
    // Not `serverPlace`: its cleanup signals the pid in postmaster.pid, which identifies another process
    // outside the container.
    volume = await mkdtemp(join(tmpdir(), 'troop-volume-'))
    await chmod(volume, 0o755)
    first = await startContainer('first')
    second = await startContainer('second')
    expectSuccess(await troop(first, 'start'))
    await write(first)
  })

  after(async () => {
    await Promise.all(containers.map((container) => container.kill()))
    if (volume) await rm(volume, { recursive: true })
  })

  it('reject a one-off command that would start a second Postgres', async () => {
    const exported = join(volume, 'export.yml')
    expectRejection(
      await second.exec(process.execPath, kongProgram, 'config', 'db_export', exported),
      /Postgres/,
    )
    await write(first)
  })

  it("reject a command that sees the server's processes but cannot reach its port", async () => {
    const command = [process.execPath, troopProgram, 'migrations', 'up']
    expectRejection(await first.execIn(['--pid', '--mount'], 'unshare', '--net', ...command), /Postgres/)
  })

  it("refuse to start, stop or show the other container's node, and leave its files alone", async () => {
    const readFiles = () =>
      Promise.all(['troop.lock', 'troop.pid', 'control.json'].map((name) => readFile(join(volume, name))))
    const before = await readFiles()
    for (const command of ['start', 'stop', 'restart'])
      expectRejection(await troop(second, command), /a node is running/)
    const status = await troop(second, 'status', '--json')
    expect(status.code).to.equal(1)
    expect(status.output).to.include('"state": "elsewhere"')
    expect(await readFiles()).to.deep.equal(before)
    await write(first)
  })

  it('do not start while a 0.3.0 server, which has no lock, is writing to the volume', async () => {
    const commandLine = join(volume, 'postgres/data/postmaster.opts')
    const marked = await readFile(commandLine, 'utf8')
    await writeFile(commandLine, marked.replace('troop.has_lock', 'other'))
    await expectRefusalWithoutLock().finally(() => writeFile(commandLine, marked))
  })

  it(
    'do not start while a server whose lock file was deleted is writing to the volume',
    expectRefusalWithoutLock,
  )

  it('do not start a node while Postgres outlives the killed node that started it', async () => {
    const pid = (await readFile(join(volume, 'troop.pid'), 'utf8')).trim()
    expectSuccess(await first.exec('sh', '-c', `kill -9 ${pid} && flock ${join(volume, 'troop.lock')} true`))
    expectRejection(await troop(second, 'start'), /Postgres/)
  })

  it('can start the second after the first is killed, and the first then refuses to start', async () => {
    await first.kill()
    expectSuccess(await troop(second, 'start'))
    await write(second)
    first = await startContainer('first')
    expectRejection(await troop(first, 'migrations', 'up'), /Postgres/, 'second')
    await write(second)
  })

  it('keep every confirmed write after a stop and a start in the other container', async () => {
    expectSuccess(await troop(second, 'stop'))
    expectSuccess(await troop(first, 'start'))
    const { data } = JSON.parse((await curl(first, `${consumers}?size=1000`)).output)
    expect(data.map(({ username }: { username: string }) => username)).to.have.members(confirmed)
  })

  async function expectRefusalWithoutLock(): Promise<void> {
    const lock = join(volume, 'postgres/server.lock')
    await rename(lock, `${lock}.away`)
    const migrating = troop(second, 'migrations', 'up')
    // Heartbeats would do, but take ten seconds.
    while (!(await Promise.race([migrating, systemClock.sleep(writeIntervalMs)]))) await write(first)
    const { code, output } = await migrating
    await rename(`${lock}.away`, lock)
    expect(output, output).to.include('in use by another container, with an older version')
    expect(code).to.equal(1)
  }

  async function startContainer(name: string): Promise<Namespaces> {
    const { PATH, NODE_COMPILE_CACHE } = process.env
    const settings = { KONG_PREFIX: volume, TROOP_KONG_ENV: 'true', TROOP_WORKERS: '1' }
    const container = await Namespaces.start(name, { PATH, NODE_COMPILE_CACHE, HOME: volume, ...settings })
    containers.push(container)
    return container
  }

  async function write(container: Namespaces): Promise<void> {
    const username = `consumer-${confirmed.length}`
    expectSuccess(await curl(container, consumers, '--data', `username=${username}`))
    confirmed.push(username)
  }
})

function troop(container: Namespaces, ...words: readonly string[]): Promise<CommandResult> {
  return container.exec(process.execPath, troopProgram, ...words)
}

function curl(container: Namespaces, ...words: readonly string[]): Promise<CommandResult> {
  return container.exec('curl', '--silent', '--show-error', '--fail', ...words)
}

function expectSuccess({ code, output }: CommandResult): void {
  expect(code, output).to.equal(0)
}

function expectRejection({ code, output }: CommandResult, subject: RegExp, holder = 'first'): void {
  expect(output, output).to.match(subject).and.include(`another container, with the host name ${holder}`)
  expect(output).to.include('docker exec')
  expect(code).to.equal(1)
}
