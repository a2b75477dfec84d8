// The settings of the sign-in to the Admin UI on a real node. test/clients/keycloak has the whole flow.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { ask } from '../../support/proxy/raw-http.ts'

const redirectUri = 'https://admin.example.com/troop/'
const ann = { email: 'ann@example.com', email_verified: true, groups: ['default:admin'] }

describe('a node with admin_gui_auth', () => {
  const resources = new CleanupStack()
  let issuer: ScriptedIssuer
  let line: CommandLine
  let node: NodeProcess

  const confPath = () => join(line.dir, 'sign-in.json')
  const writeConf = (client_secret: string) =>
    writeFile(
      confPath(),
      JSON.stringify({ issuer: issuer.url, client_id: 'gateway', client_secret, redirect_uri: redirectUri }),
    )

  async function signIn() {
    const { url, ...attempt } = (await node.askGateway('GET', '/auth')).body
    const { search } = new URL(issuer.approve(url, ann), redirectUri)
    return node.askGateway('POST', '/auth', { ...attempt, search })
  }

  before(async () => {
    issuer = resources.use('issuer', await new ScriptedIssuer().start())
    const group = await NodeGroup.make()
    resources.defer('nodes', () => group.remove())
    line = await CommandLine.on(group.database)
    resources.defer('command line', () => line.remove())
    await writeConf('hush-first')
    node = await group.start({
      admin_api_token: 'a-token-for-emergencies',
      enforce_rbac: true,
      admin_gui_auth: 'openid-connect',
      admin_gui_auth_conf_file: confPath(),
    })
  })
  after(() => resources.release())

  it('has its redirect URI printed by troop check, but not its client secret', async () => {
    const { stdout } = await line.run(['check', '-c', node.configPath])
    expect(stdout).to.include(`Register this redirect URI at the issuer: ${redirectUri}`)
    const report = (await line.run(['check', '--json', '-c', node.configPath])).stdout
    expect(JSON.parse(report)).to.include({ redirect_uri: redirectUri })
    expect(stdout + report).not.to.include('hush')
  })

  it('treats the origin of the redirect URI as its own, and offers no sign-in on the Kong 0.8 Admin API', async () => {
    const headers = ['Host', 'admin.example.com', 'Origin', 'https://admin.example.com']
    expect((await ask(Number(new URL(node.gatewayAdmin).port), '/auth', { headers })).status).to.equal(200)
    const old = await node.ask('GET', '/auth')
    expect([old.status, old.headers.get('www-authenticate')]).to.deep.equal([401, 'Bearer realm="troop"'])
  })

  it('picks up a new secret from the file, and keeps the cached documents of the issuer', async () => {
    expect((await signIn()).status).to.equal(201)
    await writeConf('hush-second')
    await node.logged(/secrets read again/)
    const { body } = await signIn()
    expect(issuer.authorization).to.equal(`Basic ${btoa('gateway:hush-second')}`)
    expect(issuer.count('openid-configuration')).to.equal(1)
    const root = await node.askGateway('GET', '/', undefined, { 'kong-admin-token': body.user_token })
    expect(root.body.configuration).to.include({ admin_gui_auth_conf: '******' })
    expect(node.output).not.to.include('hush')
  })

  it('shuts down although its calls to the issuer have failed', async () => {
    issuer.answers.token = [503, {}]
    expect([(await signIn()).status, (await signIn()).status]).to.deep.equal([503, 503])
    node.signal('SIGTERM')
    expect(await node.ended()).to.equal(0)
  })
})
