import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import {
  changedSettings,
  isDbless,
  loadConfig,
  maskConfiguration,
  reloadedConfig,
  runsEmbedded,
} from '../../../src/settings/config.ts'
import { type ConfigIssue, ConfigurationInvalid } from '../../../src/settings/errors.ts'
import { servesTraffic } from '../../../src/settings/roles.ts'

type Variables = Record<string, string>

const pem = '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----'

const lines = (issues: readonly ConfigIssue[]) =>
  issues.map(({ property, reason }) => `${property}: ${reason}`)

async function load(env: Variables) {
  const loaded = await loadConfig({ path: '/dev/null', env, openFilesMax: undefined })
  const notices = loaded.notices.filter(({ property }) => property !== 'the file')
  return { config: loaded.config, notices: lines(notices), warnings: lines(loaded.warnings) }
}

async function errorsOf(env: Variables): Promise<string[]> {
  const error = await load(env).catch((error: unknown) => error)
  return error instanceof ConfigurationInvalid ? lines(error.faults) : []
}

describe('the role of a node', () => {
  const pair = { TROOP_CLUSTER_CERT_TEXT: pem, TROOP_CLUSTER_CERT_KEY_TEXT: 'key' }
  const controlPlane = { ...pair, TROOP_ROLE: 'control_plane' }
  const dataPlane = { ...pair, TROOP_ROLE: 'data_plane', TROOP_CLUSTER_CONTROL_PLANE: 'one:8005, [::1]:8005' }

  it('ignores the hybrid mode settings by default, with a notice', async () => {
    const { config, notices } = await load({
      TROOP_CLUSTER_CERT: '/missing',
      TROOP_PROXY_LISTEN: '0.0.0.0:8005',
    })
    expect(config).to.include({ role: 'traditional', cluster_cert: undefined })
    expect(notices).to.deep.equal(['cluster_cert: it only applies to control planes and data planes'])
  })

  it('keeps all settings at a reload that finds another role, also the tokens of the Admin API', async () => {
    const tokens = { TROOP_ADMIN_API_TOKEN: 'a-token-that-is-long-enough-for-anyone' }
    const { config: running } = await load({ ...controlPlane, ...tokens })
    for (const other of [dataPlane, { ...pair, TROOP_ROLE: 'traditional' }]) {
      const { config: written } = await load({ ...other, ...tokens })
      expect(reloadedConfig(running, written)).to.deep.equal(running)
      expect(changedSettings(running, written).restart).to.include('role')
    }
  })

  it('gives a control plane no proxy and one worker', async () => {
    for (const more of [{}, { TROOP_PROXY_LISTEN: 'off' }]) {
      const { config } = await load({ ...controlPlane, ...more })
      expect(config).to.deep.include({ proxy_listen: [], proxy_listen_ssl: [], workers: 1 })
      expect(servesTraffic(config)).to.equal(false)
    }
  })

  for (const name of ['TROOP_PROXY_LISTEN', 'TROOP_PROXY_LISTEN_SSL', 'TROOP_STREAM_LISTEN']) {
    it(`lets a control plane with ${name} serve traffic, with the default number of workers`, async () => {
      const { config } = await load({ ...controlPlane, [name]: '0.0.0.0:9000' })
      expect(servesTraffic(config)).to.equal(true)
      expect(config.workers).to.equal((await load({})).config.workers)
    })
  }

  it('lets a data plane revalidate only after its own join, unless configured otherwise', async () => {
    expect((await load(dataPlane)).config['cluster.purge_on_join']).to.equal('self')
    const told = await load({ ...dataPlane, TROOP_CLUSTER_PURGE_ON_JOIN: 'all' })
    expect(told.config['cluster.purge_on_join']).to.equal('all')
  })

  it('rejects another listener on the port for data planes', async () => {
    expect(await errorsOf({ ...controlPlane, TROOP_STATUS_LISTEN: '0.0.0.0:8005' })).to.deep.equal([
      'cluster.data_plane_listen: is the same port as status_listen',
    ])
  })

  it("lets a data plane share a control plane's settings, without their files", async () => {
    const { config, notices } = await load({
      ...dataPlane,
      TROOP_POSTGRES_HOST: 'db',
      TROOP_POSTGRES_PASSWORD_FILE: '/missing',
      TROOP_ADMIN_LISTEN: '0.0.0.0:8002',
      TROOP_ADMIN_API_LISTEN: 'off',
      TROOP_CLUSTER_ENCRYPT_FILE: '/missing',
    })
    expect(config).to.deep.include({ database: undefined, admin_listen: [], admin_api_listen: [] })
    expect(config.cluster_control_plane).to.deep.equal(['one:8005', '[::1]:8005'])
    expect(notices).to.have.members([
      'postgres.host: a data plane gets its configuration from a control plane',
      'postgres.password_file: a data plane gets its configuration from a control plane',
      'admin_listen: a data plane has no Admin API',
      'cluster.encrypt_file: a data plane has no port for other nodes',
    ])
  })

  it('reports all settings that a role lacks at once', async () => {
    expect(await errorsOf({ TROOP_ROLE: 'data_plane', TROOP_CLUSTER_USE_PROXY: 'true' })).to.deep.equal([
      'cluster_cert: is required when role is data_plane',
      'cluster_cert_key: is required when role is data_plane',
      'cluster_control_plane: is required when role is data_plane',
      'outgoing_proxy: is required when cluster_use_proxy is on',
    ])
  })

  it('reports an address without a port as invalid, not as missing', async () => {
    expect(await errorsOf({ ...dataPlane, TROOP_CLUSTER_CONTROL_PLANE: 'one' })).to.deep.equal([
      'cluster_control_plane: one is not a host with a port, such as gateway.example.com:8005',
    ])
  })

  it('rejects a certificate that is given twice', async () => {
    expect(await errorsOf({ ...controlPlane, TROOP_CLUSTER_CERT: '/dev/null' })).to.deep.equal([
      'cluster_cert: cluster_cert_text is also set',
    ])
  })

  it("never lets a control plane fall back on the system's CA certificates", async () => {
    expect(await errorsOf({ ...controlPlane, TROOP_CLUSTER_MTLS: 'pki' })).to.deep.equal([
      'cluster_ca_cert: is required when cluster_mtls is pki',
    ])
    expect(await errorsOf({ ...dataPlane, TROOP_CLUSTER_MTLS: 'pki' })).to.deep.equal([])
  })

  it('warns of common names that are missing, or that nothing checks', async () => {
    const warningsOf = async (TROOP_CLUSTER_MTLS: string, TROOP_CLUSTER_ALLOWED_COMMON_NAMES: string) => {
      const more = { TROOP_CLUSTER_CA_CERT_TEXT: pem, TROOP_CLUSTER_MTLS, TROOP_CLUSTER_ALLOWED_COMMON_NAMES }
      return (await load({ ...controlPlane, ...more })).warnings.join()
    }
    expect(await warningsOf('pki_check_cn', '')).to.include('no data plane is accepted')
    expect(await warningsOf('pki', 'edge')).to.include('is not checked with cluster_mtls: pki')
    expect(await warningsOf('pki_check_cn', 'edge')).to.equal('')
  })
})

