// A node with KONG_DATABASE=off, called as Kong's Ingress Controller and the probes of Kong's chart call it.
import { chmod, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { freeAddress } from '../../support/network/free-port.ts'
import { NodeProcess, patientPostgres } from '../../support/node/node-process.ts'
import { eventually } from '../../support/wait.ts'

const noHash = '0'.repeat(32)
const emptyFile = { _format_version: '3.0' }

/** The controller sends this while the cluster has no Ingress. */
const withoutRoutes = { ...emptyFile, upstreams: [{ name: 'kong' }] }

describe('a node that replaces a DB-less Kong', () => {
  let node: NodeProcess

  before(async () => {
    const noServer = { host: '', port: 0, user: '', password: '', database: '' }
    const listeners = { admin_ssl_listen: 'off', status_listen: '127.0.0.1:0' }
    node = await NodeProcess.prepare(noServer, { kong_env: true, ...listeners, postgres: patientPostgres })
    // The embedded Postgres runs under another account than root.
    await chmod(node.dir, 0o755)
    await launch({ KONG_DECLARATIVE_CONFIG_STRING: JSON.stringify(emptyFile) })
  })
  after(async () => {
    await stop()
    await node.remove()
  })

  async function launch(env: Record<string, string> = {}): Promise<void> {
    node.how = { env: { KONG_DATABASE: 'off', ...env } }
    await node.launch()
  }

  async function stop(): Promise<void> {
    node.signal('SIGTERM')
    await node.ended()
  }

  const probe = async (path: string) => (await fetch(`http://${node.listeners.status_listen}${path}`)).status
  const readHash = async () => (await node.askGateway('GET', '/status')).body.configuration_hash
  const send = async (file: object) =>
    (await node.askGateway('POST', '/config?check_hash=1&flatten_errors=1', { ...file })).status

  it('reports no database, so that a controller writes to each node', async () => {
    expect((await node.askGateway('GET', '/')).body.configuration).to.include({ database: 'off' })
  })

  it('is ready with a file, also with an empty one', async () => {
    expect(await probe('/status/ready')).to.equal(200)
  })

  it('is alive but not ready without a file, also after a configuration that it has rejected', async () => {
    await stop()
    await launch()
    expect(await send({ ...emptyFile, routes: [{ paths: ['wrong'] }] })).to.equal(400)
    expect([await probe('/status'), await probe('/status/ready')]).to.deep.equal([200, 503])
    expect(await readHash()).to.equal(noHash)
  })

  it('is ready with a first configuration that has no route, also after a restart', async () => {
    expect(await send(withoutRoutes)).to.equal(201)
    await eventually(async () => expect(await probe('/status/ready')).to.equal(200))
    expect(await readHash())
      .to.match(/^[\da-f]{32}$/)
      .and.not.equal(noHash)
    await stop()
    await launch()
    expect(await probe('/status/ready')).to.equal(200)
  })

  it('accepts single writes, which change its hash and leave it ready', async () => {
    const hash = await readHash()
    expect((await node.askGateway('DELETE', '/upstreams/kong')).status).to.equal(204)
    await eventually(async () => expect(await readHash()).to.not.be.oneOf([hash, noHash]))
    expect(await probe('/status/ready')).to.equal(200)
  })

  it('returns the entities of a file that is large enough to be applied by a child process', async () => {
    const config = `${JSON.stringify(withoutRoutes)}\n# ${'x'.repeat(50_000)}`
    const { body } = await node.askGateway('POST', '/config', { config })
    const { body: stored } = await node.askGateway('GET', '/upstreams/kong')
    expect(body.upstreams).to.deep.equal({ [stored.id]: stored })
  })

  it('keeps text that resembles a placeholder in a document, also in its own export', async () => {
    const info = { description: `Send \${{ secrets.TOKEN }} or \${{ toJSON("a\\b") }}.` }
    const api_spec = JSON.stringify({ openapi: '3.1.0', info, paths: { '/': { get: {} } } })
    const stored = async () => (await node.askGateway('GET', '/plugins')).body.data[0].config.api_spec
    expect(
      await send({ ...emptyFile, plugins: [{ name: 'oas-validation', config: { api_spec } }] }),
    ).to.equal(201)
    expect(await stored()).to.equal(api_spec)
    const { config } = (await node.askGateway('GET', '/config')).body
    expect([await send(withoutRoutes), await send({ config })]).to.deep.equal([201, 201])
    expect(await stored()).to.equal(api_spec)
  })

  it('starts with a large file that has an OpenAPI document in YAML', async () => {
    const api_spec = `openapi: 3.1.0\npaths:\n  /known:\n    get: {}\n# ${'x'.repeat(50_000)}`
    const plugins = [{ name: 'oas-validation', config: { api_spec } }]
    const path = join(node.dir, 'kong.json')
    const services = [
      { url: `http://${await freeAddress()}`, retries: 0, routes: [{ paths: ['/'], plugins }] },
    ]
    await writeFile(path, JSON.stringify({ ...emptyFile, services }))
    await stop()
    await launch({ KONG_DECLARATIVE_CONFIG: path })
    expect([(await node.call('/known')).status, (await node.call('/other')).status]).to.deep.equal([502, 400])
  })
})
