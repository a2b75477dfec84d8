import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  changedSettings,
  type LoadedConfig,
  loadConfig,
  maskConfiguration,
  reloadedConfig,
} from '../../../src/settings/config.ts'
import { ConfigurationInvalid, describeIssues } from '../../../src/settings/errors.ts'
import { environmentName, settingsList } from '../../../src/settings/settings.ts'

describe('a configuration', () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-config-'))
  })
  after(() => rm(dir, { recursive: true }))

  async function load(yaml: string, env: Record<string, string> = {}): Promise<LoadedConfig> {
    const path = join(dir, 'troop.yml')
    await writeFile(path, yaml)
    return loadConfig({
      path,
      env,
      home: '/home/me',
      cwd: '/srv',
      openFilesMax: undefined,
      memoryLimitBytes: Infinity,
    })
  }

  /** Described issues, without the directory. */
  async function faults(yaml: string, env: Record<string, string> = {}): Promise<string[]> {
    try {
      await load(yaml, env)
    } catch (error) {
      expect(error).to.be.instanceOf(ConfigurationInvalid)
      const reports = describeIssues((error as ConfigurationInvalid).faults)
      return reports.map(({ cause }) => cause.replaceAll(`${dir}/`, ''))
    }
    throw new Error('expected faults')
  }

  const defaults = (env: Record<string, string> = {}) =>
    loadConfig({ path: '/dev/null', env, home: '/home/me', cwd: '/srv' })

  it('takes stop_timeout from the Helm chart unless the user sets it', async () => {
    const timeoutWith = async (yaml: string, env = {}) =>
      (await load(yaml, { POD_STOP_TIMEOUT: '70s', ...env })).config.stop_timeout
    expect(await timeoutWith('')).to.equal(70_000)
    expect(await timeoutWith('stop_timeout: 0ms')).to.equal(0)
    expect(await timeoutWith('', { TROOP_STOP_TIMEOUT: '20s' })).to.equal(20_000)
  })

  describe('the connection limit', () => {
    const loaded = async (openFilesMax: number | undefined, env: Record<string, string> = {}) => {
      const { config, warnings } = await loadConfig({
        path: '/dev/null',
        env: { TROOP_WORKERS: '2', ...env },
        openFilesMax,
      })
      return {
        connectionsMax: config['proxy.connections_max'],
        shown: (maskConfiguration(config).proxy as Record<string, unknown>).connections_max,
        warnings: describeIssues(warnings).map(({ cause, remedies }) => [cause, ...remedies].join('\n')),
      }
    }
    const max = (value: number) => ({ TROOP_PROXY_CONNECTIONS_MAX: String(value) })

    it('is derived from the limit of open files', async () => {
      const connections = async (filesMax: number | undefined) => (await loaded(filesMax)).connectionsMax
      expect(await connections(undefined)).to.equal(16_384)
      expect(await connections(1_048_576)).to.equal(16_384)
      expect(await connections(8192)).to.equal((8192 * 0.75) / 2 / 2)
      expect(await connections(256)).to.equal((256 - 64 - 16 - 10) / 2 / 2 - 0.5)
      expect(await connections(20)).to.equal(1)
      expect((await loaded(8192)).shown).to.equal(1536)
    })

    it('causes a warning if it is low or exceeds the open files', async () => {
      expect((await loaded(8192)).warnings).to.deep.equal([])
      expect((await loaded(undefined, max(1e6))).warnings).to.deep.equal([])
      expect((await loaded(1024, max(10))).warnings).to.deep.equal([])
      expect((await loaded(1024)).warnings).to.deep.equal([
        'proxy.connections_max: the open file limit (ulimit -n: 1024) leaves room for 192 in each of 2 workers\n' +
          'raise the limit (`ulimit -n`; systemd: LimitNOFILE; Docker: --ulimit nofile)',
      ])
      const { connectionsMax, warnings } = await loaded(8192, max(2000))
      expect(connectionsMax).to.equal(2000)
      expect(warnings.join()).to.match(/: 2000 may be more than .*, or set proxy.connections_max to 1536$/s)
    })
  })

  describe('without a file', () => {
    it('has a default for each necessary setting', async () => {
      const { config } = await defaults()
      expect(config.proxy_listen).to.deep.equal([{ host: '0.0.0.0', port: 8000 }])
      expect(config.admin_api_listen).to.deep.equal([{ host: '127.0.0.1', port: 8001 }])
      expect(config.working_dir).to.equal('/home/me/.troop')
      expect(config['cluster.profile']).to.equal('lan')
      expect(config['cluster.ttl_on_failure']).to.equal(3600)
      expect(config['proxy.connect_timeout']).to.equal(60_000)
      expect(config.workers).to.be.at.least(1)
    })

    it('is frozen', async () => {
      const { config } = await defaults()
      expect(() => {
        ;(config.trusted_ips as string[]).push('0.0.0.0/0')
      }).to.throw(TypeError)
      expect(Object.isFrozen(config)).to.equal(true)
    })

    it('is rejected if an explicitly given file is missing', async () => {
      const error = await loadConfig({ path: 'none.yml', env: {}, cwd: dir }).catch((thrown) => thrown)
      expect(error.message).to.equal(`No configuration file at: ${dir}/none.yml`)
      expect(error.code).to.equal('configuration-missing')
    })
  })

  describe('in a file', () => {
    it('accepts unambiguous spellings', async () => {
      const { config } = await load(`
workers: "8"
memory_cache_size: 256MB
log_level: INFO
proxy_listen: 8080
trusted_ips: 10.0.0.0/8
admin_api_token: 123456
proxy: {upstream_verify: no, held_body_max: 1 MB}
postgres: {host: DB.internal, port: "5433", password: 0123}
`)
      expect(config.workers).to.equal(8)
      expect(config.memory_cache_size).to.equal(256)
      expect(config.log_level).to.equal('info')
      expect(config.proxy_listen).to.deep.equal([{ host: '0.0.0.0', port: 8080 }])
      expect(config.trusted_ips).to.deep.equal(['10.0.0.0/8'])
      expect(config['proxy.upstream_verify']).to.equal(false)
      expect(config['proxy.held_body_max']).to.equal(2 ** 20)
      expect(config.admin_api_token).to.equal('123456')
      expect(config).to.include({
        'postgres.host': 'DB.internal',
        'postgres.port': 5433,
        'postgres.password': '0123',
      })
    })

    it('accepts white space and encodings that come from web pages and Windows', async () => {
      const { config } = await load(
        '\ufeffworkers:\u00a02\r\npostgres:\r\n\thost:\u00a0db\u00a0\u00a0# ours\r\n\tpassword: "a\u00a0b"\r\n',
      )
      expect(config.workers).to.equal(2)
      expect(config).to.include({ 'postgres.host': 'db', 'postgres.password': 'a\u00a0b' })
      const path = join(dir, 'utf-16.yml')
      await writeFile(path, '\ufeffworkers: 3\r\n', 'utf16le')
      expect((await loadConfig({ path, env: {} })).config.workers).to.equal(3)
    })

    it('reports settings without a value, and a file without settings', async () => {
      const noticed = async (yaml: string) =>
        (await load(yaml)).notices.map(({ property, reason }) => `${property}: ${reason}`)
      for (const token of ['#hush', '&hush', '!hush']) {
        expect(await noticed(`workers: 2\npostgres.password: ${token}`)).to.deep.equal([
          'postgres.password: it has no value; quote values that begin with #, & or !',
        ])
      }
      expect(await noticed('# workers: 2\n')).to.deep.equal(['the file: it is empty, so all defaults apply'])
    })

    it('rejects a host with a port, and numbers too large for Postgres', async () => {
      expect(
        await faults('postgres: {host: "db:5432"}\ncluster: {ttl_on_failure: 99999999999}'),
      ).to.deep.equal([
        'postgres.host: db:5432 is not a host: specify only a name or an address, and put the port in postgres.port; a URL belongs in postgres.url (troop.yml:1)',
        'cluster.ttl_on_failure: must be less than 2147483647 (got 99999999999, troop.yml:2)',
      ])
    })

    it('never shows secrets in its issues', async () => {
      const error = await load(
        'admin_api_token: hush hush\npostgres: {password: [hush], read_url: hush}',
      ).catch((thrown) => thrown)
      expect(error.faults).to.have.length(3)
      expect(JSON.stringify(error.faults)).not.to.contain('hush')
      for (const yaml of ['postgres: {host: "postgres://me:hush@db/x"}', 'postgres: postgres://me:hush@db/x'])
        expect((await faults(yaml)).join())
          .to.contain('postgres://******@db/x')
          .and.not.contain('hush')
    })

    it('is rejected with a reason for each type', async () => {
      const yaml = `
custom_plugins: {one: 1}
working_dir: [5]
admin_api_insecure: "maybe"
memory_cache_size: 31
database: mysql
proxy_listen: nowhere
cluster_listen: localhost:7946
cluster: {ttl_on_failure: 59, profile: moon, ack_timeout: 1000}
proxy: 3
trusted_ips: [10.0.0.0/33]
`
      expect(await faults(yaml)).to.deep.equal([
        'proxy: must be a table (got 3, troop.yml:10)',
        'custom_plugins: must be a array (got {"one":1}, troop.yml:2)',
        'working_dir: must be a string (got ["5"], troop.yml:3)',
        'admin_api_insecure: must be a boolean (got "maybe", troop.yml:4)',
        'memory_cache_size: must be greater than 32 (got 31, troop.yml:5)',
        `database: must be one of: 'postgres' (got "mysql", troop.yml:6)`,
        'proxy_listen: nowhere is not a valid "host:port" value (troop.yml:7)',
        'cluster_listen: localhost:7946 is not a valid "ip:port" value (troop.yml:8)',
        'cluster.ttl_on_failure: must be greater than 59'.replace('59', '60 (got 59, troop.yml:9)'),
        `cluster.profile: must be one of: 'wan, lan, local' (got "moon", troop.yml:9)`,
        'cluster.ack_timeout: must be a duration with a unit, such as 250ms, 1s or 2m (got 1000, troop.yml:9)',
        'trusted_ips: 10.0.0.0/33 is not a valid IP address or CIDR range (got ["10.0.0.0/33"], troop.yml:11)',
      ])
    })

    it('accepts the minimum itself', async () => {
      const { config } = await load('memory_cache_size: 32\ncluster: {ttl_on_failure: 60}')
      expect(config.memory_cache_size).to.equal(32)
      expect(config['cluster.ttl_on_failure']).to.equal(60)
    })

    it('suggests the nearest name for an unknown property', async () => {
      const error = await load(
        'proxy_lisen: "0.0.0.0:80"\npostgres: {hots: a}\nadmin_token: a\nzzz: 1',
      ).catch((e) => e)
      expect(describeIssues(error.faults).map(({ remedies }) => remedies[0])).to.deep.equal([
        'did you mean proxy_listen?',
        'did you mean postgres.host?',
        'did you mean admin_api_token?',
        'see docs/reference/configuration.md for the full list',
      ])
    })

    it('reports the line of a YAML error', async () => {
      const error = await load('a: [1').catch((thrown) => thrown)
      expect(error.message).to.equal(`Could not parse configuration at: ${dir}/troop.yml`)
      expect(error.hint).to.match(/line 1|line 2/)
    })

    it('accepts a read replica on a unix socket', async () => {
      const url = 'postgres:///troop?host=/run/postgresql'
      const { config } = await load(`postgres: {host: db, read_url: "${url}"}`)
      expect(config['postgres.read_url']).to.equal(url)
    })

    it('treats a property without a value as not given', async () => {
      expect((await load('workers:\ncluster:\n')).config.workers).to.be.at.least(1)
    })

    it('rejects a setting that is given under two names', async () => {
      expect(await faults('working_dir: /a\nnginx_working_dir: /b')).to.deep.equal([
        'working_dir: is set 2 times (troop.yml:1 and troop.yml:2)',
      ])
    })

    it('accepts a file for Kong 0.8, and lists settings without effect', async () => {
      const { config, notices } = await load(`
nginx_working_dir: kong/
send_anonymous_reports: true
dns_resolver: dnsmasq
dns_resolvers_available: {dnsmasq: {port: 8053}}
cassandra: {contact_points: ["127.0.0.1:9042"], data_centers: {dc1: 2}}
nginx: "worker_processes 1;"
`)
      expect(config.working_dir).to.equal('/srv/kong')
      expect(notices.map(({ property }) => property)).to.deep.equal([
        'send_anonymous_reports',
        'dns_resolver',
        'dns_resolvers_available',
        'cassandra',
        'nginx',
      ])
    })

    it('accepts a single cluster key, and rejects other lengths without showing the key', async () => {
      const key = Buffer.alloc(16, 7).toString('base64')
      expect((await load(`cluster: {encrypt: "${key}"}`)).config['cluster.encrypt']).to.deep.equal([key])
      expect(await faults('cluster: {encrypt: c2hvcnQ=}')).to.deep.equal([
        'cluster.encrypt: must be 16 or 32 bytes in base64 (got ******, troop.yml:1)',
      ])
    })
  })

  describe('in the environment', () => {
    it('overrides the file, by the same rules', async () => {
      const env = {
        TROOP_WORKERS: '3',
        TROOP_CLUSTER_AUTO_JOIN: 'false',
        TROOP_TRUSTED_IPS: '10.0.0.1, fd00::/8',
        TROOP_PROXY_READ_TIMEOUT: '90s',
        TROOP_LOG_LEVEL: 'WARN',
        // `docker run --env-file` keeps the quotes.
        TROOP_MEMORY_CACHE_SIZE: '"256MB"',
      }
      const { config } = await load('workers: 8', env)
      expect(config.workers).to.equal(3)
      expect(config['cluster.auto-join']).to.equal(false)
      expect(config.trusted_ips).to.deep.equal(['10.0.0.1', 'fd00::/8'])
      expect(config['proxy.read_timeout']).to.equal(90_000)
      expect(config.log_level).to.equal('warn')
      expect(config.memory_cache_size).to.equal(256)
    })

    it('is rejected for an unknown variable, with the nearest name', async () => {
      const error = await defaults({ TROOP_PROXY_LISTN: 'x' }).catch((thrown) => thrown)
      expect(describeIssues(error.faults)).to.deep.equal([
        {
          cause: 'TROOP_PROXY_LISTN: unknown setting (environment)',
          remedies: ['did you mean TROOP_PROXY_LISTEN?'],
        },
      ])
    })

    it('ignores variables that Kubernetes sets for a service called troop', async () => {
      const env = {
        TROOP_SERVICE_HOST: '10.1.1.1',
        TROOP_SERVICE_PORT_HTTP: '80',
        TROOP_PORT: 'tcp://10.1.1.1:80',
        TROOP_PORT_80_TCP_ADDR: '10.1.1.1',
        TROOP_POSTGRES_PORT: 'tcp://10.1.1.2:5432',
      }
      expect((await defaults(env)).config['postgres.port']).to.equal(undefined)
    })

    it('has one variable per setting', () => {
      const names = settingsList.map(([name]) => environmentName(name))
      expect(new Set(names).size).to.equal(names.length)
    })
  })

  describe('for the datastore', () => {
    it('selects the embedded server unless a connection setting is given', async () => {
      expect((await defaults()).config.database).to.equal(undefined)
      expect((await load('postgres: {pool_size: 5}')).config.database).to.equal(undefined)
      expect((await load('postgres: {host: db}')).config.database).to.equal('postgres')
      expect((await defaults({ TROOP_POSTGRES_PASSWORD: 'x' })).config.database).to.equal('postgres')
    })

    it('selects a local server with `database: postgres` alone', async () => {
      const { config } = await load('database: postgres')
      expect(config).to.include({ 'postgres.host': '127.0.0.1', 'postgres.port': 5432 })
    })

    it('rejects cassandra with a remedy', async () => {
      const error = await load('database: cassandra').catch((thrown) => thrown)
      expect(error.faults[0].reason).to.equal('cassandra is not supported')
      expect(error.faults[0].remedy).to.contain('postgres')
    })
  })

  describe('is rejected if it has', () => {
    it('a public Admin API without a token', async () => {
      expect((await faults('admin_api_listen: 0.0.0.0:8001'))[0]).to.match(
        /^admin_api_listen: other machines/,
      )
      await load('admin_api_listen: 0.0.0.0:8001\nadmin_api_insecure: true')
      const { config } = await load('admin_api_listen: 0.0.0.0:8001\nadmin_api_token: s3cret')
      expect(config.admin_api_token).to.equal('s3cret')
    })

    it('a control port that other machines can reach', async () => {
      expect((await faults('cluster_listen_rpc: 10.0.0.1:7373'))[0]).to.match(/must be a loopback address/)
    })

    it('one of two TLS paths, and a missing file', async () => {
      expect(await faults('ssl_cert_path: /nowhere/cert.pem')).to.deep.equal([
        'ssl_cert_path: there is no such file (got /nowhere/cert.pem, troop.yml:1)',
        'ssl_key_path: is required when ssl_cert_path is set',
      ])
    })

    it('half a key pair of the Admin API, and public HTTPS without a token', async () => {
      expect(await faults('admin_api_ssl_key_path: /nowhere/key.pem')).to.deep.equal([
        'admin_api_ssl_key_path: there is no such file (got /nowhere/key.pem, troop.yml:1)',
        'admin_api_ssl_cert_path: is required when admin_api_ssl_key_path is set',
      ])
      expect((await faults('admin_api_ssl_listen: 0.0.0.0:8444'))[0]).to.match(
        /^admin_api_ssl_listen: other machines can reach this address/,
      )
      expect((await faults('admin_api_ssl_listen: 127.0.0.1:8001'))[0]).to.match(
        /is the same port as admin_api_listen/,
      )
      const { config } = await load('admin_api_ssl_listen: 0.0.0.0:8444\nadmin_api_token: s3cret')
      expect(config.admin_api_ssl_listen).to.deep.equal([{ host: '0.0.0.0', port: 8444, ssl: true }])
      expect((await load('')).config.admin_api_ssl_listen).to.equal(undefined)
    })

    it('two Admin APIs on one port, but only if both are set explicitly', async () => {
      const usual = [{ host: '127.0.0.1', port: 8001 }]
      const { config } = await load('admin_listen: 127.0.0.1:8001')
      expect([config.admin_listen, config.admin_api_listen]).to.deep.equal([usual, undefined])
      const older = await load('proxy_listen: 127.0.0.1:8002')
      expect([older.config.admin_listen, older.config.admin_api_listen]).to.deep.equal([undefined, usual])
      expect((await load('')).config.admin_listen).to.deep.equal([{ host: '127.0.0.1', port: 8002 }])
      const both = 'admin_listen: 127.0.0.1:8001\nadmin_api_listen: 127.0.0.1:8001'
      expect((await faults(both))[0]).to.match(/is the same port as admin_api_listen/)
      expect((await faults('admin_ssl_listen: 0.0.0.0:8444'))[0]).to.match(
        /^admin_ssl_listen: other machines/,
      )
    })

    it('two listeners on one port', async () => {
      expect((await faults('admin_api_listen: 127.0.0.1:8000'))[0]).to.match(
        /is the same port as proxy_listen/,
      )
      await load('admin_api_listen: 127.0.0.1:0\nproxy_listen: 127.0.0.1:0')
    })
  })

  describe('in output', () => {
    it('has masked secrets, and can be loaded again', async () => {
      const { config } = await load(
        'postgres: {host: db, password: hush}\nadmin_api_tokens: [one, two]\nproxy: {send_timeout: 90s}',
      )
      const masked = maskConfiguration(config) as Record<string, Record<string, unknown>>
      expect(JSON.stringify(masked)).not.to.match(/hush|one|two/)
      expect(masked.postgres).to.include({ host: 'db', user: 'troop', password: '******' })
      expect(masked.admin_api_tokens).to.deep.equal(['******', '******'])
      expect(masked.proxy).to.include({ send_timeout: '90s' })
      expect(masked.proxy_listen).to.equal('0.0.0.0:8000')
    })

    it('separates changes that a reload applies from ones that need a restart', async () => {
      const before = (await load('workers: 2')).config
      const after = (await load('workers: 3\ntrusted_ips: [10.0.0.1]')).config
      expect(changedSettings(before, after)).to.deep.equal({ applied: ['trusted_ips'], restart: ['workers'] })
      expect(changedSettings(before, before)).to.deep.equal({ applied: [], restart: [] })
    })

    it('keeps settings that need a restart during a reload', async () => {
      const before = (await load('workers: 2\npostgres: {host: one}')).config
      const after = (await load('workers: 3\ntrusted_ips: [10.0.0.1]\nlog: {keep_days: 5}')).config
      const config = reloadedConfig(before, after)
      expect(config.workers).to.equal(2)
      expect(config).to.include({ database: 'postgres', 'postgres.host': 'one' })
      expect(config['log.keep_days']).to.equal(5)
      expect(changedSettings(before, config).restart).to.deep.equal([])
      expect(maskConfiguration(config)).to.include({ workers: 2 }).and.to.have.property('trusted_ips')
    })
  })
})
