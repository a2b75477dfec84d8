// Control planes and data planes with the variables and commands that Kong's users have.
import { readFile } from 'node:fs/promises'
import type { Server } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { testDatabase } from '../support/datastore/postgres.ts'
import { OpensslIssuer } from '../support/network/issuing.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { type Container, ContainerNode } from './support/container-node.ts'
import { openPostgresSocket } from './support/postgres-socket.ts'
import { Sandbox } from './support/sandbox.ts'

type Variables = Record<string, string>

const admin = 'http://127.0.0.1:8001'
const hello = 'http://127.0.0.1:8000/hello'

/** Both nodes run in one network here, so the data plane needs other ports. */
const besideControlPlane = { KONG_STATUS_LISTEN: '0.0.0.0:8101', TROOP_CLUSTER_LISTEN_RPC: '127.0.0.1:0' }

const [controlReady, dataReady] = ['8100', '8101'].map((port) => `http://127.0.0.1:${port}/status/ready`) as [
  string,
  string,
]

/** Gives the `describe` a network, and the variables that lead from there to a new database. */
function inSandbox(): { sandbox: Sandbox; postgres: Variables } {
  const shared = {} as ReturnType<typeof inSandbox>
  let socket: Server
  before(async function () {
    requireProgram(this, 'openssl')
    shared.sandbox = await Sandbox.start(this)
    const server = await testDatabase()
    socket = await openPostgresSocket(shared.sandbox.dir, server)
    shared.postgres = {
      KONG_DATABASE: 'postgres',
      KONG_PG_HOST: shared.sandbox.dir,
      KONG_PG_USER: server.user,
      KONG_PG_PASSWORD: server.password,
      KONG_PG_DATABASE: server.database,
      KONG_PG_TIMEOUT: '60000',
      TROOP_CLUSTER_ACK_TIMEOUT: '30s',
    }
  })
  after(async () => {
    socket?.close()
    await shared.sandbox?.stop()
  })
  return shared
}

/** Adds a route that responds with 418, and returns the head of the last response. */
async function addHello(node: ContainerNode): Promise<string> {
  await node.ask(`${admin}/routes`, '--data', 'name=hello&paths[]=/hello')
  const plugin = 'name=request-termination&config.status_code=418'
  return (await node.ask(`${admin}/routes/hello/plugins`, '--include', '--data', plugin)).body
}

