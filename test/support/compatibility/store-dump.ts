// `npm run released-dump [-- <version> <commit>]`: fills a database through a release, by default the last
// one, and stores its dump for released-dump.ts. It needs Debian's Postgres, since the embedded one has no
// pg_dump.
import { execFile } from 'node:child_process'
import { globSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { adminClientOf, filesOf } from '../admin/users.ts'
import { addMarkedApis, addMarkedTokens, markedFileWith } from '../model/marked-secrets.ts'
import { NodeProcess, patientCluster } from '../node/node-process.ts'
import { extractFiles, extractSources, lastRelease } from '../node/released-checkout.ts'
import { DebianPostgres, findPostgres } from '../programs/debian-postgres.ts'
import { dumpKey, dumpPath, featuresOf, quota, type RecordedLists } from './released-dump.ts'

const [version = lastRelease.version, commit = lastRelease.commit] = process.argv.slice(2)
const { hasRoutes, hasHistory, hasCustomRouteCredentials, hasGroups, hasKeyring } = featuresOf(version)
const nowhere = 'http://127.0.0.1:1'

await using resources = new AsyncDisposableStack()
const dir = await mkdtemp(join(tmpdir(), 'troop-dump-'))
resources.defer(() => rm(dir, { recursive: true }))
const server = resources.adopt(await DebianPostgres.primary(String(findPostgres())), (made) => made.remove())
const node = resources.adopt(await startRelease(), (made) => made.remove())

await fillApis()
if (hasRoutes) await fillRoutes()
if (hasKeyring) await write('askGateway', 'POST /keyring/activate', { key: dumpKey.id })
const lists = await readLists()
node.signal('SIGQUIT')
expect(await node.ended()).to.equal(0)
await writeFile(dumpPath(version, 'json'), gzipSync(JSON.stringify(lists)))
await writeFile(dumpPath(version, 'sql'), gzipSync(await dump()))

/** The node runs the release's own example of a custom plugin with a table. */
async function startRelease(): Promise<NodeProcess> {
  await extractSources(commit, dir)
  await extractFiles(commit, dir, '*/examples/badges/badges.ts')
  const [plugin] = globSync(join(dir, '*/examples/badges/badges.ts'))
  const datastore = { host: '127.0.0.1', port: server.port, user: 'troop', password: 'secret' }
  const settings = {
    cluster: patientCluster,
    custom_plugins: [String(plugin)],
    ...(hasKeyring && { keyring_keys: [dumpKey.text] }),
  }
  return NodeProcess.start({ ...datastore, database: 'postgres' }, settings, { checkout: dir })
}

async function write(api: keyof RecordedLists, request: string, body?: JsonObject): Promise<void> {
  const { status, text } = await adminClientOf(node, '', api)(request, body)
  expect(status, `${request}: ${text}`).to.be.below(300)
}

async function fillApis(): Promise<void> {
  const post = (path: string, body: JsonObject) => write('ask', `POST ${path}`, body)
  await addMarkedApis(adminClientOf(node, '', 'ask'))
  await post('/consumers', { username: 'eve' })
  await post('/consumers/eve/key-auth', { key: 'lasting-api' })
  await post('/apis', { name: 'api', request_path: '/api', upstream_url: nowhere })
  await post('/apis/api/plugins', { name: 'key-auth' })
  await post('/apis/api/plugins', { name: 'rate-limiting', config: { year: quota.limit } })
  await useQuota('/api?apikey=lasting-api')
  if (hasCustomRouteCredentials) return
  await post('/apis', { name: 'staff', request_path: '/staff', upstream_url: nowhere })
  await post('/apis/staff/plugins', { name: 'badges' })
  await post('/consumers/eve/badges', { code: 'b-1' })
}

async function fillRoutes(): Promise<void> {
  const file = markedFileWith((await node.askGateway('GET', '/plugins/enabled')).body.enabled_plugins)
  const route = (name: string, ...plugins: JsonObject[]) => ({ name, paths: [`/${name}`], plugins })
  const limit = { name: 'rate-limiting', config: { year: quota.limit, policy: 'cluster' } }
  const routes = [
    route('keyed', { name: 'key-auth' }, limit),
    route('basic', { name: 'basic-auth' }),
    route('signed', { name: 'jwt' }),
    ...(hasCustomRouteCredentials ? [route('staff', { name: 'badges' })] : []),
  ]
  file.services.push({ name: 'open', url: nowhere, routes })
  if (hasGroups) file.consumer_groups = [{ name: 'gold' }]
  file.consumers.push(
    {
      username: 'ada',
      keyauth_credentials: [{ key: 'lasting' }],
      jwt_secrets: [{ key: 'ada', secret: '{vault://env/dump-secret}' }],
      ...(hasCustomRouteCredentials && { badges: [{ code: 'b-1' }] }),
      ...(hasGroups && { groups: [{ name: 'gold' }] }),
    },
    { username: 'gone', keyauth_credentials: [{ key: 'revoked' }] },
  )
  await write('askGateway', 'POST /config/apply', filesOf(file))
  await addMarkedTokens(adminClientOf(node, ''))
  await write('askGateway', 'DELETE /consumers/gone')
  await useQuota('/keyed?apikey=lasting')
}

/** No service listens, so an admitted request gets a 502. */
async function useQuota(path: string): Promise<void> {
  for (let count = 0; count < quota.used; count++) expect((await node.call(path)).status).to.equal(502)
}

async function readLists(): Promise<RecordedLists> {
  const credentials = ['key-auth', 'basic-auth', 'hmac-auth', 'jwt', 'oauth2']
  const shared = [
    'consumers',
    'plugins',
    'oauth2_tokens',
    ...credentials.map((one) => `consumers/mira/${one}`),
  ]
  const ofRoutes = [
    'services',
    'routes',
    'upstreams',
    'upstreams/pool/targets',
    'certificates',
    'snis',
    'keys',
    ...(hasGroups ? ['consumer_groups', 'consumers/ada/consumer_groups'] : []),
    ...(hasHistory ? ['history'] : []),
  ]
  return {
    ask: await read('ask', [...shared, 'apis']),
    askGateway: hasRoutes ? await read('askGateway', [...shared, ...ofRoutes]) : {},
  }
}

async function read(api: keyof RecordedLists, paths: readonly string[]) {
  const lists: Record<string, JsonObject[]> = {}
  for (const path of paths) {
    const { body, text } = await node[api]('GET', `/${path}`)
    expect(body.data, `${path}: ${text}`).to.be.an('array').that.is.not.empty
    lists[`/${path}`] = body.data
  }
  return lists
}

/** Returns plain statements, without psql's commands, so that any client can run them. */
async function dump(): Promise<string> {
  const file = join(dir, 'dump.sql')
  const source = `host=${server.dir} port=${server.port} user=troop dbname=postgres`
  await promisify(execFile)(join(server.bin, 'pg_dump'), [
    '--inserts',
    '--no-owner',
    '-d',
    source,
    '-f',
    file,
  ])
  return (await readFile(file, 'utf8')).replace(/^\\(un)?restrict .*$/gm, '')
}