describe("Kong's variables for hybrid mode", () => {
  const kong = { TROOP_KONG_ENV: 'true' }
  const pair = { ...kong, KONG_CLUSTER_CERT: pem, KONG_CLUSTER_CERT_KEY: btoa(pem) }
  const controlPlane = { ...pair, KONG_ROLE: 'control_plane', KONG_PG_HOST: 'db' }
  const dataPlane = { ...pair, KONG_ROLE: 'data_plane', KONG_CLUSTER_CONTROL_PLANE: 'kong_cp:8005' }
  let authority: string

  before(async () => {
    authority = join(await mkdtemp(join(tmpdir(), 'troop-roles-')), 'ca.pem')
    await writeFile(authority, pem)
  })
  after(() => rm(join(authority, '..'), { recursive: true }))

  it('change nothing in the default role, whatever their values', async () => {
    const names =
      `LISTEN CONTROL_PLANE MTLS CERT CERT_KEY CA_CERT SERVER_NAME ALLOWED_COMMON_NAMES USE_PROXY OCSP
      DATA_PLANE_PURGE_DELAY MAX_PAYLOAD DP_LABELS RPC`.split(/\s+/)
    const plain = maskConfiguration((await load(kong)).config)
    for (const text of ['on', 'off', '0.0.0.0:8000 proxy_protocol', '{vault://aws/cert}']) {
      const variables = Object.fromEntries(names.map((name) => [`KONG_CLUSTER_${name}`, text]))
      for (const KONG_ROLE of ['', 'traditional']) {
        const { config, warnings } = await load({ ...kong, ...variables, KONG_PROXY_SERVER: text, KONG_ROLE })
        expect(maskConfiguration(config)).to.deep.equal(plain)
        expect(warnings).to.deep.equal([])
      }
    }
  })

  it("follow Troop's own role", async () => {
    const { config } = await load({ ...dataPlane, TROOP_ROLE: 'traditional' })
    expect(config).to.deep.include({ cluster_control_plane: [], 'cluster.start_without_postgres': 'counted' })
  })

  it('reject an unknown role', async () => {
    expect(await errorsOf({ ...dataPlane, KONG_ROLE: 'data-plane' })).to.match(/^role: must be one of/)
  })

  it('let a data plane start from its local copy, and never run the embedded Postgres', async () => {
    for (const KONG_ROLE of ['data_plane', 'Data_Plane']) {
      const { config, notices } = await load({ ...dataPlane, KONG_ROLE, KONG_DATABASE: 'off' })
      expect([runsEmbedded(config), isDbless(config)]).to.deep.equal([false, false])
      expect(config).to.deep.include({ 'cluster.start_without_postgres': 'always', admin_listen: [] })
      expect(config.admin_ssl_listen).to.equal(undefined)
      expect(notices).to.deep.equal([])
    }
  })

  it('do not stop a data plane because of settings for Postgres or an Admin API, which it lacks', async () => {
    const { config, notices } = await load({
      ...dataPlane,
      KONG_DATABASE: 'postgres',
      KONG_PG_SSL_CERT: '/missing',
      KONG_ADMIN_LISTEN: '0.0.0.0:8001',
      KONG_ADMIN_GUI_AUTH: 'basic-auth',
      KONG_CLUSTER_LISTEN: 'off',
    })
    expect(config).to.deep.include({ database: undefined, admin_listen: [] })
    expect(notices).to.have.length(4).and.include('KONG_ADMIN_LISTEN: a data plane has no Admin API')
  })

  it('give a control plane no proxy', async () => {
    const { config, notices } = await load({ ...controlPlane, KONG_PROXY_LISTEN: '0.0.0.0:8000' })
    expect(servesTraffic(config)).to.equal(false)
    expect(notices).to.match(/^KONG_PROXY_LISTEN: a control plane only proxies traffic if/)
  })

  it('accept certificates as strings, also in base64', async () => {
    expect((await load(dataPlane)).config).to.include({ cluster_cert_text: pem, cluster_cert_key_text: pem })
  })

  it('choose one address for data planes, and warn if that leaves another out', async () => {
    const listening = async (KONG_CLUSTER_LISTEN: string) => {
      const { config, warnings } = await load({ ...controlPlane, KONG_CLUSTER_LISTEN })
      return [config['cluster.data_plane_listen'], warnings.length]
    }
    expect(await listening('0.0.0.0:9005 ssl, [::]:9005 ssl')).to.deep.equal([{ host: '::', port: 9005 }, 0])
    expect(await listening('10.0.0.1:9005, 10.0.0.2:9005')).to.deep.equal([
      { host: '10.0.0.1', port: 9005 },
      1,
    ])
  })

  for (const [name, text, reason] of [
    ['KONG_CLUSTER_LISTEN', 'off', 'a control plane needs this port'],
    ['KONG_CLUSTER_LISTEN', '0.0.0.0:8005 proxy_protocol', 'has proxy_protocol'],
    ['KONG_CLUSTER_OCSP', 'optional', 'does not check link certificates with OCSP'],
  ] as const) {
    it(`stop a control plane with ${name}=${text}`, async () => {
      expect((await errorsOf({ ...controlPlane, [name]: text })).join()).to.include(reason)
    })
  }

  it('set a forward proxy only for a data plane that uses one', async () => {
    const proxyOf = async (env: Variables, KONG_CLUSTER_USE_PROXY: string) =>
      (await load({ ...env, KONG_CLUSTER_USE_PROXY, KONG_PROXY_SERVER: 'http://out:3128' })).config
        .outgoing_proxy
    expect(await proxyOf(dataPlane, 'on')).to.equal('http://out:3128')
    expect([await proxyOf(dataPlane, 'off'), await proxyOf(controlPlane, 'on')]).to.deep.equal([
      undefined,
      undefined,
    ])
  })

  it('leave the shared certificate out of the trusted ones, but keep a CA certificate', async () => {
    const trustedBy = async (env: Variables) =>
      (await load({ ...dataPlane, ...env })).config['proxy.upstream_certificate_authority']
    expect(await trustedBy({ KONG_LUA_SSL_TRUSTED_CERTIFICATE: `system,${pem},${authority}` })).to.equal(
      authority,
    )
    const itself = { KONG_CLUSTER_CERT: authority, KONG_LUA_SSL_TRUSTED_CERTIFICATE: authority }
    expect(await trustedBy({ ...itself, KONG_CLUSTER_MTLS: 'pki' })).to.equal(authority)
    expect(await trustedBy({ ...itself, KONG_ROLE: 'traditional' })).to.equal(authority)
  })
})