describe("the two hybrid examples of Kong's chart", () => {
  const shared = inSandbox()
  const secret = '/etc/secrets/kong-cluster-cert'
  const logs = ['ADMIN', 'ADMIN_GUI', 'PORTAL_API', 'PROXY'].flatMap((name) => [
    [`KONG_${name}_ACCESS_LOG`, '/dev/stdout'],
    [`KONG_${name}_ERROR_LOG`, '/dev/stderr'],
  ])
  const ofBoth: Variables = {
    ...Object.fromEntries(logs),
    KONG_CLUSTER_CERT: `${secret}/tls.crt`,
    KONG_CLUSTER_CERT_KEY: `${secret}/tls.key`,
    KONG_LUA_PACKAGE_PATH: '/opt/?.lua;/opt/?/init.lua;;',
    KONG_NGINX_DAEMON: 'off',
    KONG_NGINX_WORKER_PROCESSES: '2',
    KONG_PREFIX: '/var/kong_prefix/',
    KONG_PROXY_LISTEN: '0.0.0.0:8000, [::]:8000, 0.0.0.0:8443 http2 ssl, [::]:8443 http2 ssl',
    KONG_PROXY_STREAM_ACCESS_LOG: '/dev/stdout basic',
    KONG_PROXY_STREAM_ERROR_LOG: '/dev/stderr',
    KONG_ROUTER_FLAVOR: 'traditional',
    KONG_STATUS_ACCESS_LOG: 'off',
    KONG_STATUS_ERROR_LOG: '/dev/stderr',
    KONG_STATUS_LISTEN: '0.0.0.0:8100, [::]:8100',
    KONG_STREAM_LISTEN: 'off',
    TROOP_PROXY_DRAIN_DELAY: '0s',
  }
  const ofControlPlane = {
    KONG_ROLE: 'control_plane',
    KONG_ADMIN_LISTEN: '0.0.0.0:8001, [::]:8001, 0.0.0.0:8444 http2 ssl, [::]:8444 http2 ssl',
    KONG_CLUSTER_LISTEN: '0.0.0.0:8005 ssl, [::]:8005 ssl',
  }
  const ofDataPlane = {
    KONG_ROLE: 'data_plane',
    KONG_ADMIN_LISTEN: '127.0.0.1:8444 http2 ssl, [::1]:8444 http2 ssl',
    KONG_CLUSTER_CONTROL_PLANE: '127.0.0.1:8005',
    KONG_CLUSTER_LISTEN: 'off',
    KONG_DATABASE: 'off',
    KONG_LUA_SSL_TRUSTED_CERTIFICATE: `${secret}/tls.crt`,
    KONG_PORT_MAPS: '80:8000, 443:8443',
    ...besideControlPlane,
  }
  let files: Container['files']
  let control: ContainerNode
  let data: ContainerNode

  function launch(line: string, env: Variables, former?: ContainerNode): Promise<ContainerNode> {
    const container = {
      args: line.split(' '),
      env: { ...ofBoth, ...env },
      folders: ['/var/kong_prefix'],
      files,
    }
    return ContainerNode.launch(shared.sandbox, container, former)
  }

  async function expectCode(code: number, ...call: Parameters<typeof launch>): Promise<ContainerNode> {
    const command = await launch(...call)
    expect(await command.exitCode(), await command.printed(/^/)).to.equal(code)
    return command
  }

  before(async () => {
    // The chart's manual makes this kind of pair, and so does Kong's own `gen_cert`.
    const [cert, key] = [join(shared.sandbox.dir, 'crt'), join(shared.sandbox.dir, 'key')]
    const words =
      'req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:secp384r1 -days 1095 -subj /CN=kong_clustering'
    await runProgram('openssl', ...words.split(' '), '-out', cert, '-keyout', key)
    files = {
      [`${secret}/tls.crt`]: await readFile(cert, 'utf8'),
      [`${secret}/tls.key`]: await readFile(key, 'utf8'),
    }
  })

  it('keep a data plane alive but not ready until it has a control plane', async () => {
    data = await launch('kong docker-start', ofDataPlane)
    await data.answers('http://127.0.0.1:8101/status', 200)
    expect((await data.ask(dataReady)).status).to.equal(503)
  })

  it('pass the migration job and the init container, and then make both planes ready', async () => {
    const env = { ...ofControlPlane, ...shared.postgres }
    await expectCode(0, 'kong migrations bootstrap', env)
    const waitForDb = { ...env, KONG_NGINX_DAEMON: 'on', KONG_KEYRING_ENABLED: 'off' }
    await expectCode(0, 'kong stop', waitForDb, await expectCode(0, 'kong start', waitForDb))
    control = await launch('kong docker-start', env)
    await control.answers(controlReady, 200)
    await data.answers(dataReady, 200)
  })

  it('count the data plane in a write, and not the node of the init container', async () => {
    await control.shows(`${admin}/cluster?status=alive`, /"total":2/)
    expect(await addHello(control)).to.match(/^x-troop-applied: 2\/2\r$/im)
    expect((await data.ask(hello)).status).to.equal(418)
  })

  it("let a data plane pass a start script's migrations, but not reset them", async () => {
    await expectCode(0, 'kong migrations bootstrap', ofDataPlane, data)
    const reset = await expectCode(1, 'kong migrations reset --yes', ofDataPlane, data)
    await reset.printed(/run the command on a control plane/)
  })

  it("report a data plane as healthy, and stop it through its pod's lifecycle hook", async () => {
    await expectCode(0, 'kong health', ofDataPlane, data)
    await expectCode(0, 'kong quit --wait=0', ofDataPlane, data)
    expect(await data.exitCode(), await data.printed(/^/)).to.equal(0)
  })
})

describe('a Kong compose file for hybrid mode with a CA', () => {
  const shared = inSandbox()
  let issuing: OpensslIssuer
  before(() => {
    issuing = new OpensslIssuer()
  })
  after(() => issuing?.stop())

  it('links the planes with certificates from variables, using the trusted certificate instead of cluster_ca_cert', async () => {
    const by = issuing.authority('Gateways')
    const launch = (name: string, env: Variables) => {
      const { cert, key } = issuing.issue(`/CN=${name}`, { by })
      const own = { KONG_CLUSTER_MTLS: 'pki', KONG_CLUSTER_CERT: cert, KONG_CLUSTER_CERT_KEY: btoa(key) }
      const container = { env: { ...own, ...env, TROOP_WORKERS: '1' }, folders: ['/var/lib/troop'] }
      return ContainerNode.launch(shared.sandbox, { ...container, files: { '/etc/kong/ca.pem': by.cert } })
    }
    const control = await launch('kong-cp', {
      ...shared.postgres,
      KONG_ROLE: 'control_plane',
      KONG_CLUSTER_CA_CERT: by.cert,
      KONG_CLUSTER_TELEMETRY_LISTEN: '0.0.0.0:8006',
    })
    const data = await launch('kong-dp', {
      KONG_ROLE: 'data_plane',
      KONG_DATABASE: 'off',
      KONG_CLUSTER_CONTROL_PLANE: '127.0.0.1:8005',
      KONG_CLUSTER_SERVER_NAME: 'kong-cp',
      KONG_LUA_SSL_TRUSTED_CERTIFICATE: '/etc/kong/ca.pem',
      ...besideControlPlane,
    })
    await data.answers(dataReady, 200)
    await control.shows(`${admin}/cluster?status=alive`, /"total":2/)
    await addHello(control)
    expect((await data.ask(hello)).status).to.equal(418)
  })
})
