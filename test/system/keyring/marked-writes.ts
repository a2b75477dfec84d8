// The ways in which a secret gets into a cluster. Each way uses its own marker string, so a search hit
// identifies the way.
import { hash } from 'node:crypto'
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Store } from '../../../src/datastore/rows/store.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { acmeAccounts, acmeOrders } from '../../../src/plugins/shipped/acme/acme-entities.ts'
import { type Ask, adminClientOf, emergencyToken, filesOf } from '../../support/admin/users.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { addMarkedApis, marker } from '../../support/model/marked-secrets.ts'
import { kongSchema } from '../../support/node/kong-database.ts'
import { insertKongRows, kongId } from '../../support/node/kong-rows.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { nextEvent } from '../../support/wait.ts'
import { markedEntities, markedPlugins } from './marked-entities.ts'

const wordOf = (way: string) => `${marker}-${way}-`.padEnd(32, '0')

export const markers = {
  import: wordOf('import'),
  api: wordOf('api'),
  smallFile: wordOf('small'),
  largeFile: wordOf('large'),
  traffic: wordOf('traffic'),
  refused: wordOf('refused'),
}

const paths: Readonly<Record<string, string>> = {
  keyauth_credentials: 'key-auths',
  basicauth_credentials: 'basic-auths',
  hmacauth_credentials: 'hmac-auths',
  jwt_secrets: 'jwts',
  oauth2_credentials: 'oauth2',
}

/** Creates Kong's tables, which the first node imports. */
export async function writeAsKong(database: Pick<TestDatabase, 'query'>, url: string): Promise<void> {
  const word = markers.import
  await database.query(kongSchema('3.9'))
  const grant = {
    id: kongId('grant'),
    credential_id: kongId(`${word}oauth2_credentials0`),
    ttl: '2100-01-01',
  }
  const entities = markedEntities({ word, url })
  const tables = {
    ...entities,
    basicauth_credentials: [{ ...entities.basicauth_credentials?.[0], password: hash('sha1', word) }],
    oauth2_authorization_codes: [{ ...grant, code: word }],
    oauth2_tokens: [
      { ...grant, access_token: word, refresh_token: word, token_type: 'bearer', expires_in: 0 },
    ],
  }
  const toColumns = ({ consumer, service, ...row }: JsonObject): JsonObject => ({
    ...row,
    ...(consumer && { consumer_id: (consumer as JsonObject).id }),
    ...(service && { service_id: (service as JsonObject).id }),
  })
  for (const [table, rows] of Object.entries(tables))
    await insertKongRows(database, table, ...rows.map(toColumns))
}

export async function writeByApi(node: NodeProcess, url: string): Promise<void> {
  const [gateway, apis, word] = [
    adminClientOf(node, emergencyToken),
    adminClientOf(node, emergencyToken, 'ask'),
    markers.api,
  ]
  for (const [kind, rows] of Object.entries(markedEntities({ word, url })))
    for (const row of rows) {
      const path = `/${paths[kind] ?? kind}/${row.id}`
      await succeed(gateway, `PUT ${path}`, row)
      await succeed(gateway, `PATCH ${path}`, { tags: ['changed'] })
    }
  await succeed(gateway, `GET /key-auths/${word}`)
  await succeed(gateway, 'POST /rbac/users', { name: 'anna' })
  await addMarkedApis(apis)
  await succeed(apis, 'POST /apis', {
    name: 'all',
    request_host: 'all.test',
    upstream_url: `${url}/?${word}`,
  })
  for (const plugin of markedPlugins('plugins', { word, url }))
    await succeed(apis, 'POST /apis/all/plugins', plugin)
}

/** A large file is applied by a child process, and with other triggers. */
export async function writeByFiles(node: NodeProcess, url: string): Promise<void> {
  const gateway = adminClientOf(node, emergencyToken)
  await succeed(gateway, 'POST /config/apply', filesOf(markedEntities({ word: markers.smallFile, url })))
  const { consumers = [], ...others } = markedEntities({ word: markers.largeFile, url })
  const crowd = Array.from({ length: 1500 }, (_, i) => ({
    username: `caller-${i}`,
    keyauth_credentials: [{ key: `${markers.largeFile}-${i}` }],
  }))
  await succeed(gateway, 'POST /config/apply', filesOf({ ...others, consumers: [...consumers, ...crowd] }))
}

