// The plugin acme on three nodes, against pebble. The tests build on each other.
import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { expect } from 'chai'
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject } from '../../src/base/json.ts'
import type { AcmeConfig } from '../../src/plugins/shipped/acme/acme-fields.ts'
import { Issuer, jsonOf } from '../../src/plugins/shipped/acme/issuer.ts'
import { generateKey } from '../../src/plugins/shipped/acme/signing.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { ForwardProxy } from '../support/network/forward-proxy.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { Pebble, writePebbleFiles } from '../support/programs/pebble.ts'
import { requireProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import { nextEvent, retryUntil } from '../support/wait.ts'

const eab_hmac_key = 'zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W'
const bindings = ['kid-1', 'kid-2'].map((kid) => [kid, eab_hmac_key] as const)

describe('acme with pebble', function () {
  this.timeout(300_000)
  const resources = new CleanupStack()
  let group: NodeGroup
  let nodes: readonly NodeProcess[]
  let pebble: Pebble
  /** Needs an external account binding, and issues certificates for six days. */
  let other: Pebble
  let proxy: ForwardProxy
  /** The responses of all nodes to each request of an issuer. */
  const answers: string[][] = []
  /** Runs before a request of an issuer goes to the nodes. */
  let onChallenge: (host: string) => Promise<void> | void = () => {}

  before(async function () {
    const go = requireProgram(this, 'go')
    const dir = await mkdtemp(join(tmpdir(), 'troop-acme-'))
    resources.defer('directory', () => rm(dir, { recursive: true }))
    const files = await writePebbleFiles(dir)
    const program = await buildGoProgram(go, 'pebble', dir)
    const { port: challengePort } = await startBalancer()
    pebble = resources.use('pebble', new Pebble({ program, files, challengePort, lifeSeconds: 90 * 86_400 }))
    const short = { program, files, challengePort, lifeSeconds: 6 * 86_400, bindings }
    other = resources.use('other pebble', new Pebble(short))
    await Promise.all([pebble.start(), other.start()])
    proxy = resources.use('outgoing proxy', await new ForwardProxy().start())
    group = await NodeGroup.make()
    resources.defer('nodes', () => group.remove())
    for (let i = 0; i < 3; i++)
      await group.start({
        outgoing_proxy: proxy.url,
        proxy: { upstream_certificate_authority: files.certificate },
      })
    nodes = group.nodes
  })
  after(() => resources.release())

  /** Acts as port 80 of all names. It sends each request to every node, and returns the last response. */
  async function startBalancer(): Promise<Upstream> {
    const balancer = resources.use('balancer', await new Upstream().start())
    balancer.answer = async ({ url = '', headers }, response) => {
      const host = String(headers.host).replace(/:\d+$/, '')
      if (host.startsWith('elsewhere.')) return void response.writeHead(404).end()
      await onChallenge(host)
      const texts = await Promise.all(nodes.map(async (node) => (await node.call(url)).text))
      answers.push(texts)
      response.end(texts.at(-1))
    }
    return balancer
  }

  const admin = (method: string, path: string, body?: JsonObject) =>
    (nodes[0] as NodeProcess).askGateway(method, path, body)

  async function apply(text: string): Promise<void> {
    const { body } = await admin('POST', '/config/apply', {
      files: [{ name: 'kong.yml', text }],
      prune: true,
    })
    expect(body.errors ?? []).to.deep.equal([])
  }

  /** Applies a file with the plugin, and with a route behind key-auth for all paths. */
  function configure(config: JsonObject, more: JsonObject = {}): Promise<void> {
    const usual = { account_email: 'ops@example.com', tos_accepted: true, cert_type: 'ecc' }
    const acme = { name: 'acme', config: { ...usual, api_uri: pebble.directory, ...config } }
    const routes = [
      { name: 'all', paths: ['/'] },
      { name: 'named', hosts: ['a.apps.test', 'own.apps.test', 'unlisted.test'] },
    ]
    const services = [{ name: 'all', url: group.upstream.url, routes }]
    return apply(
      JSON.stringify({ _format_version: '3.0', services, plugins: [acme, { name: 'key-auth' }], ...more }),
    )
  }

  /** Rejects unless the node shows a certificate for the name whose chain ends in `ca`. */
  async function handshake(node: NodeProcess, servername: string, ca: string): Promise<X509Certificate> {
    const socket = connect({ host: '127.0.0.1', port: node.tlsPort, servername, ca })
    try {
      await nextEvent(socket, 'secureConnect')
      return socket.getPeerX509Certificate() as X509Certificate
    } finally {
      socket.destroy()
    }
  }

  /** Waits until all nodes show a valid certificate for the name. */
  async function served(name: string, ca: string): Promise<X509Certificate> {
    for (const node of nodes) await poll(() => handshake(node, name, ca).catch(() => undefined))
    return handshake(nodes[0] as NodeProcess, name, ca)
  }

  async function problems(): Promise<readonly { reason: string; nodes: readonly string[] }[]> {
    return (await admin('GET', '/cluster/problems')).body.data
  }

  const problem = (pattern: RegExp) =>
    poll(async () => (await problems()).find(({ reason }) => pattern.test(reason)))

  it("orders one certificate for three nodes with the manual's example, and each node serves the challenge without a route", async () => {
    const page = await readFile(join(root, 'docs/reference/plugins/acme.md'), 'utf8')
    const example = /```yaml\n([^`]*)api_uri: .*\n```/.exec(page)?.[1]
    // The default key of 4096 bits can take many seconds.
    await apply(`_format_version: "3.0"\n${example}api_uri: ${pebble.directory}\n    rsa_key_size: 2048\n`)
    const { publicKey } = await served('shop.example.com', await pebble.root(0))
    expect(publicKey.asymmetricKeyDetails?.modulusLength).to.equal(2048)
    expect(pebble.orders).to.equal(1)
    expect([...new Set(proxy.lines)]).to.deep.equal([`CONNECT ${new URL(pebble.directory).host}`])
    expect(answers[0]).to.have.length(3)
    for (const text of answers.flat()) expect(text).to.match(/^[\w-]{43}\.[\w-]{43}$/)
    expect((await admin('GET', '/acme_challenges')).body.data).to.deep.equal([])
    const { body } = await admin('GET', '/acme/certificates/shop.example.com')
    expect(body.data).to.include({ host: 'shop.example.com', valid: true, pubkey_type: 'rsaEncryption' })
  })

  it('keeps its certificates out of exports and does not delete them in an apply with pruning', async () => {
    await configure({ domains: ['shop.example.com'] })
    expect((await admin('GET', '/snis/shop.example.com')).body.tags).to.deep.equal(['managed-by-acme'])
    expect((await admin('GET', '/config')).text)
      .to.include('key-auth')
      .and.not.include('CERTIFICATE')
  })

  it('renews a certificate in place when the issuer advises it, bypassing key-auth, and no handshake fails meanwhile', async () => {
    const ca = await pebble.root(0)
    const old = await served('shop.example.com', ca)
    const { certificate: row } = (await admin('GET', '/snis/shop.example.com')).body
    await pebble.recall(old.toString())
    await poll(async () => {
      expect((await admin('PATCH', '/acme')).status).to.equal(202)
      const shown = await Promise.all(nodes.map((node) => handshake(node, 'shop.example.com', ca)))
      return shown.every(({ serialNumber }) => serialNumber !== old.serialNumber)
    })
    expect(pebble.orders).to.equal(2)
    expect((await admin('GET', '/snis/shop.example.com')).body.certificate).to.deep.equal(row)
  })

  it('orders certificates for route hosts that a wildcard covers, unless they have a certificate', async () => {
    const certificates = [{ cert: certificate, key: certificateKey, snis: [{ name: 'own.apps.test' }] }]
    const ca = await pebble.root(1)
    const preferred_chain = new X509Certificate(ca).subject.replace('CN=', '')
    await configure({ domains: ['*.apps.test'], preferred_chain }, { certificates })
    await served('a.apps.test', ca)
    for (const host of ['own.apps.test', 'unlisted.test'])
      expect((await admin('POST', '/acme', { host })).status).to.equal(400)
    expect((await admin('POST', '/acme', { host: 'b.apps.test' })).status).to.be.oneOf([201, 202])
    await served('b.apps.test', ca)
    expect(pebble.orders).to.equal(4)
  })

  it('shows a failed challenge on all nodes, in the log and in the metrics, and waits before the next order', async () => {
    await configure({ domains: ['elsewhere.test'] })
    await poll(async () => (await problems())[0]?.nodes.length === 3)
    expect((await problems())[0]?.reason).to.match(/elsewhere\.test: .*404.*; the next attempt is/)
    const { text } = await admin('GET', '/metrics')
    expect(text).to.include('troop_plugin_job_failures{plugin="acme",subject="elsewhere.test"} 1')
    await problem(/the next attempt is at .*PATCH \/acme/)
    await poll(() => nodes.some(({ output }) => output.includes('a certificate could not be ordered')))
    expect(pebble.orders).to.equal(5)
    await configure({ domains: [] })
    await poll(async () => (await problems()).length === 0)
  })

  it("reports what a new issuer requires, and then replaces the certificates with the operator's account key", async () => {
    const config = { domains: ['shop.example.com'], api_uri: other.directory }
    await configure({ ...config, tos_accepted: false })
    await problem(/set tos_accepted to true/)
    await configure(config)
    await problem(/externalAccountRequired/)
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-384' })
    const keys = [
      { name: 'k', kid: 'k', jwk: JSON.stringify({ ...privateKey.export({ format: 'jwk' }), kid: 'k' }) },
    ]
    const account = { eab_kid: 'kid-1', eab_hmac_key, account_key: { key_id: 'k' } }
    await configure({ ...config, ...account }, { keys })
    await served('shop.example.com', await other.root(0))
    expect(other.orders).to.equal(1)
  })

  /** Orders a certificate, and returns the key in the one row that a node of 0.3.0 reads. */
  async function orderWith(config: JsonObject): Promise<string> {
    const host = 'shop.example.com'
    await configure({ domains: [host], api_uri: other.directory, eab_hmac_key, ...config })
    await poll(async () => {
      const { status, text } = await admin('POST', '/acme', { host })
      expect(status, text).to.be.oneOf([201, 202])
      return status === 201
    })
    const [row] = await group.database.query('select key from gateway_acme_accounts where api_uri = $1', [
      other.directory,
    ])
    return String(row?.key)
  }

  /** Registers the key if it has no account yet. */
  async function signedIn(key: string) {
    const config = {
      api_uri: other.directory,
      account_email: 'ops@example.com',
      tos_accepted: true,
      eab_kid: 'kid-1',
      eab_hmac_key,
    } as AcmeConfig
    const issuer = new Issuer({
      config,
      client: other.client,
      clock: systemClock,
      signal: new AbortController().signal,
    })
    return { issuer, account: await issuer.signIn(createPrivateKey(key)) }
  }

  /** Leaves the table as 0.3.0 does after an order with `kid-1`. */
  async function storeAsReleased(): Promise<string> {
    const key = await generateKey()
    await signedIn(key)
    await group.database.query('delete from gateway_acme_accounts where api_uri ^@ $1', [other.directory])
    await group.database.query('insert into gateway_acme_accounts (api_uri, key) values ($1, $2)', [
      other.directory,
      key,
    ])
    return key
  }

  it('keeps the account that 0.3.0 has stored, and sends it a new email address', async () => {
    const key = await storeAsReleased()
    // With this HMAC key, no account could be created.
    expect(
      await orderWith({ eab_kid: 'kid-1', eab_hmac_key: 'used', account_email: 'new@example.com' }),
    ).to.equal(key)
    expect((await signedIn(key)).account.contacts).to.deep.equal(['mailto:new@example.com'])
  })

  it('creates a new account for a different external account binding, and keeps it without credentials or with a rejected email address', async () => {
    const first = await orderWith({ eab_kid: 'kid-1' })
    const second = await orderWith({ eab_kid: 'kid-2' })
    expect((await signedIn(second)).account.bindingKid).to.equal('kid-2')
    expect(await orderWith({ account_email: 'no address@example.com' })).to.equal(second)
    expect(await orderWith({ eab_kid: 'kid-1' })).to.equal(first)
  })

  it('detects an external account binding that has changed since 0.3.0 has stored the account', async () => {
    await storeAsReleased()
    expect((await signedIn(await orderWith({ eab_kid: 'kid-2' }))).account.bindingKid).to.equal('kid-2')
  })

  it('replaces a deactivated account, once', async () => {
    const dead = await orderWith({ eab_kid: 'kid-2' })
    const { issuer, account } = await signedIn(dead)
    expect(jsonOf(await issuer.post(account.url, { status: 'deactivated' })).status).to.equal('deactivated')
    const next = await orderWith({ eab_kid: 'kid-2' })
    expect(next).to.not.equal(dead)
    expect(await orderWith({ eab_kid: 'kid-2' })).to.equal(next)
  })

  it('resumes the same order on another node if the ordering one is killed halfway', async () => {
    const logs = (pattern: RegExp) => nodes.find(({ output }) => pattern.test(output))
    let killed: Promise<void> | undefined
    const kill = async () => {
      const ordering = await poll(() => logs(/^(?=.*ordering a certificate).*crash\.test/m))
      const [order] = await group.database.query(
        "select holder from gateway_acme_orders where host = 'crash.test'",
      )
      ordering.signal('SIGKILL')
      await ordering.ended()
      // This saves waiting 20 seconds for the dead node's lease to expire.
      await group.database.query('update gateway_acme_orders set due_at = 0 where holder = $1', [
        order?.holder,
      ])
      nodes = nodes.filter((node) => node !== ordering)
    }
    onChallenge = () => {
      killed ??= kill()
      return killed
    }
    const before = pebble.orders
    // The response to this write would be lost if its node were killed first.
    await configure({ domains: ['crash.test'] }).catch(() => undefined)
    await poll(() => nodes.length === 2)
    // The request starts a round, which is otherwise up to ten seconds away.
    await admin('PATCH', '/acme')
    await served('crash.test', await pebble.root(0))
    await poll(() => logs(/^(?=.*resuming the order).*crash\.test/m))
    expect(pebble.orders).to.equal(before + 1)
  })

  it('continues from the stored configuration on a node that restarts alone', async () => {
    for (const node of nodes) node.signal('SIGTERM')
    await Promise.all(nodes.map((node) => node.ended()))
    // The killed node is the one to start. It has never left, so another node would wait for it.
    nodes = group.nodes.filter((node) => !nodes.includes(node))
    await nodes[0]?.revive()
    const ca = await pebble.root(0)
    const old = await served('crash.test', ca)
    expect((await admin('POST', '/acme', { host: 'crash.test' })).status).to.be.oneOf([201, 202])
    await poll(async () => (await served('crash.test', ca)).serialNumber !== old.serialNumber)
  })
})

/** Polls less often than `until`, since each check costs the nodes a handshake or a request. */
async function poll<T>(check: () => T | Promise<T>): Promise<NonNullable<T>> {
  const options = { claim: String(check), pause: () => systemClock.sleep(400) }
  return (await retryUntil(check, Boolean, options)) as NonNullable<T>
}
