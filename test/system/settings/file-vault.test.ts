// Every part of a real node that reads a reference follows a changed file.
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import type { TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import {
  certificate,
  certificateKey,
  rsaCertificate,
  rsaCertificateKey,
} from '../../support/network/certificate.ts'
import { fingerprintOf, presentedFingerprint } from '../../support/network/presented-certificate.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { eventually, until } from '../../support/wait.ts'

/**
 * A plugin that shows its secret to the test: as the response to requests, and in the log when its job
 * begins.
 */
const teller = `import { definePlugin, Refusal } from 'troop'
const word = { type: 'string', referenceable: true }
export default definePlugin({
  name: 'teller',
  priority: 1,
  schema: { fields: { config: { type: 'record', required: true, fields: { word } } } },
  phases: { access(request, config) { throw new Refusal(418, config.word) } },
  async backgroundJob(host, { config }) { host.logger.info('the job begins with ' + config.word) },
})`

describe('a node with the vault fs', () => {
  const resources = new CleanupStack()
  let folder: string
  let group: NodeGroup
  let node: NodeProcess

  before(async () => {
    const dir = await mkdtemp(join(tmpdir(), 'troop-vault-'))
    resources.defer('folder', () => rm(dir, { recursive: true }))
    folder = join(dir, 'secrets')
    await mkdir(join(folder, 'shop'), { recursive: true })
    await writeFile(join(dir, 'teller.mjs'), teller)
    await put({ 'shop/jwt': 'marker-1', word: 'one', 'tls.crt': certificate, 'tls.key': certificateKey })
    group = await NodeGroup.make()
    resources.defer('node', () => group.remove())
    node = await group.start({
      vault_fs_prefix: folder,
      custom_plugins: [join(dir, 'teller.mjs')],
      log_level: 'debug',
    })
    await create('/services', { name: 'shop', url: group.upstream.url })
  })
  after(() => resources.release())

  async function put(files: Readonly<Record<string, string>>): Promise<void> {
    for (const [path, text] of Object.entries(files)) await writeFile(join(folder, path), text)
  }

  async function create(path: string, body: JsonObject): Promise<{ id: string }> {
    const answer = await node.askGateway('POST', path, body)
    expect(answer.status, answer.text).to.equal(201)
    return answer.body
  }

  const problems = async () => (await node.askGateway('GET', '/cluster/problems')).text

  it('renews the secret of a credential, keeps it while its file is empty, and gives 503 without it', async () => {
    await create('/vaults', { name: 'fs', prefix: 'shop', config: { prefix: join(folder, 'shop'), ttl: 60 } })
    await create('/services/shop/routes', { name: 'signed', paths: ['/signed'] })
    await create('/routes/signed/plugins', { name: 'jwt' })
    await create('/consumers', { username: 'bob' })
    await create('/consumers/bob/jwt', { key: 'bob', secret: '{vault://shop/jwt}' })
    const statusWith = async (secret: string) =>
      (await node.call(`/signed?jwt=${signedToken({ iss: 'bob' }, secret)}`)).status
    expect(await statusWith('marker-1')).to.equal(200)

    await put({ 'shop/jwt': 'marker-2\n' })
    await eventually(async () => expect(await statusWith('marker-1')).to.equal(401))
    await put({ 'shop/jwt': '' })
    await eventually(async () =>
      expect(await problems()).to.include('jwt is empty; its previous content stays'),
    )
    expect(await statusWith('marker-2')).to.equal(200)
    const explain = async () => {
      const url = `http://shop.test/signed?jwt=${signedToken({ iss: 'bob' }, 'marker-2')}`
      return (await node.askGateway('POST', '/explain', { url })).text
    }
    const whileKept = [await problems(), await explain()]
    expect(whileKept[1]).to.include('"bob"')
    await rm(join(folder, 'shop/jwt'))
    await eventually(async () => expect(await problems()).to.include('jwt is missing or empty'))
    await eventually(async () => expect(await statusWith('marker-2')).to.equal(503))
    expect(await explain()).to.include('A secret that this request needs is not available')
    const shown = await Promise.all(['/jwts', '/history', '/'].map((path) => node.askGateway('GET', path)))
    expect([node.output, ...whileKept, ...shown.map(({ text }) => text)].join()).to.not.include('marker-')
  })

  it('renews the secret of hmac-auth, and never accepts the reference itself as the secret', async () => {
    const reference = '{vault://fs/hmac}'
    await create('/services/shop/routes', { name: 'hashed', paths: ['/hashed'] })
    await create('/routes/hashed/plugins', { name: 'hmac-auth' })
    await create('/consumers', { username: 'eva' })
    await create('/consumers/eva/hmac-auth', { username: 'eva', secret: reference })
    const statusWith = async (secret: string) => {
      const date = new Date().toUTCString()
      const signature = createHmac('sha256', secret).update(`date: ${date}`).digest('base64')
      const authorization = `hmac username="eva", algorithm="hmac-sha256", headers="date", signature="${signature}"`
      return (await node.call('/hashed', { headers: { date, authorization } })).status
    }
    expect(await statusWith(reference)).to.equal(503)
    for (const secret of ['first', 'second']) {
      await put({ hmac: `${secret}\r\n` })
      await eventually(async () => expect(await statusWith(secret)).to.equal(200))
    }
    expect([await statusWith('first'), await statusWith(reference)]).to.deep.equal([401, 401])
  })

  it('renews a certificate for clients, services and health checks, once its key matches', async () => {
    const seen: Record<string, string> = {}
    const options = { cert: certificate, key: certificateKey, requestCert: true, rejectUnauthorized: false }
    const server = createServer(options, ({ url = '', socket }, response) => {
      seen[url] = (socket as TLSSocket).getPeerCertificate().fingerprint256
      response.end()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    resources.defer('service', () => void server.close().closeAllConnections())
    const { id } = await create('/certificates', {
      cert: '{vault://fs/tls.crt}',
      key: '{vault://fs/tls.key}',
      snis: ['shop.test'],
    })
    const active = {
      type: 'https',
      http_path: '/probe',
      https_verify_certificate: false,
      healthy: { interval: 0.2 },
    }
    await create('/upstreams', { name: 'pool', client_certificate: { id }, healthchecks: { active } })
    await create('/upstreams/pool/targets', { target: `127.0.0.1:${(server.address() as AddressInfo).port}` })
    await create('/services', {
      name: 'bank',
      url: 'https://pool/call',
      client_certificate: { id },
      tls_verify: false,
    })
    await create('/services/bank/routes', { paths: ['/bank'] })
    const inUse = async () => {
      delete seen['/probe']
      await Promise.all([node.call('/bank'), until(() => '/probe' in seen)])
      return [
        ...new Set([await presentedFingerprint(node.tlsPort, 'shop.test'), seen['/call'], seen['/probe']]),
      ]
    }
    expect(await inUse()).to.deep.equal([fingerprintOf(certificate)])

    await put({ 'tls.key': rsaCertificateKey })
    await eventually(async () => expect(await problems()).to.include('the previous pair stays in use'))
    expect(await inUse()).to.deep.equal([fingerprintOf(certificate)])
    await put({ 'tls.crt': rsaCertificate })
    await eventually(async () => expect(await inUse()).to.deep.equal([fingerprintOf(rsaCertificate)]))
    await eventually(async () => expect(await problems()).to.not.include('does not match'))
  })

  it("sends a logger's waiting records with the new secret, and not with another logger's", async () => {
    await using releases = new AsyncDisposableStack()
    const receiver = releases.adopt(await new Upstream().start(), (started) => started.stop())
    const received: string[] = []
    receiver.answer = async (request, response) => {
      const { authorization } = request.headers
      received.push(`${authorization} ${JSON.parse(await readText(request)).request.uri}`)
      response.writeHead(authorization === 'new' ? 200 : 401).end()
    }
    await put({ 'log-a': 'old', 'log-b': 'other' })
    for (const name of ['log-a', 'log-b']) {
      const headers = { Authorization: `{vault://fs/${name}}` }
      const config = {
        http_endpoint: receiver.url,
        headers,
        queue: { max_retry_delay: 0.1, max_retry_time: 600 },
      }
      await create('/routes', { name, paths: [`/${name}`] })
      await create(`/routes/${name}/plugins`, { name: 'http-log', config })
    }
    const callUntil = (record: string, path: string) =>
      eventually(async () => {
        await Promise.all([1, 2, 3].map(() => node.call(path)))
        expect(received).to.include(record)
      })
    await callUntil('old /log-a/early', '/log-a/early')
    await callUntil('other /log-b', '/log-b')
    await put({ 'log-a': 'new' })
    await callUntil('new /log-a/early', '/log-a/late')
    expect(received).to.not.include('new /log-b')
  })

  it('renews the configuration of a plugin, for its requests and for its job', async () => {
    const { id } = await create('/plugins', { name: 'teller', config: { word: '{vault://fs/word}' } })
    await node.logged(/the job begins with one/)
    await create('/services/shop/routes', { paths: ['/told'] })
    expect((await node.call('/told')).body).to.include({ message: 'one' })
    await put({ word: 'two' })
    await node.logged(/the job begins with two/)
    await eventually(async () => expect((await node.call('/told')).body).to.include({ message: 'two' }))
    await node.askGateway('DELETE', `/plugins/${id}`)
  })

  it('rejects the hcv vault with a pointer to the guide', async () => {
    const files = [{ name: 'kong.yml', text: '_format_version: "3.0"\nvaults: [{name: hcv, prefix: safe}]' }]
    for (const { status, text } of [
      await node.askGateway('POST', '/vaults', { name: 'hcv', prefix: 'safe' }),
      await node.askGateway('POST', '/config/apply', { files }),
    ]) {
      expect(status).to.equal(400)
      expect(text).to.include('docs/guides/vault.md')
    }
  })
})
