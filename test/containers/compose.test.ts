// The compose file as Docker Compose reads it, and a real node with the variables that it gives.
import { access, writeFile } from 'node:fs/promises'
import type { Server } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { type TestDatabase, testDatabase } from '../support/datastore/postgres.ts'
import { testKey } from '../support/node/keyring.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { root } from '../support/sources.ts'
import { ContainerNode } from './support/container-node.ts'
import { openPostgresSocket } from './support/postgres-socket.ts'
import { Sandbox } from './support/sandbox.ts'

interface Service {
  readonly environment: Readonly<Record<string, string>>
  readonly hostname: string
  readonly networks: { default: { ipv4_address: string } }
  readonly ports: readonly { target: number; published: string; host_ip?: string }[]
  readonly volumes: readonly { source: string; target: string }[]
}

type Services = Record<'node-1' | 'node-2' | 'node-3' | 'postgres', Service>

const key = testKey('compose')
const address = '198.51.100.2'

describe('the compose file', () => {
  let sandbox: Sandbox
  let socket: Server
  let services: Services
  let node: ContainerNode

  before(async function () {
    requireProgram(this, 'docker-compose')
    sandbox = await Sandbox.start(this)
    const server = await testDatabase()
    services = await readServices(
      `POSTGRES_PASSWORD='${server.password}'\nADMIN_TOKEN=token\nKEYRING_KEYS=${key.text}\n`,
    )
    await addNetworkDevice()
    await standInForPostgres(server, services.postgres)
    node = await startNode(services['node-1'])
    await node.answers(`http://${address}:8100/ready`, 200)
  })
  after(async () => {
    socket?.close()
    await sandbox?.stop()
  })

  async function readServices(variables: string): Promise<Services> {
    const envFile = join(sandbox.dir, '.env')
    await writeFile(envFile, variables)
    const compose = ['-i', `PATH=${process.env.PATH}`, `HOME=${sandbox.dir}`, 'docker-compose']
    const files = ['--file', join(root, 'docs/deploy/compose.yaml'), '--env-file', envFile]
    return JSON.parse(await runProgram('env', ...compose, ...files, 'config', '--format', 'json')).services
  }

  /** A node advertises the address of its first network interface that is not the loopback. */
  async function addNetworkDevice(): Promise<void> {
    const commands = [
      'link add eth0 type veth peer name bridge0',
      `address add ${address}/24 dev eth0`,
      'link set bridge0 up',
      'link set eth0 up',
    ]
    for (const command of commands) await sandbox.run('containers', 'ip', ...command.split(' '))
  }

  /**
   * The server of the tests has the login already, and gets the database that the image of Postgres would
   * create.
   */
  async function standInForPostgres(server: TestDatabase, { environment }: Service): Promise<void> {
    expect(environment).to.include({ POSTGRES_USER: server.user, POSTGRES_PASSWORD: server.password })
    await server.query(`create database ${environment.POSTGRES_DB}`)
    socket = await openPostgresSocket(sandbox.dir, server)
  }

  function startNode({ environment, volumes }: Service): Promise<ContainerNode> {
    // The socket replaces the service's Docker hostname. A busy machine needs the longer timeouts.
    const standIns = {
      TROOP_POSTGRES_HOST: sandbox.dir,
      TROOP_POSTGRES_CONNECT_TIMEOUT: '60s',
      TROOP_POSTGRES_QUERY_TIMEOUT: '60s',
    }
    const folders = volumes.map(({ target }) => target)
    return ContainerNode.launch(sandbox, { env: { ...environment, ...standIns }, folders, files: {} })
  }

  /** The address in the first node to which a host port is mapped. */
  const behind = (port: number) =>
    `${address}:${services['node-1'].ports.find(({ published }) => Number(published) === port)?.target}`

  it('fails to start without its secrets', async () => {
    expect(await readServices('ADMIN_TOKEN=a').catch(String)).to.include('POSTGRES_PASSWORD is missing')
    expect(await readServices('POSTGRES_PASSWORD=a').catch(String)).to.include('ADMIN_TOKEN is missing')
  })

  it('gives three nodes the same settings, and each its own name, address, volume and ports', () => {
    const { postgres: _, ...others } = services
    const nodes = Object.values(others)
    for (const { environment } of nodes) expect(environment).to.deep.equal(services['node-1'].environment)
    expect(services).to.have.property(services['node-1'].environment.TROOP_POSTGRES_HOST as string)
    expect(new Set(nodes.map(({ hostname }) => hostname))).to.have.length(3)
    expect(new Set(nodes.map(({ networks }) => networks.default.ipv4_address))).to.have.length(3)
    expect(new Set(nodes.map(({ volumes }) => volumes[0]?.source))).to.have.length(3)
    expect(new Set(nodes.flatMap(({ ports }) => ports.map(({ published }) => published)))).to.have.length(9)
  })

  it('publishes the Admin API only to the local machine, and requires the token', async () => {
    const ports = Object.values(services).flatMap(({ ports = [] }) => ports)
    const hosts = ports.filter(({ target }) => target === 8001).map(({ host_ip }) => host_ip)
    expect(hosts).to.deep.equal(['127.0.0.1', '127.0.0.1', '127.0.0.1'])
    expect((await node.ask(`http://${behind(8001)}/routes`)).status).to.equal(401)
  })

  it('lets a node serve a new route on both published ports, and log the request', async () => {
    const post = (path: string, form: string) =>
      node.ask(`http://${behind(8001)}${path}`, '--oauth2-bearer', 'token', '--data', form)
    await post('/routes', 'name=hello&paths[]=/hello')
    await post('/routes/hello/plugins', 'name=request-termination&config.status_code=200')
    await node.answers(`http://${behind(8000)}/hello`, 200)
    expect((await node.ask(`https://${behind(8443)}/hello`, '--insecure')).status).to.equal(200)
    await node.printed(/"GET \/hello HTTP\/1.1" 200/)
  })

  it('encrypts the datastore with the keys in .env, and also works without keys', async () => {
    const { body } = await node.ask(`http://${behind(8001)}/keyring`, '--oauth2-bearer', 'token')
    expect(JSON.parse(body).active).to.equal(key.id)
    const { environment } = (await readServices('POSTGRES_PASSWORD=a\nADMIN_TOKEN=a'))['node-1']
    expect(environment.TROOP_KEYRING_KEYS).to.equal('')
  })

  it('keeps the name of a node on its volume', async () => {
    await access(node.place(`${services['node-1'].volumes[0]?.target}/node-name`))
  })
})
