import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { poolLimitsOf } from '../../../src/node/host/network-options.ts'
import { isDbless, type LoadedConfig, loadConfig, maskConfiguration } from '../../../src/settings/config.ts'
import { ConfigurationInvalid, describeIssues } from '../../../src/settings/errors.ts'
import { kongVariables, translateVariables } from '../../../src/settings/kong-env/kong-env.ts'
import { dictionaryWarnings } from '../../../src/settings/memory-plan.ts'
import { dictionarySizes } from '../../../src/settings/shared-dicts.ts'

type Variables = Record<string, string>

describe("Kong's variables", () => {
  let dir: string
  let file: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-kong-env-'))
    file = join(dir, 'some.pem')
    await writeFile(file, 'content')
  })
  after(() => rm(dir, { recursive: true }))

  async function load(env: Variables): Promise<LoadedConfig> {
    const loaded = await loadConfig({
      path: '/dev/null',
      env: { TROOP_KONG_ENV: 'true', ...env },
      home: '/home/me',
      cwd: '/srv',
      openFilesMax: undefined,
    })
    return { ...loaded, notices: loaded.notices.filter(({ property }) => property !== 'the file') }
  }

  const configOf = async (env: Variables) => (await load(env)).config
  const writtenOf = async (env: Variables) => maskConfiguration(await configOf(env))
  const noticesOf = async (env: Variables) =>
    (await load(env)).notices.map(({ property, reason }) => `${property}: ${reason}`)

  async function faultsOf(env: Variables): Promise<string[]> {
    const error = await load(env).catch((error: unknown) => error)
    if (!(error instanceof ConfigurationInvalid)) throw new Error(`expected faults for ${Object.keys(env)}`)
    return describeIssues(error.faults).map(({ cause, remedies }) => [cause, ...remedies].join('; '))
  }

  it("turn gzip on, with nginx's values", async () => {
    const config = await configOf({
      KONG_NGINX_HTTP_GZIP: 'off',
      KONG_NGINX_PROXY_GZIP: 'ON',
      KONG_NGINX_HTTP_GZIP_TYPES: 'text/css  "application/json"',
      KONG_NGINX_PROXY_GZIP_MIN_LENGTH: '1k',
      KONG_NGINX_PROXY_GZIP_COMP_LEVEL: '5',
      KONG_NGINX_PROXY_GZIP_VARY: 'off',
      KONG_NGINX_PROXY_GZIP_PROXIED: 'expired no-cache auth',
      KONG_NGINX_PROXY_GZIP_HTTP_VERSION: '1.0',
    })
    expect(config).to.deep.include({
      'proxy.gzip': true,
      'proxy.gzip_types': ['text/css', 'application/json'],
      'proxy.gzip_min_length': 1024,
      'proxy.gzip_comp_level': 5,
      'proxy.gzip_vary': false,
      'proxy.gzip_proxied': ['expired', 'no-cache', 'auth'],
      'proxy.gzip_http10': true,
    })
  })

  it('still start a node with an invalid value for gzip, and report it', async () => {
    const loaded = await load({ KONG_NGINX_HTTP_GZIP_COMP_LEVEL: '12' })
    expect(loaded.config['proxy.gzip_comp_level']).to.equal(1)
    expect(loaded.warnings.map(({ property }) => property)).to.include('KONG_NGINX_HTTP_GZIP_COMP_LEVEL')
  })

  it('decide whether Lua runs, and which modules it may require', async () => {
    const listed = { KONG_UNTRUSTED_LUA_SANDBOX_REQUIRES: 'resty.http, cjson' }
    const luaOf = async (env: Variables) => {
      const config = await configOf(env)
      return [config['lua.enabled'], ...config['lua.modules']]
    }
    expect(await luaOf({})).to.deep.equal([true])
    expect(await luaOf({ KONG_UNTRUSTED_LUA: 'off' })).to.deep.equal([false])
    expect(await luaOf({ KONG_UNTRUSTED_LUA: 'sandbox', ...listed })).to.deep.equal([
      true,
      'resty.http',
      'cjson',
    ])
    expect(await luaOf({ KONG_UNTRUSTED_LUA: 'on', ...listed })).to.deep.equal([true, '*'])
    expect(await luaOf({ KONG_UNTRUSTED_LUA: 'on', TROOP_LUA_MODULES: 'x' })).to.deep.equal([true, 'x'])
    expect(await faultsOf({ KONG_UNTRUSTED_LUA: 'false' })).to.match(/use on, off or sandbox/)
  })

  it("set the trace sampling rate, which is Kong's default once tracing is mentioned", async () => {
    const rateOf = async (env: Variables) => (await load(env)).config['proxy.trace_sampling_rate']
    expect(await rateOf({})).to.equal(1)
    expect(await rateOf({ KONG_TRACING_INSTRUMENTATIONS: 'all' })).to.equal(0.01)
    expect(await rateOf({ KONG_TRACING_INSTRUMENTATIONS: 'off' })).to.equal(0)
    expect(
      await rateOf({ KONG_TRACING_INSTRUMENTATIONS: 'all', KONG_TRACING_SAMPLING_RATE: '1.0' }),
    ).to.equal(1)
    expect(await rateOf({ KONG_OPENTELEMETRY_TRACING_SAMPLING_RATE: '0.25' })).to.equal(0.25)
  })

  it('find the folders of the plugins in KONG_PLUGINS, except for those of Kong itself', async () => {
    const folders = [
      'a/kong/plugins/own',
      'b/kong/plugins/own',
      'b/kong/plugins/other',
      'a/kong/plugins/zipkin',
    ]
    for (const folder of folders) {
      await mkdir(join(dir, folder), { recursive: true })
      await writeFile(join(dir, folder, 'handler.lua'), '')
    }
    const { config, warnings } = await load({
      KONG_PLUGINS: 'bundled, own,other,zipkin,gone',
      KONG_LUA_PACKAGE_PATH: `${dir}/a/?/init.lua;${dir}/a/?.lua;${dir}/b/?.lua;;`,
    })
    expect(config.custom_plugins).to.deep.equal([`${dir}/a/kong/plugins/own`, `${dir}/b/kong/plugins/other`])
    expect(warnings.map(({ reason }) => reason).join()).to.include('lists gone, but')
  })

  it('need no folder for a plugin of Kong Enterprise that Troop has, but prefer one', async () => {
    const folder = join(dir, 'enterprise/kong/plugins/request-validator')
    await mkdir(folder, { recursive: true })
    await writeFile(join(folder, 'handler.lua'), '')
    const { config, warnings } = await load({
      KONG_PLUGINS: 'bundled,oas-validation,request-validator,canary',
      KONG_LUA_PACKAGE_PATH: `${dir}/enterprise/?.lua`,
    })
    expect([config.custom_plugins, warnings]).to.deep.equal([[folder], []])
  })

  it("warn of a copy of one of Kong's plugins unless it replaces the shipped one, but not of a full Kong installation", async () => {
    const folder = join(dir, 'copies/kong/plugins/jwt')
    await mkdir(folder, { recursive: true })
    await writeFile(join(folder, 'handler.lua'), '')
    const loadWith = (env = {}) => load({ KONG_LUA_PACKAGE_PATH: `${dir}/copies/?.lua`, ...env })
    const warns = async (env = {}) =>
      (await loadWith(env)).warnings.some(({ reason }) => reason.includes(`Troop ignores ${folder}`))
    const replacing = { KONG_PLUGINS: 'bundled,replace:jwt' }
    expect((await loadWith(replacing)).config.custom_plugins).to.deep.equal([`replace:${folder}`])
    const cases = [{}, { KONG_PLUGINS: 'jwt' }, { ...replacing, TROOP_CUSTOM_PLUGINS: './own.js' }]
    for (const env of cases) expect(await warns(env), JSON.stringify(env)).to.equal(true)
    for (const env of [replacing, { KONG_PLUGINS: 'acl' }, { TROOP_CUSTOM_PLUGINS: `replace:${folder}` }])
      expect(await warns(env), JSON.stringify(env)).to.equal(false)
    await writeFile(join(dir, 'copies/kong/init.lua'), '')
    expect(await warns()).to.equal(false)
  })

  describe('without kong_env', () => {
    it('have no effect, and each notice gives the replacement, or states that none is needed', async () => {
      const env = {
        TROOP_KONG_ENV: 'false',
        KONG_DECLARATIVE_CONFIG: '/kong.yml',
        KONG_FIPS: 'on',
        KONG_DNS_NO_SYNC: 'on',
        KONG_PROXY_SERVICE_HOST: '10.1.1.1',
        KONG_DATADOG_AGENT_HOST: 'agent',
      }
      expect(await configOf(env)).to.deep.include({ apply: [], fromKong: [], admin_access_log: 'off' })
      expect(await noticesOf(env)).to.have.members([
        'KONG_DECLARATIVE_CONFIG: it is a Kong variable; set TROOP_APPLY, or TROOP_KONG_ENV=true',
        'KONG_DNS_NO_SYNC: it is a Kong variable; Troop does not need an equivalent',
        'KONG_FIPS: it is a Kong variable; Troop has no equivalent (docs/reference/kong-variables.md)',
      ])
    })

    it("still have their values, such as auto and off, accepted by Troop's own settings", async () => {
      const plain = await configOf({ TROOP_KONG_ENV: 'false' })
      const config = await configOf({
        TROOP_KONG_ENV: 'false',
        TROOP_WORKERS: 'auto',
        TROOP_DATABASE: 'off',
        TROOP_LOG_LEVEL: 'crit',
        TROOP_CUSTOM_PLUGINS: 'bundled, ./own.js',
      })
      expect(config).to.deep.equal({ ...plain, log_level: 'error', custom_plugins: ['./own.js'] })
    })
  })

  describe('for the database', () => {
    const server = { KONG_PG_HOST: 'db', KONG_DECLARATIVE_CONFIG: '/kong.yml' }

    it('make the node act as a DB-less Kong only with the embedded server', async () => {
      const cases: [Record<string, string>, boolean][] = [
        [{ KONG_DATABASE: 'off' }, true],
        [{ KONG_KIC: 'on' }, true],
        [{}, false],
        [{ KONG_KIC: 'on', KONG_DATABASE: 'postgres' }, false],
        [{ KONG_DATABASE: 'off', TROOP_POSTGRES_HOST: 'db' }, false],
        [{ KONG_DATABASE: 'off', TROOP_KONG_DBLESS: 'false' }, false],
      ]
      for (const [env, expected] of cases)
        expect(isDbless(await configOf(env)), JSON.stringify(env)).to.equal(expected)
    })

    it('apply the file to the embedded server with KONG_DATABASE=off, even with KONG_PG_HOST', async () => {
      const config = await configOf({ ...server, KONG_DATABASE: 'off', KONG_PG_SSL_CERT: '/client.crt' })
      expect(config).to.deep.include({ database: undefined, apply: ['/kong.yml'] })
    })

    it('never apply the file to a server, where it would delete the other entities', async () => {
      for (const env of [server, { ...server, KONG_DATABASE: 'postgres' }]) {
        expect(await configOf(env)).to.deep.include({ 'postgres.host': 'db', apply: [] })
        expect(await noticesOf(env)).to.deep.equal([
          'KONG_DECLARATIVE_CONFIG: as in Kong, it is read only with KONG_DATABASE=off',
        ])
      }
    })

    it('run the embedded server if no variable specifies a server', async () => {
      expect((await configOf({})).database).to.equal(undefined)
    })

    it("have Kong's user and database as defaults, but verify the server", async () => {
      expect(await configOf({ KONG_DATABASE: 'postgres', KONG_PG_SSL: 'on' })).to.include({
        'postgres.host': '127.0.0.1',
        'postgres.user': 'kong',
        'postgres.database': 'kong',
        'postgres.ssl.enabled': true,
        'postgres.ssl.verify': true,
      })
    })

    it('verify the server against the trusted certificate', async () => {
      const env = { KONG_PG_HOST: 'db', KONG_PG_SSL: 'on' }
      expect(await configOf({ ...env, KONG_LUA_SSL_TRUSTED_CERTIFICATE: `system, ${file}` })).to.include({
        'postgres.ssl.verify': true,
        'postgres.ssl.certificate_authority': file,
        'proxy.upstream_certificate_authority': file,
      })
    })
  })

  describe("combined with Troop's own settings", () => {
    it('are overridden by them, with a notice', async () => {
      const env = { KONG_LOG_LEVEL: 'debug', TROOP_LOG_LEVEL: 'warn' }
      const config = await configOf(env)
      expect(config.log_level).to.equal('warn')
      expect(config.fromKong).not.to.include('log_level')
      expect(await noticesOf(env)).to.deep.equal([
        'KONG_LOG_LEVEL: log_level is also set and takes precedence',
      ])
    })

    it('are overridden by a database setting of off', async () => {
      const config = await configOf({ KONG_DATABASE: 'postgres', KONG_PG_HOST: 'db', TROOP_DATABASE: 'off' })
      expect(config.database).to.equal(undefined)
    })

    it('add no declarative file if Troop has its configuration as a string', async () => {
      const config = await configOf({
        KONG_DECLARATIVE_CONFIG: '/kong.yml',
        TROOP_APPLY_TEXT: 'services: []',
      })
      expect(config.apply).to.deep.equal([])
    })

    it('are overridden by a secret from a file', async () => {
      const config = await configOf({ KONG_PG_PASSWORD: 'old', TROOP_POSTGRES_PASSWORD_FILE: file })
      expect(config['postgres.password']).to.equal('content')
    })

    it('are recorded as the source of their settings', async () => {
      const { config, origins } = await load({ KONG_PREFIX: '/run/kong', TROOP_WORKERS: '1' })
      expect(config.fromKong).to.include('working_dir').and.not.include('workers')
      expect(Object.fromEntries(origins)).to.include({
        working_dir: 'KONG_PREFIX',
        workers: 'TROOP_WORKERS',
        admin_listen: 'the default of Kong',
      })
    })
  })

  describe('for listeners', () => {
    it('put the Admin API of Kong 3 on port 8001, and close that of Kong 0.8', async () => {
      expect(await writtenOf({})).to.include({ admin_listen: '127.0.0.1:8001', admin_api_listen: 'off' })
    })

    it('leave port 8001 to admin_api_listen if that is set', async () => {
      const written = await writtenOf({ TROOP_ADMIN_API_LISTEN: '127.0.0.1:8001' })
      expect(written).to.include({ admin_listen: '127.0.0.1:8002', admin_api_listen: '127.0.0.1:8001' })
    })

    it("allow a public Admin API without a token, which Troop's own setting does not", async () => {
      expect((await configOf({ KONG_ADMIN_LISTEN: '0.0.0.0:8001' })).fromKong).to.contain('admin_listen')
      const both = { KONG_ADMIN_LISTEN: '0.0.0.0:8001', TROOP_ADMIN_LISTEN: '0.0.0.0:8002' }
      expect((await faultsOf(both)).join()).to.contain('no token is required')
    })

    it('open no port that a list lacks', async () => {
      const written = await writtenOf({ KONG_PROXY_LISTEN: '0.0.0.0:80', KONG_ADMIN_LISTEN: 'off' })
      expect(written).to.include({ proxy_listen: '0.0.0.0:80', proxy_listen_ssl: 'off' })
      expect(written).to.include({ admin_listen: 'off', admin_ssl_listen: 'off', admin_api_listen: 'off' })
    })

    it("take the client's address from X-Real-IP only if Kong's variable lists the trusted proxies", async () => {
      const ofKong = await configOf({ KONG_TRUSTED_IPS: '10.0.0.0/8' })
      expect(ofKong).to.include({ real_ip_header: 'X-Real-IP', real_ip_recursive: false })
      const own = await configOf({ TROOP_TRUSTED_IPS: '10.0.0.0/8' })
      expect(own).to.include({ real_ip_header: 'X-Forwarded-For', real_ip_recursive: true })
    })

    it("add the addresses of Kong's Manager to the Admin API, under the rule for Kong's variables", async () => {
      const config = await configOf({
        KONG_ADMIN_LISTEN: '0.0.0.0:8001 reuseport',
        KONG_ADMIN_GUI_LISTEN: '0.0.0.0:8002, 10.0.0.1:8445 ssl',
      })
      expect(maskConfiguration(config).admin_listen).to.equal(
        '0.0.0.0:8001 reuseport, 0.0.0.0:8002, 10.0.0.1:8445 ssl',
      )
      expect(config.fromKong).to.include('admin_listen')
    })

    it('never expose the Admin API more widely for the sake of the Manager', async () => {
      for (const admin of ['', 'off', '127.0.0.1:8001', '10.0.0.1:8001', '0.0.0.0:8444 ssl']) {
        const { config, warnings } = await load({
          KONG_ADMIN_LISTEN: admin,
          KONG_ADMIN_GUI_LISTEN: '0.0.0.0:8002',
        })
        expect(maskConfiguration(config).admin_listen).to.equal(admin || '127.0.0.1:8001')
        expect(warnings.map(({ property }) => property)).to.deep.equal(['KONG_ADMIN_GUI_LISTEN'])
      }
    })

    it("report that the Manager's default port is closed, if its URL is set", async () => {
      const warningsOf = async (env: Record<string, string>) =>
        (await load({ KONG_ADMIN_GUI_URL: 'http://localhost:8002', ...env })).warnings
      const admin = { KONG_ADMIN_LISTEN: '0.0.0.0:8001' }
      expect((await warningsOf(admin))[0]?.reason).to.match(/port 8002 is closed.*KONG_ADMIN_GUI_LISTEN/)
      expect(await warningsOf({ ...admin, KONG_ADMIN_GUI_LISTEN: '0.0.0.0:8002' })).to.be.empty
      expect(await warningsOf({ KONG_ADMIN_LISTEN: '0.0.0.0:8002' })).to.be.empty
    })

    it('let the origins of the Manager call the Admin API', async () => {
      const env = {
        KONG_ADMIN_GUI_URL: 'https://ui.test/manager',
        KONG_ADMIN_GUI_API_URL: 'http://kong:8001',
      }
      expect((await configOf(env)).admin_api_origins).to.deep.equal(['https://ui.test', 'http://kong:8001'])
    })
  })

  it("send logs where Kong's Docker image sends them", async () => {
    expect(await configOf({})).to.include({ 'proxy.access_log': '/dev/stdout' })
    const config = await configOf({
      KONG_PREFIX: '/run/kong',
      KONG_PROXY_ACCESS_LOG: 'logs/proxy.log own_format',
      KONG_ADMIN_ACCESS_LOG: 'off',
      KONG_PROXY_ERROR_LOG: 'logs/error.log',
      KONG_LOG_LEVEL: 'notice',
    })
    expect(config).to.include({
      'proxy.access_log': '/run/kong/logs/proxy.log',
      admin_access_log: 'off',
      log_output: '/dev/stderr',
      log_level: 'info',
    })
  })

  it('read the sizes and times of nginx, and prefer the directive of the inner block', async () => {
    const config = await configOf({
      KONG_NGINX_PROXY_KEEPALIVE_TIMEOUT: '80 60',
      KONG_NGINX_HTTP_KEEPALIVE_TIMEOUT: '5s',
      KONG_NGINX_ADMIN_KEEPALIVE_TIMEOUT: '1s',
      KONG_NGINX_HTTP_LARGE_CLIENT_HEADER_BUFFERS: '4 64k',
      KONG_NGINX_WORKER_PROCESSES: '3',
      KONG_MEM_CACHE_SIZE: '16m',
      KONG_CLIENT_MAX_BODY_SIZE: '1k',
    })
    expect(config).to.include({
      'proxy.idle_timeout': 80_000,
      'proxy.head_line_max': 65_536,
      'proxy.request_line_max': 65_536,
      'proxy.head_max': 262_144,
      'proxy.body_max': 1024,
      workers: 3,
      memory_cache_size: 32,
    })
  })

  it('limit the versions and ciphers of TLS', async () => {
    const modern = { KONG_SSL_CIPHER_SUITE: 'modern', KONG_SSL_PROTOCOLS: 'TLSv1.2 TLSv1.3' }
    expect(await configOf(modern)).to.include({ ssl_min_version: '1.3' })
    expect(await configOf({ KONG_NGINX_PROXY_SSL_PROTOCOLS: 'TLSv1.3' })).to.include({
      ssl_min_version: '1.3',
    })
    const custom = { KONG_SSL_CIPHER_SUITE: 'custom', KONG_SSL_CIPHERS: 'ECDHE+CHACHA20' }
    expect(await configOf(custom)).to.include({ ssl_min_version: '1.2', ssl_ciphers: 'ECDHE+CHACHA20' })
  })

  it("use the system's CAs if the CA bundle of Kong's image is missing, but not for other missing files", () => {
    const authorityOf = (path: string, exists: boolean) => {
      const variables = kongVariables({ KONG_NGINX_HTTP_LUA_SSL_TRUSTED_CERTIFICATE: path })
      const { given } = translateVariables(variables, {
        own: [],
        workingDir: '/',
        env: {},
        exists: () => exists,
      })
      return given.find(({ name }) => name === 'proxy.upstream_certificate_authority')?.raw
    }
    const bundle = '/etc/ssl/certs/ca-certificates.crt'
    expect(authorityOf(bundle, false)).to.equal(undefined)
    expect(authorityOf(bundle, true)).to.equal(bundle)
    expect(authorityOf('/own.crt', false)).to.equal('/own.crt')
  })

  it('take certificates and keys as paths, as PEM and in base64, and mask the inline values', async () => {
    const pem = '-----BEGIN PRIVATE KEY-----\nhunter2hunter2hunter2\n-----END PRIVATE KEY-----'
    const config = await configOf({
      KONG_SSL_CERT: file,
      KONG_SSL_CERT_KEY: pem,
      KONG_ADMIN_SSL_CERT: file,
      KONG_ADMIN_SSL_CERT_KEY: Buffer.from(pem).toString('base64'),
    })
    expect(config).to.include({ ssl_cert_path: file, ssl_key_text: pem, admin_api_ssl_key_text: pem })
    expect(JSON.stringify(maskConfiguration(config))).not.to.include('hunter2')
  })

  it('read lists of headers, ports and name servers, and reject invalid ones', async () => {
    const config = await configOf({
      KONG_HEADERS: 'Via, X-Kong-Upstream-Status',
      KONG_PORT_MAPS: '80:8000, 443:8443',
      KONG_DNS_RESOLVER: '10.0.0.2:8600, [::1], 10.0.0.3',
    })
    expect(config).to.deep.include({
      headers: ['via', 'x-kong-upstream-status'],
      port_maps: ['80:8000', '443:8443'],
      'dns.servers': ['10.0.0.2:8600', '::1', '10.0.0.3'],
    })
    const wrong = {
      KONG_HEADERS: 'X-Other',
      KONG_PORT_MAPS: '80:70000',
      KONG_DNS_RESOLVER: 'consul:8600',
      KONG_NGINX_HTTP_SSL_CIPHERS: 'NOTHING',
    }
    const origins = (await faultsOf(wrong)).map((fault) => /KONG_\w+/.exec(fault)?.[0])
    expect(origins).to.have.members(Object.keys(wrong))
  })

  it('read the TTLs of the chosen DNS client first, and skip a value that is not a number', async () => {
    const both = { KONG_DNS_VALID_TTL: '5', KONG_RESOLVER_VALID_TTL: '0.5', KONG_RESOLVER_ERROR_TTL: '2' }
    expect(await configOf({ ...both, KONG_DNS_NOT_FOUND_TTL: '1', KONG_DNS_STALE_TTL: 'off' })).to.include({
      'dns.valid_ttl': 5000,
      'dns.stale_ttl': undefined,
      'dns.not_found_ttl': 1000,
      'dns.error_ttl': 2000,
    })
    const others = {
      KONG_NEW_DNS_CLIENT: 'on',
      KONG_DNS_STALE_TTL: '0',
      KONG_UPSTREAM_KEEPALIVE_MAX_REQUESTS: '0',
    }
    expect(await configOf({ ...both, ...others })).to.include({
      'dns.valid_ttl': 500,
      'dns.stale_ttl': 0,
      'dns.not_found_ttl': 2000,
      'proxy.upstream_requests_max': 0,
    })
  })

  it('start with each value of a variable that 0.3.0 ignored', async () => {
    const names = ['UPSTREAM_KEEPALIVE_MAX_REQUESTS', 'DNS_VALID_TTL', 'DNS_STALE_TTL', 'RESOLVER_ERROR_TTL']
    for (const text of ['-1', '1.5', '10k', 'off', '5s', '1e6', '99999999999', '1e30']) {
      const config = await configOf(Object.fromEntries(names.map((name) => [`KONG_${name}`, text])))
      const expected = { '1e6': 1_000_000, '99999999999': 99_999_999_999 }[text] ?? 10_000
      expect(config['proxy.upstream_requests_max'], text).equal(expected)
    }
  })

  it('trim spaces, skip empty values, and treat only on and true as on', async () => {
    const { config, warnings } = await load({
      KONG_PG_HOST: ' db ',
      KONG_PG_PORT: ' ',
      KONG_PG_SSL: 'ON',
      KONG_ROLE: '',
      KONG_log_level: 'debug',
    })
    expect(config).to.include({ 'postgres.host': 'db', 'postgres.port': 5432, log_level: 'info' })
    expect(config['postgres.ssl.enabled']).to.equal(false)
    expect(warnings.map(({ property }) => property)).to.deep.equal(['KONG_PG_SSL'])
    expect(await faultsOf({ KONG_DATABASE: 'OFF' })).to.match(/^KONG_DATABASE: must be postgres or off/)
  })

  it('skip the variables of Kubernetes and of start scripts silently', async () => {
    const { config, notices } = await load({
      KONG_PORT: 'tcp://10.0.0.1:80',
      KONG_PG_PORT: 'tcp://10.0.0.2:5432',
      KONG_NGINX_PROXY_SERVICE_HOST: '10.0.0.3',
      KONG_NGINX_PROXY_PORT_80_TCP_ADDR: '10.0.0.3',
      KONG_NGINX_TEMPLATE_NAME: 'mine',
      KONG_NGINX_DAEMON: 'off',
      KONG_JWT_SECRET: '{vault://aws/jwt}',
      KONG_constructor: 'x',
    })
    expect(notices).to.deep.equal([])
    expect(config.database).to.equal(undefined)
  })

  it('report each variable that only tunes nginx once', async () => {
    const env = {
      KONG_NGINX_PROXY_PROXY_BUSY_BUFFERS_SIZE: '160k',
      KONG_NGINX_PROXY_PROXY_BUFFERS: '64 160k',
      KONG_NGINX_HTTP_GZIP_BUFFERS: '16 8k',
      KONG_NGINX_HTTP_OUTPUT_BUFFERS: '4 64k',
      KONG_NGINX_HTTP_HTTP2_MAX_FIELD_SIZE: '16k',
      KONG_NGINX_HTTP_UPSTREAM_KEEPALIVE_TIMEOUT: '60s',
      KONG_NGINX_EVENTS_MULTI_ACCEPT: 'on',
      KONG_LUA_SOCKET_POOL_SIZE: '60',
    }
    const expected = Object.keys(env).map((name) => `${name}: it tunes nginx, which Troop does not use`)
    expect(await noticesOf(env)).to.have.members(expected)
  })

  it('report a difference that clients can see, unless the value asks for what Troop does', async () => {
    for (const [name, differing, same] of [
      ['KONG_SSL_SESSION_TICKETS', 'off', 'on'],
      ['KONG_NGINX_HTTP_CHARSET', 'off', 'UTF-8'],
      ['KONG_NGINX_PROXY_PROXY_BUFFER_SIZE', '1M', '64k'],
      ['KONG_NGINX_EVENTS_WORKER_CONNECTIONS', '4096', 'auto'],
    ] as const) {
      expect((await load({ [name]: differing })).warnings[0]?.reason, name).to.match(/^differs from Kong: /)
      expect(await load({ [name]: same }), name).to.deep.include({ warnings: [], notices: [] })
    }
  })

  it('decide how long connections to services stay open', async () => {
    const env = {
      KONG_UPSTREAM_KEEPALIVE_POOL_SIZE: '0',
      KONG_UPSTREAM_KEEPALIVE_MAX_REQUESTS: '50',
      KONG_UPSTREAM_KEEPALIVE_IDLE_TIMEOUT: '4',
    }
    expect(poolLimitsOf(await configOf(env))).to.include({ requestsMax: 1, idleMs: 4000 })
    expect(poolLimitsOf(await configOf({ KONG_UPSTREAM_KEEPALIVE_IDLE_TIMEOUT: '0' })).idleMs).to.be.above(
      1e9,
    )
  })

  it('accept any value of a variable that 0.3.0 did not read', async () => {
    const names = [
      'ERROR_DEFAULT_TYPE',
      'ERROR_TEMPLATE_XML',
      'UPSTREAM_KEEPALIVE_IDLE_TIMEOUT',
      'UPSTREAM_KEEPALIVE_POOL_SIZE',
      'NODE_ID',
    ]
    for (const text of ['nonsense', '-1', '0.001', '1e99', '{vault://aws/x}']) {
      const { warnings } = await load(Object.fromEntries(names.map((name) => [`KONG_${name}`, text])))
      expect(warnings.map(({ property }) => property)).to.include('KONG_NODE_ID')
    }
  })

  it('open the ports for TCP, TLS and UDP, and skip only an invalid entry for UDP', async () => {
    const valid = '0.0.0.0:9000 reuseport, 0.0.0.0:9000 udp reuseport, 0.0.0.0:9443 ssl'
    expect((await load({ KONG_STREAM_LISTEN: valid })).warnings).to.deep.equal([])
    const { config, warnings } = await load({
      KONG_STREAM_LISTEN: `${valid}, 0.0.0.0:53 udp ssl, nonsense udp`,
    })
    expect(maskConfiguration(config).stream_listen).to.equal(valid)
    expect(warnings.map(({ property }) => property)).to.deep.equal(['KONG_STREAM_LISTEN'])
    for (const text of ['0.0.0.0:53 udp fast', 'off, 0.0.0.0:53 udp'])
      expect((await configOf({ KONG_STREAM_LISTEN: text })).stream_listen).to.deep.equal([])
  })

  it('reject udp outside of stream_listen, and together with a flag for TCP', async () => {
    for (const [env, reason] of [
      [{ KONG_PROXY_LISTEN: '0.0.0.0:8000 udp' }, 'only stream_listen'],
      [{ TROOP_STREAM_LISTEN: '0.0.0.0:53 udp ssl' }, 'ssl does not work with udp'],
      [{ TROOP_STREAM_LISTEN: '0.0.0.0:53 proxy_protocol udp' }, 'proxy_protocol does not work with udp'],
    ] as const)
      expect(await load(env).catch((error) => JSON.stringify(error))).to.include(reason)
  })

  it('recommend what replaces a certificate directive or a cloud login', async () => {
    for (const [name, remedy] of Object.entries({
      KONG_NGINX_PROXY_PROXY_SSL_CERTIFICATE: 'client_certificate',
      KONG_NGINX_HTTP_PROXY_SSL_CERTIFICATE_KEY: 'client_certificate',
      KONG_NGINX_PROXY_GRPC_SSL_CERTIFICATE: 'client_certificate',
      KONG_NGINX_PROXY_SSL_CERTIFICATE: 'KONG_SSL_CERT',
      KONG_PG_IAM_AUTH: 'TROOP_POSTGRES_PASSWORD_FILE',
    })) {
      const [fault] = await faultsOf({ KONG_DATABASE: 'postgres', [name]: 'on' })
      expect(fault).to.include(name).and.include(remedy).and.not.include('plugin')
    }
  })

  it('prevent startup for a directive that may restrict stream connections, if a stream port is open', async () => {
    const directive = { KONG_NGINX_SPROXY_DENY: 'all' }
    expect(await noticesOf({ ...directive, KONG_STREAM_LISTEN: 'off' })).to.match(/no stream_listen/)
    for (const name of ['KONG_STREAM_LISTEN', 'TROOP_STREAM_LISTEN'])
      expect(await faultsOf({ ...directive, [name]: '0.0.0.0:9000' })).to.match(/^KONG_NGINX_SPROXY_DENY/)
  })

  it("send the PROXY header to services, as the directive of nginx's inner block specifies", async () => {
    const open = { KONG_STREAM_LISTEN: '0.0.0.0:9000' }
    const sends = async (env: Variables) => (await configOf({ ...open, ...env })).stream_proxy_protocol
    expect(await sends({})).to.equal(false)
    expect(await sends({ KONG_NGINX_SPROXY_PROXY_PROTOCOL: 'on' })).to.equal(true)
    expect(await sends({ KONG_NGINX_STREAM_PROXY_PROTOCOL: 'ON' })).to.equal(true)
    expect(
      await sends({ KONG_NGINX_SPROXY_PROXY_PROTOCOL: 'off', KONG_NGINX_STREAM_PROXY_PROTOCOL: 'on' }),
    ).to.equal(false)
    expect(await faultsOf({ ...open, KONG_NGINX_SPROXY_PROXY_PROTOCOL: 'v2' })).to.match(/must be on or off/)
  })

  it('can be combined with an outgoing proxy, whose password is never shown', async () => {
    const env = {
      TROOP_OUTGOING_PROXY: 'http://me:secret@proxy.test:3128',
      TROOP_OUTGOING_PROXY_EXCEPTIONS: '.Corp.test, *.bücher.test., [::1], 10.0.0.0/8',
    }
    expect(await writtenOf(env)).to.deep.include({
      outgoing_proxy: '******',
      outgoing_proxy_exceptions: ['corp.test', 'xn--bcher-kva.test', '::1', '10.0.0.0/8'],
    })
    for (const url of [
      'socks5://me:secret@proxy.test',
      'me:secret@proxy.test:3128',
      'http://me:secret/@proxy.test',
    ])
      expect(String(await faultsOf({ TROOP_OUTGOING_PROXY: url })))
        .to.include('must be a URL')
        .and.not.include('secret')
    expect(await faultsOf({ TROOP_OUTGOING_PROXY_EXCEPTIONS: 'corp.test:443' })).to.match(/is not a domain/)
    expect((await configOf({ HTTPS_PROXY: env.TROOP_OUTGOING_PROXY })).outgoing_proxy).to.equal(undefined)
  })

  it('turn RBAC users on, but not without an emergency token', async () => {
    const env = { KONG_ENFORCE_RBAC: 'on' }
    expect((await configOf({ ...env, TROOP_ADMIN_API_TOKEN: 'sesame' })).enforce_rbac).to.equal(true)
    expect((await configOf({ KONG_ENFORCE_RBAC: 'off' })).enforce_rbac).to.equal(false)
    expect(await faultsOf(env)).to.match(/requires a token/)
    expect(await faultsOf({ KONG_ENFORCE_RBAC: 'entity' })).to.match(
      /does not support per-entity permissions/,
    )
  })

  it("demand keys for Kong's keyring, and report that its other variables do nothing", async () => {
    const env = { KONG_KEYRING_ENABLED: 'on' }
    for (const keys of [{}, { TROOP_KEYRING_KEYS: ',' }])
      expect(await faultsOf({ ...env, ...keys })).to.match(/requires keyring_keys/)
    const withKeys = { ...env, TROOP_KEYRING_KEYS: Buffer.alloc(32).toString('base64') }
    expect(await noticesOf(withKeys)).to.deep.equal([])
    expect(await noticesOf({ KONG_KEYRING_ENABLED: 'off' })).to.deep.equal([])
    expect(await noticesOf({ ...withKeys, KONG_KEYRING_STRATEGY: 'vault' })).to.match(
      /only from keyring_keys/,
    )
  })

  it("start with nginx's directives that restrict nobody", async () => {
    const harmless = {
      KONG_NGINX_PROXY_PROXY_REDIRECT: 'off',
      KONG_NGINX_HTTP_LOG_NOT_FOUND: 'off',
      KONG_NGINX_HTTP_GEO: '$a { default 1; }',
      KONG_NGINX_STREAM_LUA_SHARED_DICT: 'a 1m; lua_shared_dict b 2m',
      KONG_NGINX_HTTP_LOG_FORMAT: `json '{"a": "$status"}; deny'`,
      KONG_NGINX_ADMIN_SET: '$a 1',
      KONG_NGINX_PROXY_SSL_CLIENT_CERTIFICATE: '/missing.crt',
      KONG_NGINX_PROXY_PROXY_PASS_REQUEST_HEADERS: 'on',
      KONG_NGINX_ADMIN_SSL_CLIENT_CERTIFICATE: '/ca.crt',
    }
    expect(await configOf(harmless)).to.deep.equal(await configOf({}))
  })

  it('map lua_shared_dict to the sizes of dictionaries, which must fit the memory', async () => {
    const config = await configOf({ KONG_NGINX_HTTP_LUA_SHARED_DICT: 'bans  96m; lua_shared_dict b 32768K;' })
    const mb = 2 ** 20
    const sizesIn = (limitMb: number) => [...dictionarySizes(config['lua.shared_dicts'], limitMb * mb)]
    expect(sizesIn(1024)).to.deep.equal([
      ['bans', 96 * mb],
      ['b', 32 * mb],
    ])
    expect(sizesIn(256)).to.deep.equal([
      ['bans', 48 * mb],
      ['b', 16 * mb],
    ])
    expect(dictionaryWarnings(config['lua.shared_dicts'], 256 * mb)[0]?.reason).to.include('50%')
  })

  it('map proxy_next_upstream and its limits to the settings for retries', async () => {
    const config = await configOf({
      KONG_NGINX_PROXY_PROXY_NEXT_UPSTREAM: 'error timeout updating http_502 non_idempotent',
      KONG_NGINX_HTTP_PROXY_NEXT_UPSTREAM_TRIES: '2',
      KONG_NGINX_PROXY_PROXY_NEXT_UPSTREAM_TIMEOUT: '1m30',
    })
    expect(config).to.deep.include({
      'proxy.retry_on': ['error', 'timeout', 'http_502', 'non_idempotent'],
      'proxy.retry_tries_max': 2,
      'proxy.retry_timeout': 90_000,
    })
    expect(await faultsOf({ KONG_NGINX_PROXY_PROXY_NEXT_UPSTREAM: 'http_501' })).to.match(/http_502/)
  })

  for (const [directive, complete, partial, lost] of [
    ['KEEPALIVE_TIMEOUT', '60s 60', '80 60', 'Keep-Alive header'],
    ['KEEPALIVE_TIMEOUT', '10', '0', 'at least 100ms'],
    ['SSL_PROTOCOLS', 'TLSv1.2 TLSv1.3', 'TLSv1.1 TLSv1.2 TLSv1.3', 'before TLS 1.2'],
    ['SSL_PROTOCOLS', 'TLSv1.3', 'TLSv1.2', 'always offers TLS 1.3'],
    ['LUA_SHARED_DICT', 'a 1m; lua_shared_dict b 2m;', 'a 1m; lua_shared_dict b', 'a name and a size'],
    ['LUA_SHARED_DICT', 'a 1m; charset utf-8', 'a 1m; charset koi8-r', 'charset=UTF-8'],
  ] as const)
    it(`cause a warning if only a part of ${directive}=${partial} applies`, async () => {
      const name = `KONG_NGINX_HTTP_${directive}`
      const warningsOf = async (value: string) =>
        (await load({ [name]: value })).warnings.filter(({ property }) => property === name)
      expect(await warningsOf(complete)).to.deep.equal([])
      expect((await warningsOf(partial))[0]?.reason).to.include(lost)
    })

  describe('for security features that Troop lacks', () => {
    const guards: Variables = {
      KONG_ENFORCE_RBAC: 'both',
      KONG_ADMIN_GUI_AUTH: 'basic-auth',
      KONG_CLIENT_SSL: 'on',
      KONG_LUA_SSL_PROTOCOLS: 'TLSv1.3',
      KONG_SSL_CIPHER_SUITE: 'fips',
      KONG_NGINX_ADMIN_SSL_CIPHERS: 'HIGH',
      KONG_PG_SSL_CERT: '/client.crt',
      KONG_VAULTS: 'off',
      KONG_NGINX_HTTP_SSL_VERIFY_CLIENT: 'on',
      KONG_NGINX_PROXY_SET: `$a it's; deny all; set $b it's`,
      KONG_NGINX_PROXY_SET_REAL_IP_FROM: '10.0.0.0/8',
      KONG_NGINX_PROXY_LOG_NOT_FOUND: 'off; deny all',
      KONG_NGINX_PROXY_SENDFILE: 'on; client_max_body_size 1k',
      KONG_NGINX_HTTP_MAP: '$a $b { default 1; } deny all',
      KONG_NGINX_ADMIN_ALLOW: '10.0.0.0/8',
      KONG_NGINX_STATUS_DENY: 'all',
      KONG_NGINX_HTTP_INCLUDE: '/more.conf',
      KONG_NGINX_MAIN_LOAD_MODULE: 'modsecurity.so',
      KONG_NGINX_LOCATION_A_NEW_DIRECTIVE: 'on',
    }

    it('prevent startup, and are all reported at once', async () => {
      const faults = await faultsOf({ KONG_PG_HOST: 'db', ...guards })
      expect(faults.map((fault) => fault.split(':')[0])).to.have.members(Object.keys(guards))
    })

    it('are accepted with values that ask for nothing more than Troop does', async () => {
      const notices = await noticesOf({
        KONG_ROLE: 'traditional',
        KONG_ENFORCE_RBAC: 'off',
        KONG_CLIENT_SSL: 'off',
        KONG_SSL_PROTOCOLS: 'TLSv1.2 TLSv1.3',
        KONG_VAULTS: 'aws, env',
        KONG_PLUGINS: 'bundled',
        KONG_NGINX_PROXY_SSL_VERIFY_CLIENT: 'off',
      })
      expect(notices).to.deep.equal([])
    })
  })

  describe('with secrets', () => {
    it('resolve references to the environment', async () => {
      const config = await configOf({
        KONG_PG_PASSWORD: '{vault://env/kong-db-password}',
        KONG_PG_USER: '{vault://env/login/user}',
        KONG_DB_PASSWORD: 'hunter2',
        LOGIN: '{"user": "gate"}',
      })
      expect(config).to.include({ 'postgres.password': 'hunter2', 'postgres.user': 'gate' })
    })

    it('resolve references with the prefix of the vault', async () => {
      const config = await configOf({
        KONG_VAULT_ENV_PREFIX: 'app_',
        KONG_PG_PASSWORD: '{vault://env/password}',
        APP_PASSWORD: 'right',
        PASSWORD: 'wrong',
      })
      expect(config).to.include({ 'postgres.password': 'right', vault_env_prefix: 'app_' })
    })

    it('never use a reference without a value as the password', async () => {
      for (const reference of ['{vault://env/missing}', '{vault://aws/db/password}']) {
        expect(await faultsOf({ KONG_PG_PASSWORD: reference })).to.match(/^KONG_PG_PASSWORD: /)
      }
    })

    it('keep secrets out of every message', async () => {
      const key = `-----BEGIN PRIVATE KEY-----\n${'hunter2'.repeat(12)}\n-----END PRIVATE KEY-----`
      const encoded = Buffer.from(key).toString('base64')
      const faults = await faultsOf({
        KONG_SSL_CERT_KEY: key,
        KONG_ADMIN_SSL_CERT_KEY: encoded,
        KONG_SSL_CERT: '{vault://env/secret}',
        KONG_PG_PORT: '{vault://env/secret}',
        KONG_TRUSTED_IPS: '{vault://env/secret}',
        KONG_PG_USER: '{vault://env/secret/user}',
        KONG_NGINX_PROXY_PROXY_SET_HEADER: 'Authorization hunter2',
        SECRET: 'hunter2',
      })
      expect(faults).to.have.length.of.at.least(6)
      expect(faults.join('\n')).not.to.include('hunter2').and.not.include(encoded.slice(0, 20))
    })
  })
})
