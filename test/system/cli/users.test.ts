// `troop users`, and the other commands with the token of a user.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { CommandLine, type Ran } from '../../support/cli/command-line.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { eventually } from '../../support/wait.ts'

const emergency = 'the-token-for-emergencies'
const asEmergency = { authorization: `Bearer ${emergency}` }
const settings = { admin_api_token: emergency, cluster: patientCluster }

describe('commands with users', () => {
  const resources = new AsyncDisposableStack()
  let line: CommandLine
  let wire: TcpProxy
  let node: NodeProcess
  let withoutUsers: NodeProcess
  let admin: string
  let reader: string

  before(async () => {
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    const { database } = group
    wire = resources.adopt(await TcpProxy.to(database.host, database.port), (made) => made.stop())
    line = resources.adopt(await CommandLine.on(database), (made) => made.remove())
    node = await NodeProcess.start({ ...database, port: wire.port }, { ...settings, enforce_rbac: true })
    group.nodes.push(node)
    withoutUsers = await group.start(settings)
    await eventually(async () =>
      expect((await node.ask('GET', '/cluster?status=alive', undefined, asEmergency)).body.total).to.equal(2),
    )
    admin = (await succeed(emergency, 'users add anna --role admin')).trim()
    reader = JSON.parse(await succeed(emergency, 'users add oncall --role read-only --json')).user_token
  })
  after(() => resources.disposeAsync())

  const run = (token: string, words: string, at = node): Promise<Ran> =>
    line.runWith(token, [...words.split(' '), '--admin', at.gatewayAdmin])

  async function succeed(token: string, words: string): Promise<string> {
    const { code, stdout, stderr } = await run(token, words)
    expect(code, stdout + stderr).to.equal(0)
    return stdout
  }

  /** Resolves with all output. */
  async function fail(token: string, words: string, at = node): Promise<string> {
    const { code, stdout, stderr } = await run(token, words, at)
    expect(code, stdout + stderr).to.equal(1)
    return stdout + stderr
  }

  for (const [words, message] of Object.entries({
    'users add anna --role read-only': /the user anna already/,
    'users add anna --role read-only --json': /"code": "user-exists"/,
    'users add ben --role boss': /one of: super-admin, admin, consumer-admin, read-only/,
    'users add ben --role admin --ttl 0s': /--ttl: expected a duration/,
    'users add oidc:ben --role admin': /400 .*name/,
    'users remove nobody/roles': /there is no user nobody\/roles/,
  }))
    it(`reports the cause when it rejects ${words}`, async () =>
      expect(await fail(emergency, words)).to.match(message))

  for (const words of ['users add ben --role admin', 'users list', 'users remove oncall']) {
    it(`reports the role that ${words} needs`, async () =>
      expect(await fail(admin, words)).to.match(/rejected the request: 403 .*super-admin/))

    it(`mentions enforce_rbac if a node without that setting gets ${words}`, async () =>
      expect(await fail(emergency, words, withoutUsers)).to.match(
        /does not have users enabled\n.*enforce_rbac/,
      ))
  }

  it('runs the other commands as far as the role allows', async () => {
    const file = join(line.dir, 'kong.json')
    const consumers = [{ username: 'acme', keyauth_credentials: [{ key: 'key-of-acme' }] }]
    await writeFile(file, JSON.stringify({ _format_version: '3.0', consumers }))
    const refusal = /rejected the request: 403 [^{]+$/
    expect(await fail(reader, `config apply ${file}`)).to.match(refusal)
    expect(await succeed(reader, `config diff ${file}`)).to.include('+ consumer acme')
    expect(await succeed(admin, `config apply ${file}`)).to.include('On 2 of 2 nodes')
    expect(await succeed(admin, 'config export')).to.include('key-of-acme')
    expect(await succeed(reader, 'config export'))
      .to.include('******')
      .and.not.include('key-of-acme')
    expect(await succeed(reader, 'history')).to.include('user:anna')
    expect(await succeed(reader, 'explain http://example.com/')).to.include('No route')
    expect(await fail(reader, 'end-requests consumer acme')).to.match(refusal)
    expect(await succeed(admin, 'end-requests consumer acme')).to.include('on 2 of 2 nodes')
    expect(await fail(reader, 'undo --by anna --since 1h --yes')).to.match(refusal)
    expect(await succeed(admin, 'undo --by anna --since 1h --yes')).to.include('- consumer acme')
  })

  it('reads a token from a file with a BOM, and does not print a token that has several lines', async () => {
    expect(await succeed(`\ufeff${emergency}\r`, 'users list')).to.include('anna')
    expect(await fail(`Added anna.\n${admin}`, 'history'))
      .to.include('TROOP_ADMIN_TOKEN has several lines')
      .and.not.include(admin)
  })

  it('lists a user in one line, whatever its comment contains', async () => {
    const user = { name: 'ben', roles: ['admin'], enabled: false, ttl: 100, comment: 'one\ntwo' }
    expect((await node.askGateway('POST', '/rbac/users', user, asEmergency)).status).to.equal(201)
    expect(await succeed(emergency, 'users list')).to.match(
      /^name .*\nanna +admin +enabled +never +-\nben +admin +disabled +in \d+ s +one two\noncall .*\n$/,
    )
  })

  it("reports a node that has not received a user's removal, and exits with 3", async () => {
    withoutUsers.signal('SIGKILL')
    await withoutUsers.ended()
    const { code, stdout, stderr } = await run(emergency, 'users remove anna')
    expect([code, stdout]).to.deep.equal([3, 'Removed anna. 1 of 2 nodes refuse the token.\n'])
    expect(stderr).to.include(withoutUsers.clusterAddress)
    expect(await fail(admin, 'history')).to.match(/401 .*\n.*mistyped, removed or expired/)
  })

  it('reports that nothing was changed while Postgres is unreachable', async () => {
    wire.onRequest = (_, connection) => connection.cut()
    wire.cut()
    for (const words of ['users add carl --role admin', 'users remove oncall'])
      expect(await fail(emergency, words)).to.match(/503 The database cannot be reached; nothing was changed/)
  })

  it('locks out all users after a reload, even while Postgres is unreachable', async () => {
    const asReader = { authorization: `Bearer ${reader}` }
    const read = async () => (await node.askGateway('GET', '/userinfo', undefined, asReader)).status
    expect(await read()).to.equal(200)
    await node.configure({ enforce_rbac: false })
    expect((await line.run(['reload', '-c', node.configPath])).code).to.equal(0)
    expect(await read()).to.equal(401)
  })
})
