// Follows the guides for cloud secrets and managed Postgres with the real AWS CLI. moto stands in for Secrets
// Manager, and Debian's Postgres for RDS: it accepts a token because the test makes that token the password.
import { copyFile, mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { Reader, readPage } from '../support/manual/reader.ts'
import { freePort } from '../support/network/free-port.ts'
import { NodeProcess } from '../support/node/node-process.ts'
import { isolateAws } from '../support/plugins/aws-environment.ts'
import { DebianPostgres, requirePostgres } from '../support/programs/debian-postgres.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { eventually } from '../support/wait.ts'

describe('the guides that use the AWS CLI', () => {
  const resources = new AsyncDisposableStack()
  let postgres: DebianPostgres
  let node: NodeProcess
  let reader: Reader

  before(async function () {
    requireProgram(this, 'aws')
    const [program, bin] = [requireProgram(this, 'moto_server'), requirePostgres(this)]
    const moto = await ServerProcess.start(program, (port) => ['-H', '127.0.0.1', '-p', String(port)])
    resources.defer(() => moto.stop())
    resources.defer(isolateAws(`http://127.0.0.1:${moto.port}`))
    postgres = resources.adopt(await DebianPostgres.primary(bin), (server) => server.remove())
    // Like the user of a managed database, this one is not a superuser.
    await postgres.query("create role app login password 'secret'")
    await postgres.query('create database troop owner app')
    const upstream = resources.adopt(await new Upstream().start(), (server) => server.stop())
    const [proxy, admin] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
    const login = { host: '127.0.0.1', port: postgres.port, user: 'app', password: 'secret' }
    const listeners = { proxy_listen: proxy, admin_listen: admin }
    node = await NodeProcess.prepare({ ...login, database: 'troop' }, listeners)
    resources.defer(() => node.remove())
    for (const name of ['secrets', 'postgres']) await mkdir(join(node.dir, name))
    const account = { AWS_ACCESS_KEY_ID: 'a', AWS_SECRET_ACCESS_KEY: 'b', AWS_DEFAULT_REGION: 'eu-west-1' }
    reader = new Reader({
      dir: node.dir,
      env: { ...process.env, ...account, TROOP_CONFIG: node.configPath },
      localize: (page) =>
        page
          .replaceAll('/etc/troop', node.dir)
          .replace('troop@db.example.com:5432', `app@localhost:${postgres.port}`)
          .replaceAll('127.0.0.1:8009', `127.0.0.1:${upstream.port}`)
          .replaceAll('127.0.0.1:8000', proxy),
      configure: async (settings) => {
        await node.configure(settings)
        await node.revive()
      },
    })
  })
  afterEach(async () => {
    node?.signal('SIGTERM')
    await node?.ended()
  })
  after(() => resources.disposeAsync())

  it('produces the output shown in cloud-secrets.md, and keeps the secret if a download fails', async () => {
    await reader.follow('cloud-secrets.md')
    await reader.run(`aws secretsmanager delete-secret --secret-id troop/billing
      if sh sync-secrets.sh; then exit 1; fi`)
    expect((await node.call('/billing')).text).to.include('Bearer second-token')
    expect(await reader.run('troop config export')).to.not.include('second-token')
  })

  it('connects with the token of managed-postgres.md, and reconnects with the next one', async () => {
    const [, writeToken = '', configure = ''] = readPage('managed-postgres.md').split(/^## /m)
    const token = async () => (await readFile(join(node.dir, 'postgres/password'), 'utf8')).trim()
    const accept = async () => postgres.query(`alter role app password '${await token()}'`)
    await copyFile(join(postgres.dir, 'root.pem'), join(node.dir, 'postgres/ca.pem'))
    await reader.followPassage(writeToken)
    await accept()
    await reader.followPassage(configure)

    const first = await token()
    // Temporary credentials make a token of more than a thousand characters.
    await reader.run(`AWS_SESSION_TOKEN=${'t'.repeat(1200)} sh renew-password.sh`)
    expect(await token()).to.have.length.above(first.length + 1200)
    await accept()
    await postgres.query("select pg_terminate_backend(pid) from pg_stat_activity where usename = 'app'")
    await eventually(async () => {
      const { status } = await node.askGateway('PUT', '/consumers/rotated', {})
      expect(status).to.equal(200)
    })
  })
})
