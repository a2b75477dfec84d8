// A configuration that a write would reject still opens where a rejection would leave a gateway without any.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { CommandLine } from '../../support/cli/command-line.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease, lastRelease } from '../../support/node/released-checkout.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { eventually } from '../../support/wait.ts'

describe('an unsafe plugin configuration', () => {
  const issuer = new ScriptedIssuer()
  let group: NodeGroup
  let text: string

  before(() => issuer.start())
  after(() => issuer.stop())
  beforeEach(async () => {
    group = await NodeGroup.make()
    const route = (name: string, config: object) => ({
      name,
      paths: [`/${name}`],
      plugins: [{ name, config }],
    })
    const routes = [
      route('cors', { credentials: true }),
      route('openid-connect', { issuer: issuer.url }),
      route('jwt', {}),
    ]
    text = JSON.stringify({
      _format_version: '3.0',
      services: [{ name: 'shop', url: group.upstream.url, routes }],
    })
  })
  afterEach(() => group.remove())

  async function expectSafeAndReported(node: NodeProcess): Promise<void> {
    const { headers } = await node.call('/cors', { headers: { origin: 'https://any.example' } })
    expect(headers.get('access-control-allow-origin')).equal('*')
    expect(headers.has('access-control-allow-credentials')).equal(false)
    const bearer = { authorization: `Bearer ${issuer.sign()}` }
    expect((await node.call('/openid-connect', { headers: bearer })).status).equal(401)
    const fields = async () =>
      (await node.askGateway('GET', '/cluster/problems')).body.data.map(
        ({ field }: { field: string }) => field,
      )
    await eventually(async () =>
      expect(await fields()).members(['config.origins', 'config.audience_required']),
    )
    for (const { id, name } of (await node.askGateway('GET', '/plugins')).body.data) {
      if (name === 'jwt') continue
      expect((await node.askGateway('PATCH', `/plugins/${id}`, { enabled: false })).status).equal(200)
      expect((await node.askGateway('PATCH', `/plugins/${id}`, { enabled: true })).status).equal(400)
    }
    await eventually(async () => expect(await fields()).deep.equal([]))
  }

  it('runs safely if 0.10.0 has stored it', async function () {
    await using resources = new AsyncDisposableStack()
    const release = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const old = await group.start({}, { checkout: release.dir })
    expect((await old.askGateway('POST', '/config', { config: text })).status).equal(201)
    const node = await group.start()
    await expectSafeAndReported(node)
    expect((await node.askGateway('GET', '/config')).body.config).include('cache_ttl: 3600')
  })

  it('runs safely from a file at startup, and is exported with its new default', async () => {
    const node = await group.start({ apply_text: text })
    await expectSafeAndReported(node)
    expect((await node.askGateway('GET', '/config')).body.config).include('cache_ttl: 60')
  })

  it('runs safely from POST /config', async () => {
    const node = await group.start()
    expect((await node.askGateway('POST', '/config', { config: text })).status).equal(201)
    await expectSafeAndReported(node)
  })

  it("keeps the TLS that a startup file asks for beside a service's url", async () => {
    const services = [
      { name: 'a', url: 'http://a.test', protocol: 'wss' },
      { name: 'b', url: 'grpc://b.test:9000', protocol: 'grpcs' },
      { name: 'c', url: 'https://c.test', protocol: 'http' },
    ]
    const node = await group.start({ apply_text: JSON.stringify({ _format_version: '3.0', services }) })
    const stored = await Promise.all(services.map(({ name }) => node.askGateway('GET', `/services/${name}`)))
    expect(stored.map(({ body }) => body.protocol)).deep.equal(['https', 'grpcs', 'https'])
  })

  it('is exported with verification spelled out, and named by validate if that is off', async () => {
    await using resources = new AsyncDisposableStack()
    const ldap = { ldap_host: 'ldap.test', ldaps: true, base_dn: 'dc=test', attribute: 'uid' }
    const plugins = [
      { name: 'ldap-auth', config: { ...ldap, verify_ldap_host: false } },
      { name: 'rate-limiting', config: { minute: 5, policy: 'redis', redis: { host: '127.0.0.1' } } },
      { name: 'azure-functions', config: { appname: 'shop', functionname: 'orders' } },
      { name: 'aws-lambda', config: { function_name: 'orders' } },
    ]
    const node = await group.start({ apply_text: JSON.stringify({ _format_version: '3.0', plugins }) })
    const { config } = (await node.askGateway('GET', '/config')).body
    for (const field of [
      'verify_ldap_host: false',
      'ssl_verify: true',
      'https_verify: true',
      'log_type: None',
      'empty_arrays_mode: correct',
    ])
      expect(config).include(field)

    const line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    await writeFile(join(line.dir, 'kong.yml'), config)
    const { code, stderr } = await line.troop('config', 'validate', join(line.dir, 'kong.yml'))
    expect([code, stderr.match(/config\.\S+ is off/g)]).deep.equal([0, ['config.verify_ldap_host is off']])
  })

  it('is rejected by apply and named by validate, which also names the stricter checks', async () => {
    await using resources = new AsyncDisposableStack()
    const node = await group.start()
    const { body } = await node.askGateway('POST', '/config/apply', { files: [{ name: 'kong.yml', text }] })
    expect(body.errors.map(({ field }: { field: string }) => field)).members([
      'config.origins',
      'config.audience_required',
    ])

    const line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    const path = join(line.dir, 'kong.yml')
    await writeFile(path, text)
    const invalid = await line.troop('config', 'validate', path)
    expect(invalid.code).equal(1)
    expect(invalid.stderr).include('config.origins').and.include('config.audience_required')
    await writeFile(
      path,
      text.replace('"credentials"', '"origins":["*"],$&').replace('"issuer"', '"client_id":"a",$&'),
    )
    const valid = await line.troop('config', 'validate', path)
    expect(valid.code).equal(0)
    expect(valid.stderr).match(/plugin openid-connect.*\n.*audience_required.*\n.*plugin jwt.*\n.*expired/)
  })
})