/** Has both models issue codes and tokens, and stores a session. Returns what the clients got. */
export async function writeByTraffic(node: NodeProcess, url: string): Promise<string[]> {
  const [gateway, apis, word] = [
    adminClientOf(node, emergencyToken),
    adminClientOf(node, emergencyToken, 'ask'),
    markers.traffic,
  ]
  const oauth2 = { name: 'oauth2', config: { enable_authorization_code: true, provision_key: word } }
  const session = { name: 'session', config: { secret: word, storage: 'kong' } }
  const client = { name: 'client', client_id: 'client', client_secret: word }
  const routes = [
    { paths: ['/route'], plugins: [oauth2] },
    { paths: ['/session'], plugins: [{ name: 'key-auth' }, session] },
  ]
  const credentials = {
    keyauth_credentials: [{ key: word }],
    oauth2_credentials: [{ ...client, redirect_uris: [url] }],
  }
  const file = {
    services: [{ name: 'used', url, routes }],
    consumers: [{ username: 'user', ...credentials }],
  }
  await succeed(gateway, 'POST /config/apply', filesOf(file))
  await succeed(apis, 'POST /apis', { name: 'used', request_path: '/api', upstream_url: url })
  await succeed(apis, 'POST /apis/used/plugins', oauth2)
  await succeed(apis, 'POST /consumers/mira/oauth2', { ...client, redirect_uri: `${url}/` })

  const { status, headers } = await node.call('/session', { headers: { apikey: word } })
  expect([status, headers.has('set-cookie')]).to.deep.equal([200, true])
  expect((await node.call(`/session?apikey=${markers.refused}`)).status).to.equal(401)
  return [...(await signIn(node, '/route')), ...(await signIn(node, '/api'))]
}

async function signIn(node: NodeProcess, path: string): Promise<string[]> {
  const client = { client_id: 'client', client_secret: markers.traffic }
  const authorize = async () => {
    const grant = { response_type: 'code', provision_key: markers.traffic, authenticated_userid: 'user' }
    const { redirect_uri } = await postSecurely(node, `${path}/oauth2/authorize`, { ...client, ...grant })
    return new URL(redirect_uri as string).searchParams.get('code') as string
  }
  const exchange = (grant: JsonObject) => postSecurely(node, `${path}/oauth2/token`, { ...client, ...grant })
  const [code, unusedCode] = [await authorize(), await authorize()]
  const first = await exchange({ grant_type: 'authorization_code', code })
  const second = await exchange({ grant_type: 'refresh_token', refresh_token: String(first.refresh_token) })
  const headers = { authorization: `Bearer ${second.access_token}` }
  expect((await node.call(path, { headers })).status).to.equal(200)
  return [
    code,
    unusedCode,
    ...[first, second].flatMap((got) => [got.access_token, got.refresh_token] as string[]),
  ]
}

async function postSecurely(node: NodeProcess, path: string, body: JsonObject): Promise<JsonObject> {
  const target = { host: '127.0.0.1', port: node.tlsPort, path, rejectUnauthorized: false, agent: false }
  const sent = request({ ...target, method: 'POST', headers: { 'content-type': 'application/json' } })
  const [response] = await nextEvent(sent.end(JSON.stringify(body)), 'response')
  const reply = await text(response)
  expect(response.statusCode, `${path}: ${reply}`).to.equal(200)
  return JSON.parse(reply)
}

/** The acme plugin writes these rows through the store, but only with an issuer. */
export async function writeAsAcme(store: Store): Promise<void> {
  await store.write('acme', async (rows) => {
    await rows.insert(tableOf(acmeAccounts), { api_uri: 'https://issuer.test', key: markers.traffic })
    await rows.insert(tableOf(acmeOrders), { host: 'shop.test', key: markers.traffic })
  })
}

/** Postgres and the node may log what they reject. */
export async function sendRejectedWrites(node: NodeProcess): Promise<void> {
  const [gateway, apis, key] = [
    adminClientOf(node, emergencyToken),
    adminClientOf(node, emergencyToken, 'ask'),
    markers.refused,
  ]
  await succeed(gateway, 'POST /consumers/user/key-auth', { key })
  await succeed(apis, 'POST /consumers/mira/key-auth', { key })
  const twice = { consumers: [{ username: 'twice', keyauth_credentials: [{ key }, { key }] }] }
  const incompressible = Array.from({ length: 300 }, (_, i) => kongId(String(i))).join('')
  const refused: readonly (readonly [Ask, string, JsonObject])[] = [
    [gateway, 'POST /consumers/caller-0/key-auth', { key }],
    [gateway, `PATCH /key-auths/${markers.api}`, { key }],
    [gateway, 'POST /key-auths', { key: `${key}-orphan`, consumer: { id: kongId('nobody') } }],
    [gateway, 'POST /consumers/user/key-auth', { key: key + incompressible }],
    [gateway, 'POST /consumers/user/key-auth', { key: `${key}\0` }],
    [gateway, 'POST /consumers/user/oauth2', { name: 'again', client_id: 'client', client_secret: key }],
    [gateway, 'POST /services/used/plugins', { name: 'loggly', config: { key, port: key } }],
    [gateway, 'POST /services/used/plugins', { name: 'loggly', config: { key: `${key}\0` } }],
    [gateway, 'POST /config/apply', filesOf(twice)],
    [apis, 'POST /consumers/mira/key-auth', { key }],
    [apis, 'POST /apis/all/plugins', { name: 'loggly', config: { key } }],
  ]
  for (const [ask, request, body] of refused) {
    const { status, text } = await ask(request, body)
    expect(status, `${request}: ${text.slice(0, 200)}`).to.be.within(400, 499)
  }
  await succeed(gateway, `DELETE /key-auths/${key}`)
}

async function succeed(ask: Ask, request: string, body?: JsonObject): Promise<void> {
  const { status, text } = await ask(request, body)
  expect(status, `${request} ${body?.name ?? ''}: ${text.slice(0, 2000)}`).to.be.below(300)
}
