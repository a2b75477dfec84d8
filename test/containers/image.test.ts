// The image, built from the Dockerfile by buildah and run by runc. The environments have the shapes of public
// compose files with Kong.
import { chmod, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.ts'
import { packageVersion } from '../../src/base/os/version.ts'
import { sitesCertificate, sitesCertificateKey } from '../support/network/certificate.ts'
import { kongSchema } from '../support/node/kong-database.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { requireProgram } from '../support/programs/program.ts'
import { until } from '../support/wait.ts'
import type { Container } from './support/container.ts'
import { imageLabels } from './support/dockerfile.ts'
import { Engine, type Reply } from './support/engine.ts'
import type { Service } from './support/runtime-spec.ts'
import { outerAddress, Sandbox } from './support/sandbox.ts'
import { DatabaseService, databasePassword, gatewayFile, startBackend } from './support/services.ts'

const key = 'key-of-the-shop'
const file = gatewayFile(key)
const orders = `http://${outerAddress}:8000/orders`
const pollMs = 100

const withoutDatabase = { KONG_DATABASE: 'off', KONG_DECLARATIVE_CONFIG: '/kong/kong.yml' }
const mountedFile = { '/kong/kong.yml': file }
const logsOnOutput = {
  KONG_PROXY_ACCESS_LOG: '/dev/stdout',
  KONG_ADMIN_ACCESS_LOG: '/dev/stdout',
  KONG_PROXY_ERROR_LOG: '/dev/stderr',
  KONG_ADMIN_ERROR_LOG: '/dev/stderr',
}
const withDatabase = {
  KONG_DATABASE: 'postgres',
  KONG_PG_HOST: 'db',
  KONG_PG_USER: 'kong',
  KONG_PG_PASSWORD: databasePassword,
}

describe('the image', () => {
  let sandbox: Sandbox | undefined
  let engine: Engine
  let backend: Container
  let database: DatabaseService
  /** The containers of the running test. */
  const containers: Container[] = []

  before(async function () {
    sandbox = await Sandbox.start(this)
    engine = await Engine.build(sandbox)
    backend = await startBackend(engine)
    database = await DatabaseService.start(engine)
  })

  afterEach(async function () {
    for (const container of containers.splice(0)) {
      await container.kill()
      if (this.currentTest?.isFailed()) console.log(container.output)
    }
  })

  after(async () => {
    await engine?.stop()
    await sandbox?.stop()
  })

  describe("as a drop-in replacement for Kong's image", () => {
    it('serves a mounted file, logs requests, and hides an Admin API without a token from other machines', async () => {
      const gateway = await startGateway({
        environment: {
          ...withoutDatabase,
          ...logsOnOutput,
          KONG_ADMIN_LISTEN: '0.0.0.0:8001, 0.0.0.0:8444 ssl',
        },
        files: mountedFile,
      })
      await expectOrders()
      await gateway.waitForOutput(/"GET \/orders HTTP\/1\.1" 200 /)
      expect((await engine.curl('https://127.0.0.1:8444/services/orders')).status).to.equal(200)
      expect((await engine.curl('http://127.0.0.1:8001/services/orders')).status).to.equal(200)
      expect((await engine.curl(`http://${outerAddress}:8001/services/orders`)).status).to.be.oneOf([
        401, 403,
      ])
    })

    it('validates requests against an OpenAPI document in YAML', async () => {
      const get = '{parameters: [{in: header, name: x-count, required: true, schema: {type: integer}}]}'
      const api_spec = `openapi: 3.1.0\npaths: {/: {get: ${get}}, /orders: {get: ${get}}}\n`
      const plugins = JSON.stringify([{ name: 'oas-validation', config: { api_spec } }])
      await startGateway({
        environment: withoutDatabase,
        files: { '/kong/kong.yml': `${file}plugins: ${plugins}\n` },
      })
      await expectOrders(orders, '--header', 'x-count: 7')
      const invalid = await engine.curl(orders, '--header', `apikey: ${key}`, '--header', 'x-count: many')
      expect(invalid.status).to.equal(400)
    })

    it('runs a Lua plugin that uses Penlight, which the slim target has too', async () => {
      const folder = '/usr/local/share/lua/5.1/kong/plugins/first-word'
      const files = {
        '/kong/kong.yml': `${file}plugins: [{ name: first-word }]\n`,
        [`${folder}/schema.lua`]: `return { name = "first-word", fields = {
          { config = { type = "record", fields = { { text = { type = "string", default = "one two" } } } } },
        } }`,
        [`${folder}/handler.lua`]: `local split = require("pl.stringx").split
          return { PRIORITY = 1, VERSION = "1", access = function(_, conf)
            kong.service.request.set_header("X-Word", split(conf.text)[1])
          end }`,
      }
      const check = await start({ target: 'slim', command: ['troop', 'plugin', 'check', folder], files })
      expect(await check.exited, check.output).to.equal(0)
      await startGateway({ environment: { ...withoutDatabase, KONG_PLUGINS: 'bundled,first-word' }, files })
      expect(JSON.parse((await expectOrders()).body)).to.include({ 'x-word': 'one' })
    })

    it("runs a plugin in Go configured by Kong's variables, with its socket in Kong's prefix", async function () {
      const volume = await engine.volume()
      await chmod(await buildGoProgram(requireProgram(this, 'go'), 'go-guard', volume), 0o755)
      const gateway = await startGateway({
        environment: {
          ...withoutDatabase,
          KONG_PLUGINS: 'bundled,go-guard',
          KONG_PLUGINSERVER_NAMES: 'go-guard',
          KONG_PLUGINSERVER_GO_GUARD_START_CMD: '/plugins/go-guard',
          KONG_PLUGINSERVER_GO_GUARD_QUERY_CMD: '/plugins/go-guard -dump',
        },
        files: { '/kong/kong.yml': `${file}plugins: [{ name: go-guard, config: { key: open } }]\n` },
        volumes: { '/plugins': volume },
      })
      await expectOrders(orders, '--header', 'x-key: open')
      expect(await engine.curl(orders, '--header', `apikey: ${key}`)).to.include({
        status: 401,
        body: 'no key',
      })
      expect(await gateway.stop()).to.equal(0)
    })

    it('serves the file that a start script fills in and writes to the home of kong', async () => {
      const script =
        'eval "echo \\"$(cat ~/template.yml)\\"" > ~/kong.yml && /docker-entrypoint.sh kong docker-start'
      const gateway = await startGateway({
        entrypoint: ['bash', '-c', script],
        environment: {
          KONG_DATABASE: 'off',
          KONG_DECLARATIVE_CONFIG: '/home/kong/kong.yml',
          KONG_DNS_ORDER: 'LAST,A,CNAME',
          KONG_PLUGINS: 'cors,key-auth,acl',
          KONG_NGINX_PROXY_PROXY_BUFFER_SIZE: '160k',
          KONG_NGINX_PROXY_PROXY_BUFFERS: '64 160k',
          SHOP_KEY: key,
        },
        files: { '/home/kong/template.yml': gatewayFile('$SHOP_KEY') },
      })
      await expectOrders()
      expect(await gateway.stop()).to.equal(0)
    })

    it('serves as the user kong on a read-only root, with KONG_PREFIX on a tmpfs', async () => {
      const gateway = await startGateway({
        user: 'kong',
        readOnly: true,
        tmpfs: ['/var/run/kong', '/tmp'],
        environment: {
          ...withoutDatabase,
          ...logsOnOutput,
          KONG_PREFIX: '/var/run/kong',
          KONG_PROXY_LISTEN: '0.0.0.0:8000',
          // With KONG_DATABASE=off, this server is not used.
          KONG_PG_HOST: 'db',
          KONG_PG_PASSWORD_FILE: '/run/secrets/password',
        },
        files: { ...mountedFile, '/run/secrets/password': 'unused\n' },
      })
      await expectOrders()
      expect(await gateway.exec('ls', '/var/run/kong')).to.include('postgres')
    })

    it('serves the configuration in an environment variable as an unknown user, with one worker for less than a core', async () => {
      const gateway = await startGateway({
        user: '12345:54321',
        readOnly: true,
        tmpfs: ['/var/lib/troop', '/usr/local/kong'],
        cpus: 0.9,
        environment: { KONG_DATABASE: 'off', KONG_DECLARATIVE_CONFIG_STRING: file, KONG_ADMIN_LISTEN: 'off' },
      })
      await expectOrders()
      expect(await gateway.exec('troop', 'status')).to.match(/workers +1 of 1\n/)
      expect(await gateway.exec('kong', 'health')).to.include('/var/lib/troop')
    })

    it("starts with an empty file and a tmpfs on Kong's prefix, and opens the Admin API with one line of configuration", async () => {
      const gateway = await startGateway({
        readOnly: true,
        tmpfs: ['/usr/local/kong', '/tmp'],
        environment: {
          ...withoutDatabase,
          KONG_ADMIN_LISTEN: '0.0.0.0:8001',
          TROOP_ADMIN_API_INSECURE: 'true',
        },
        files: { '/kong/kong.yml': '_format_version: "3.0"\n' },
      })
      expect((await engine.curl(orders)).status).to.equal(404)
      expect(await gateway.exec('ls', '/usr/local/kong')).to.include('postgres')
      const byName = ['--resolve', `kong:8001:${outerAddress}`, '--data', 'username=shop']
      expect((await engine.curl('http://kong:8001/consumers', ...byName)).status).to.equal(201)
    })

    it('serves HTTPS with a mounted certificate, and answers probes on the status listener', async () => {
      await startGateway({
        environment: {
          ...withoutDatabase,
          KONG_PROXY_LISTEN: '0.0.0.0:8000 reuseport backlog=16384, 0.0.0.0:8443 http2 ssl reuseport',
          KONG_STATUS_LISTEN: '0.0.0.0:8100',
          KONG_SSL_CERT: '/certs/shop.crt',
          KONG_SSL_CERT_KEY: '/certs/shop.key',
          KONG_LUA_SSL_TRUSTED_CERTIFICATE: '/etc/ssl/certs/ca-certificates.crt',
        },
        files: {
          ...mountedFile,
          '/certs/shop.crt': sitesCertificate,
          '/certs/shop.key': sitesCertificateKey,
        },
      })
      const { body } = await engine.curl(`https://${outerAddress}:8443/orders`, '--write-out', '%{certs}')
      expect(body).to.match(/Subject: ?CN ?= ?shop\.example/)
      await expectOrders(`https://${outerAddress}:8443/orders`)
      expect((await engine.curl(`http://${outerAddress}:8100/status/ready`)).status).to.equal(200)
    })

    it("serves behind a load balancer, logs the client's address, and omits Kong's headers", async () => {
      const gateway = await startGateway({
        environment: {
          ...withoutDatabase,
          ...logsOnOutput,
          KONG_TRUSTED_IPS: '192.0.2.0/24,::1',
          KONG_REAL_IP_HEADER: 'X-Forwarded-For',
          KONG_REAL_IP_RECURSIVE: 'on',
          KONG_PORT_MAPS: '80:8000,443:8443',
          KONG_HEADERS: 'off',
          KONG_NGINX_WORKER_PROCESSES: '1',
          KONG_NGINX_HTTP_CLIENT_MAX_BODY_SIZE: '20m',
          KONG_LOG_LEVEL: 'notice',
        },
        files: mountedFile,
      })
      const { head, body } = await expectOrders(orders, '--header', 'X-Forwarded-For: 203.0.113.7, 192.0.2.9')
      expect(head).to.not.match(/^(via|x-kong-proxy-latency):/im)
      expect(JSON.parse(body)).to.include({ 'x-forwarded-port': '80' })
      await gateway.waitForOutput(/^203\.0\.113\.7 .*"GET \/orders/m)
    })

    it('serves as root by "kong start" with a kong.conf and a prefix', async () => {
      const conf = 'database = off\ndeclarative_config = /kong/kong.yml\nproxy_listen = 0.0.0.0:9000\n'
      const gateway = await startGateway({
        user: 'root',
        command: ['kong', 'start', '-c', '/etc/kong/kong.conf', '-p', '/usr/local/kong'],
        files: { ...mountedFile, '/etc/kong/kong.conf': conf },
      })
      await expectOrders(`http://${outerAddress}:9000/orders`)
      expect(await gateway.stop()).to.equal(0)
    })

    it("has Kong's folder for logs, and a default kong.conf that scripts can copy", async () => {
      const script = [
        'touch /usr/local/kong/logs/file.log',
        'cp /etc/kong/kong.conf.default /etc/kong/kong.conf',
        'kong check /etc/kong/kong.conf',
      ]
      const container = await engine.start({ command: ['sh', '-c', script.join(' && ')] })
      expect(await container.exited, container.output).to.equal(0)
    })

    it('serves a mounted folder and the Admin UI, supports "kong reload", and follows a changed file', async () => {
      const folder = await engine.volume()
      await replaceFile(join(folder, 'kong.yml'), gatewayFile('an-earlier-key'))
      const gateway = await startGateway({
        entrypoint: ['/entrypoint.sh'],
        command: ['kong', 'docker-start'],
        environment: {
          ...withoutDatabase,
          KONG_PLUGINS: 'bundled',
          KONG_ADMIN_LISTEN: '0.0.0.0:8001',
          KONG_ADMIN_GUI_LISTEN: '0.0.0.0:8002',
          KONG_ADMIN_GUI_URL: 'http://localhost:8002',
          KONG_NGINX_WORKER_PROCESSES: 'auto',
        },
        volumes: { '/kong': folder },
      })
      expect((await engine.curl(orders, '--header', 'apikey: an-earlier-key')).status).to.equal(200)
      await replaceFile(join(folder, 'kong.yml'), file)
      await gateway.exec('kong', 'reload')
      await waitForKey()
      await expectOrders()
      const page = await engine.curl(
        'http://127.0.0.1:8001',
        '--header',
        'Accept: text/html,application/xhtml+xml',
      )
      expect(page.body).to.include('<title>Troop</title>')
      expect((await engine.curl('http://127.0.0.1:8001/manual/')).body).to.include('Search the manual')
    })

    it('serves from Postgres, without the embedded one, after a migration container', async () => {
      await database.query('postgres', 'create database kong')
      const service = { target: 'slim', environment: withDatabase, files: mountedFile } as const
      const migrations = await start({ ...service, command: ['kong', 'migrations', 'bootstrap'] })
      expect(await migrations.exited).to.equal(0)
      const gateway = await startGateway(service)
      await gateway.exec('kong', 'config', 'db_import', '/kong/kong.yml')
      await waitForKey()
      await expectOrders()
    })

    it('serves from Postgres after a script that migrates and starts, with a password from a file', async () => {
      await database.query('postgres', 'create database scripted')
      const steps = ['migrations bootstrap', 'migrations up', 'migrations finish', 'start']
      const gateway = await startGateway({
        command: ['sh', '-c', steps.map((step) => `kong ${step}`).join(' && ')],
        environment: {
          KONG_PG_HOST: 'db',
          KONG_PG_DATABASE: 'scripted',
          KONG_PG_PASSWORD_FILE: '/run/secrets/password',
        },
        files: { ...mountedFile, '/run/secrets/password': `${databasePassword}\n` },
      })
      await gateway.exec('troop', 'config', 'apply', '--yes', '/kong/kong.yml')
      await expectOrders()
    })

    it("imports Kong's tables after the migrations of another container, and leaves them untouched", async () => {
      await database.query('postgres', 'create database used')
      await database.query('used', kongTables)
      const before = await database.query('used', publicSchema)
      const service = { environment: { ...withDatabase, KONG_PG_DATABASE: 'used' }, files: mountedFile }
      const migrations = await start({ ...service, command: ['kong', 'migrations', 'up'] })
      expect(await migrations.exited).to.equal(0)
      const gateway = await startGateway(service)
      await gateway.waitForOutput(/Imported from Kong: services 1, consumers 1/)
      await gateway.exec('kong', 'config', 'db_import', '/kong/kong.yml')
      await waitForKey()
      await expectOrders()
      expect(await gateway.stop()).to.equal(0)
      expect(await database.query('used', publicSchema)).to.deep.equal(before)
    })
  })

  for (const count of [1, 3]) {
    it(`serves the changes made in Kong after a Troop trial and a rollback to Kong, in ${count} of its containers`, async () => {
      const name = `trial${count}`
      await database.query('postgres', `create database ${name}`)
      await database.query(name, `${kongSchema('3.9')}; ${rowsOfTrial}`)
      // The containers share one network.
      const ports = Array.from({ length: count }, (_, index) => 9000 + 10 * index)
      const startAt = (port: number) =>
        startGateway({
          environment: {
            ...withDatabase,
            KONG_PG_DATABASE: name,
            KONG_NGINX_WORKER_PROCESSES: '1',
            KONG_ADMIN_LISTEN: 'off',
            KONG_PROXY_LISTEN: `127.0.0.1:${port}`,
            TROOP_CLUSTER_LISTEN: `127.0.0.1:${port + 1}`,
            TROOP_CLUSTER_LISTEN_RPC: `127.0.0.1:${port + 2}`,
          },
        })
      const expectStatuses = async (statuses: Readonly<Record<string, number>>) => {
        for (const port of ports)
          for (const [path, status] of Object.entries(statuses))
            expect((await engine.curl(`http://127.0.0.1:${port}${path}`)).status, path).to.equal(status)
      }
      const trial = await Promise.all(ports.map(startAt))
      await expectStatuses({ '/orders?apikey=old': 200, '/orders?apikey=new': 401, '/prices': 200 })
      await Promise.all(trial.map((gateway) => gateway.stop()))

      await database.query(name, `update keyauth_credentials set key = 'new'; ${addKeyAuthInKong('prices')}`)
      const moved = await Promise.all(ports.map(startAt))
      await expectStatuses({ '/orders?apikey=old': 401, '/orders?apikey=new': 200, '/prices': 401 })
      expect(moved.filter(({ output }) => output.includes('Imported from Kong'))).to.have.length(1)
      for (const { output } of moved) expect(output).not.to.include('--replace')
    })
  }

  it('finishes an open request when it is stopped, and keeps its data in a volume, also after a kill', async () => {
    const service = {
      command: ['troop', 'start', '--foreground'],
      volumes: { '/var/lib/troop': await engine.volume() },
      files: mountedFile,
    }
    const gateway = await startGateway(service)
    await gateway.exec('troop', 'config', 'apply', '--yes', '/kong/kong.yml')
    const open = engine.curl(`${orders}/hold`, '--header', `apikey: ${key}`)
    await backend.waitForOutput(/holding/)
    const stopped = gateway.stop()
    // The request is still open when the gateway has closed its port.
    await until(async () => !(await engine.curl(orders).catch(() => undefined)), {
      pause: () => systemClock.sleep(pollMs),
    })
    await engine.curl('http://127.0.0.1:3000/release')
    expect((await open).status).to.equal(200)
    expect(await stopped).to.equal(0)
    // The killed container leaves files with process ids, which exist in the next one too.
    await (await startGateway(service)).kill()
    await startGateway(service)
    await expectOrders()
  })

  it('rejects a second container on the volume of a running node, and loses no write', async () => {
    const service = { volumes: { '/var/lib/troop': await engine.volume() } }
    const consumers = 'http://127.0.0.1:8001/consumers'
    const gateway = await startGateway(service)
    const commands = ['config db_export /tmp/kong.yml', 'migrations up', 'docker-start', 'stop']
    for (const [index, words] of commands.entries()) {
      const second = await start({ ...service, command: ['kong', ...words.split(' ')] })
      expect(await second.exited, words).to.equal(1)
      expect(second.output).to.include('another container')
      expect((await engine.curl(consumers, '--data', `username=after-${index}`)).status).to.equal(201)
    }
    await gateway.checkHealth()
    await gateway.kill()
    const migrations = await start({ ...service, command: ['kong', 'migrations', 'up'] })
    expect(await migrations.exited).to.equal(0)
    await startGateway(service)
    expect(JSON.parse((await engine.curl(consumers)).body).data).to.have.length(commands.length)
  })

  it("runs the README's command that checks a file", async () => {
    const command = ['troop', 'config', 'validate', '/kong/kong.yml']
    const check = await start({ command, files: mountedFile })
    expect(await check.exited).to.equal(0)
  })

  it('has the version of the package as a label', () => {
    expect(imageLabels()).to.include(`org.opencontainers.image.version=${packageVersion()}`)
  })

  it('is unhealthy while no node runs', async () => {
    const idle = await start({ command: ['sh', '-c', 'echo idle; sleep infinity'] })
    await idle.waitForOutput(/idle/)
    const error = await idle.checkHealth().catch((thrown) => thrown)
    expect(error)
      .to.have.property('stderr')
      .that.matches(/not running/)
  })

  it('rejects KONG_DATABASE=off without the embedded Postgres, and explains the fix', async () => {
    const gateway = await start({ target: 'slim', environment: withoutDatabase, files: mountedFile })
    expect(await gateway.exited).to.equal(1)
    expect(gateway.output).to.include('the image that includes Postgres')
  })

  async function start(service: Service): Promise<Container> {
    const container = await engine.start(service)
    containers.push(container)
    return container
  }

  async function startGateway(service: Service): Promise<Container> {
    const gateway = await start(service)
    await gateway.waitForOutput(/\[OK\] Started/)
    await gateway.checkHealth()
    return gateway
  }

  /** A changed file and `kong config db_import` take effect a moment later. */
  async function waitForKey(): Promise<void> {
    await until(async () => (await engine.curl(orders, '--header', `apikey: ${key}`)).status === 200, {
      pause: () => systemClock.sleep(pollMs),
    })
  }

  /** Checks that the file's route reaches the backend with the file's key, and only with it. */
  async function expectOrders(url = orders, ...flags: readonly string[]): Promise<Reply> {
    expect((await engine.curl(url)).status).to.equal(401)
    const reply = await engine.curl(url, '--header', `apikey: ${key}`, ...flags)
    expect(reply.status, reply.body).to.equal(200)
    expect(JSON.parse(reply.body)).to.include({ 'x-consumer-username': 'shop' })
    return reply
  }
})

/** The gateway never sees a partly written file, and may read it whatever the umask is. */
async function replaceFile(path: string, text: string): Promise<void> {
  await writeFile(`${path}.next`, text)
  await chmod(`${path}.next`, 0o644)
  await rename(`${path}.next`, path)
}

/** Adds key-auth to a route, with the protocols that the image kong/kong-gateway gives it. */
function addKeyAuthInKong(route: string): string {
  return `insert into plugins (id, name, route_id, config, protocols)
    select id, 'key-auth', id, '{}', '{grpc,grpcs,http,https,ws,wss}' from routes where name = '${route}'`
}

const rowsOfTrial = `
  insert into services (id, host, port) values (gen_random_uuid(), 'backend', 3000);
  insert into routes (id, service_id, name, paths)
    select gen_random_uuid(), id, word, array['/' || word] from services, unnest('{orders,prices}'::text[]) word;
  insert into consumers (id, username) values (gen_random_uuid(), 'shop');
  insert into keyauth_credentials (id, consumer_id, key) select id, id, 'old' from consumers;
  ${addKeyAuthInKong('orders')}`

/** Some tables of Kong 3, with a row each. Troop has tables with some of these names. */
const kongTables = `
  create table schema_meta (key text, subsystem text, last_executed text, executed text[], pending text[]);
  create table workspaces (id uuid primary key, name text unique);
  create table services (id uuid primary key, name text, host text, ws_id uuid references workspaces);
  create table consumers (id uuid primary key, username text, ws_id uuid references workspaces);
  create table cluster_events (id uuid primary key, node_id uuid, channel text, data text);
  insert into schema_meta values ('schema_meta', 'core', '024_380_to_390', '{016_280_to_300}', '{}');
  insert into workspaces values (gen_random_uuid(), 'default');
  insert into services select gen_random_uuid(), 'old', 'old.example', id from workspaces;
  insert into consumers select gen_random_uuid(), 'old', id from workspaces;
  insert into cluster_events values (gen_random_uuid(), gen_random_uuid(), 'invalidations', 'old')`

/** The tables of the schema `public`, with their columns and rows. */
const publicSchema = `
  select table_name, query_to_xml(format('table public.%I', table_name), true, false, '')::text as rows
  from information_schema.tables where table_schema = 'public' order by table_name`
