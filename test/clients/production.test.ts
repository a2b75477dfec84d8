// Runs the files and commands of docs/start/production.md with Postgres, three nodes and HAProxy, and then
// the guides that begin with that cluster. Addresses, ports and folders are mapped to
// this machine. The test takes the place of systemd, of the installation and of postgresql.conf, and HAProxy
// keeps the user of the test.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { parse, stringify } from 'yaml'
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { blocksOf } from '../support/manual/code-blocks.ts'
import { guidesForProduction } from '../support/manual/guides.ts'
import { Reader, readPage } from '../support/manual/reader.ts'
import { freePort } from '../support/network/free-port.ts'
import { troopProgram } from '../support/node/bundle.ts'
import { patientCluster, send } from '../support/node/node-process.ts'
import { type QueriedNode, untilAllNodesCounted, untilDatastoreResponds } from '../support/node/recovery.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { requireProgram, skipWithout } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { eventually, until } from '../support/wait.ts'

const production = blocksOf('docs/start/production.md')
const hosts = ['127.0.0.11', '127.0.0.12', '127.0.0.13'] as const
const callOrders = 'curl -sS --cacert gateway.crt --connect-to ::10.0.0.5:443 https://api.example.com/orders'

describe('the set-up for production in the manual @slow', () => {
  const resources = new CleanupStack()
  /** Keyed by the ports that the manual uses. */
  const ports: Record<string, number> = {}
  let dir: string
  let haproxy: ServerProcess
  let postgres: DebianPostgres
  let postgresDir: string
  /** Standard output and standard error of each node, which systemd gives to the journal. */
  const journals: Record<string, string> = {}

  before(async function () {
    if (process.platform !== 'linux') skipWithout(this, 'a loopback network with several addresses')
    for (const name of ['curl', 'openssl', 'psql']) requireProgram(this, name)
    const program = requireProgram(this, 'haproxy')
    postgresDir = requirePostgres(this)
    dir = await mkdtemp(join(tmpdir(), 'troop-production-'))
    resources.defer('directory', () => rm(dir, { recursive: true, force: true }))
    const launcher = `#!/bin/sh\nexec '${process.execPath}' '${troopProgram}' "$@"\n`
    await writeFile(join(dir, 'troop'), launcher, { mode: 0o755 })
    for (const port of [80, 7946, 8000, 8002, 8100, 8443, 8444]) ports[port] = await freePort()
    ports[9000] = resources.use('service', await new Upstream().start()).port

    await run(production('openssl req'))
    await startPostgres(postgresDir)
    for (const host of hosts) await startNode(host)
    await run('troop cluster reachability')
    haproxy = await ServerProcess.start(program, (port) => {
      ports[443] = port
      const config = mapped(production('# haproxy.cfg')).replace(/^ +(user|group) .*\n/gm, '')
      // On a starved machine, a healthy node can take more than a second for a check.
      writeFileSync(join(dir, 'haproxy.cfg'), config.replace('defaults\n', '$&  timeout check 30s\n'))
      return ['-db', '-n', '200', '-f', join(dir, 'haproxy.cfg')]
    })
    resources.use('HAProxy', haproxy)
    await writeFile(join(dir, 'kong.yml'), mapped(production('# kong.yml')))
    await run(production('troop config apply'))
  })
  after(() => resources.release())

  it("forwards the client's address, protocol and port to the service", async () => {
    const { headers } = JSON.parse(await run(`${callOrders} --interface 127.0.0.99`))
    expect(headers).to.include({
      'x-real-ip': '127.0.0.99',
      'x-forwarded-proto': 'https',
      'x-forwarded-port': '443',
    })
  })

  it('requires a token at the Admin API, whose certificate verifies, and lets a read-only user only read', async () => {
    const call =
      "curl -sS -o /dev/null -w '%{http_code} ' --cacert admin.crt https://10.0.0.12:8444/consumers"
    await run('troop users add oncall --role read-only > oncall.token')
    const asOncall = `${call} -H "Kong-Admin-Token: $(cat oncall.token)"`
    expect(await run(`${call}; ${asOncall}; ${asOncall} -d username=eve`)).to.equal('401 200 403 ')
  })

  it('writes both access logs to the journal, as JSON', async () => {
    await run(`${callOrders}/logged`)
    await eventually(() => {
      const lines = Object.values(journals).flatMap((journal) => journal.match(/^\{.*"uri".*\}$/gm) ?? [])
      const records = lines.map((line) => JSON.parse(line))
      expect(records.find(({ uri }) => uri === '/orders/logged')).to.include({ route: 'orders', status: 200 })
      expect(records.find(({ uri }) => uri === '/config/apply')).to.include({ user: 'user:anna' })
    })
  })

  for (const guide of guidesForProduction) {
    it(`produces the output shown in ${guide}, and still serves`, async () => {
      const token = (await run('cut -d: -f2 emergency.tokens')).trim()
      await untilHealthy(token, `reader-of-${guide}`)
      if (guide === 'lost-database.md') await postgres.query('drop database troop with (force)')
      const reader = readerWith(token)
      // After a restart, the node is not a child of this process.
      if (guide === 'upgrade.md')
        resources.defer('restarted node', async () => void (await run('troop stop || true')))
      await reader.follow(guide)
      for (const host of hosts.slice(1)) {
        const direct = callOrders.replace('10.0.0.5:443', `${host}:8443 --haproxy-protocol -i`)
        expect(await run(direct)).to.match(/^HTTP\/2 200/)
      }
    })
  }

  it('adds a fourth node as nodes.md describes, and removes it after a stop and after a crash', async () => {
    const fourth = '127.0.0.14'
    const token = (await run('cut -d: -f2 emergency.tokens')).trim()
    const reader = readerWith(token)
    const [, adding = '', stopping = '', ...rest] = readPage('nodes.md').split(/^## /m)
    const addConsumer = (name: string) =>
      run(`curl -si -H 'Kong-Admin-Token: ${token}' -d username=${name} 10.0.0.11:8002/consumers`)
    await untilHealthy(token, 'before-the-fourth')

    await startNode(fourth)
    await reader.followPassage(adding)
    expect(await addConsumer('after-the-join')).to.include('Applied: 4/4')
    await readerWith(token, fourth).followPassage(stopping)
    expect(await addConsumer('after-the-stop')).to.include('Applied: 3/3')

    const kill = await startNode(fourth)
    await kill()
    expect(await addConsumer('after-the-crash')).to.include('Applied: 3/4')
    await reader.followPassage(rest.join(''))
    expect(await addConsumer('after-the-removal')).to.include('Applied: 3/3')
  })

  it('loses no request while a node stops', async () => {
    const earlier = haproxy.output.length
    const stopping = run(`TROOP_CONFIG=${join(dir, hosts[1], 'troop.yml')} ${unitCommand('ExecStop')}`)
    const call = async () => expect(await run(`${callOrders} -i`)).to.match(/^HTTP\/2 200/)
    const calling = until(async () => {
      await call()
      return haproxy.output.includes('https/gw-2 is DOWN', earlier)
    })
    await Promise.all([stopping, calling])
    for (const _ of hosts) await call()
  })

  /** Works on a node, where `sudo -u postgres` reaches the database server. */
  function readerWith(token: string, host: string = hosts[0]): Reader {
    const { env } = processOptions(host)
    const superuser = { PGHOST: postgres.dir, PGPORT: String(postgres.port), PGUSER: 'postgres' }
    const tls = { PGSSLMODE: 'verify-full', PGSSLROOTCERT: join(dir, 'db.crt') }
    const settings = parse(mapped(production('# troop.yml'), host))
    return new Reader({
      dir,
      env: { ...env, ...superuser, ...tls, TROOP_ADMIN_TOKEN: token },
      localize: (page) =>
        mapped(page.replaceAll('127.0.0.1', host), host)
          .replace('db.example.com', '127.0.0.1')
          .replace('PGPASSWORD=change-me', 'PGPASSWORD=$(cat db.password)'),
      configure: (added) => writeFile(env.TROOP_CONFIG, stringify({ ...settings, ...added })),
    })
  }

  /** The guides begin with a healthy cluster, and the previous one may have disturbed it. */
  async function untilHealthy(token: string, username: string): Promise<void> {
    const headers = { authorization: `Bearer ${token}` }
    const askedNode = (host: string): QueriedNode => ({
      dir: join(dir, host),
      askGateway: (method, path, body) => send(method, `http://${host}:${ports[8002]}${path}`, body, headers),
    })
    const [first, nodes] = [askedNode(hosts[0]), hosts.map(askedNode)]
    for (const node of nodes) await untilDatastoreResponds(node)
    // A node that has a change from after a restore has loaded all rows again.
    expect((await first.askGateway('POST', '/consumers', { username })).status).to.equal(201)
    await untilAllNodesCounted(nodes)
    await eventually(async () =>
      expect((await first.askGateway('GET', '/health')).body.copy).to.equal('complete'),
    )
  }

  /** @param host  the machine that reads the text */
  function mapped(text: string, host = '127.0.0.1'): string {
    return text
      .replace(/\b10\.0\.0\.(5|20|30)\b/g, '127.0.0.1')
      .replaceAll('10.0.0.', '127.0.0.')
      .replaceAll('0.0.0.0', host)
      .replace(/(?<=:|port |PORT=)\d+\b/g, (port) => String(ports[port] ?? port))
      .replaceAll('/etc/troop', join(dir, host))
      .replaceAll('/var/lib/troop', join(dir, host, 'work'))
  }

  /** Moves the default listeners to free ports, and allows for a machine that runs other tests. */
  function processOptions(host: string) {
    const env = {
      PATH: [dir, postgresDir, process.env.PATH].join(delimiter),
      HOME: dir,
      TROOP_CONFIG: join(dir, host, 'troop.yml'),
      TROOP_ADMIN_LISTEN: `${host}:${ports[8002]}`,
      TROOP_ADMIN_API_LISTEN: 'off',
      TROOP_CLUSTER_LISTEN_RPC: '127.0.0.1:0',
      TROOP_WORKERS: '1',
      TROOP_CLUSTER_ACK_TIMEOUT: patientCluster.ack_timeout,
      TROOP_CLUSTER_SUSPICION_TIMEOUT: patientCluster.suspicion_timeout,
    }
    return { cwd: dir, env }
  }

  /** Runs commands on the first node. Their output must have the text of each comment line. */
  async function run(commands: string): Promise<string> {
    const { stdout } = await promisify(execFile)('sh', ['-euc', mapped(commands)], processOptions(hosts[0]))
    for (const [, line] of commands.matchAll(/^# (.*)$/gm)) expect(stdout, stdout).to.include(line)
    return stdout
  }

  async function startPostgres(bin: string): Promise<void> {
    const server = await DebianPostgres.primary(bin, [mapped(production('# pg_hba.conf'))])
    resources.defer('Postgres', () => server.remove())
    postgres = server
    ports[5432] = server.port
    // The page needs the superuser's name for an ordinary user.
    await server.query('create user postgres superuser')
    const psql = `psql -v ON_ERROR_STOP=1 -h ${server.dir} -p ${server.port} -U postgres`
    await run(`${psql} -c 'alter user troop rename to founder'`)
    await run(production('create database').replace('sudo -u postgres psql', psql))
    await server.stop()
    await writeFile(join(server.dir, 'chain.pem'), await readFile(join(dir, 'db.crt')))
    await writeFile(join(server.dir, 'key.pem'), await readFile(join(dir, 'db.key')))
    await server.start()
  }

  /** Resolves with a function that kills the node. */
  async function startNode(host: string): Promise<() => Promise<void>> {
    await mkdir(join(dir, host), { recursive: true })
    await writeFile(join(dir, 'troop.yml'), mapped(production('# troop.yml'), host))
    const [, files] = /-m 640 (.*) \/etc\/troop/.exec(production('useradd')) ?? []
    await run(`cp ${files} ${host}`)
    // As under systemd, the output is a socket, which no program can open by the name /dev/stdout.
    const node = spawn('sh', ['-c', `exec ${unitCommand('ExecStart')} 2>&1`], processOptions(host))
    journals[host] = ''
    node.stdout.setEncoding('utf8').on('data', (text) => {
      journals[host] += text
    })
    const ended = once(node, 'exit')
    const kill = async () => {
      node.kill('SIGKILL')
      await ended
    }
    resources.defer(host, kill)
    await until(async () => {
      if (node.exitCode !== null) throw new Error(journals[host])
      const response = await fetch(`http://${host}:${ports[8100]}/ready`).catch(() => undefined)
      await response?.text()
      return response?.ok === true
    })
    return kill
  }
})

function unitCommand(name: string): string {
  const [, command] = new RegExp(`^${name}=(.*)$`, 'm').exec(production('# troop.service')) ?? []
  return command ?? expect.fail(`the unit lacks ${name}`)
}
