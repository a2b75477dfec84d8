// One node with every security setting enabled, and the servers, files and certificates that it needs. It is
// a control plane with a proxy, since only that role has all ports.
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { adminClientOf } from '../admin/users.ts'
import { type TestDatabase, testDatabase } from '../datastore/postgres.ts'
import { type Issued, OpensslIssuer } from '../network/issuing.ts'
import { PostgresFront } from '../network/postgres-front.ts'
import { nextEvent } from '../wait.ts'
import { testKey } from './keyring.ts'
import { NodeProcess, type TestResponse } from './node-process.ts'

export const tokens = {
  emergency: 'the-token-for-an-emergency',
  writer: 'the-token-that-writes',
  reader: 'the-token-that-reads',
}
export const keyringKey = testKey('guarded keyring').text
export const clusterKey = testKey('guarded cluster').text

/** An HTTPS server that answers every request with 200. */
export interface TlsService {
  readonly url: string
  /** Handshakes that clients have aborted. */
  refusals: number
  requests: number
}

export class HardenedNode {
  readonly upstream = new Upstream()
  readonly issuing = new OpensslIssuer()
  /** The node trusts this CA for upstreams, Postgres and data planes. */
  readonly authority = this.issuing.authority('authority')
  /** A CA-signed certificate for 127.0.0.1 and localhost. */
  readonly signed = this.#serverCertificate({ by: this.authority })
  /** A self-signed certificate for the same names. */
  readonly selfSigned = this.#serverCertificate({})
  readonly #resources = new CleanupStack()
  dir!: string
  database!: TestDatabase
  /** Proxies the connections of the node to Postgres. */
  front!: PostgresFront
  node!: NodeProcess

  /**
   * The variables `SHARED_URL` and `PRIVATE_URL` of the node have the URL of `upstream`.
   * @param guards  the security settings that need no file, server or secret
   */
  async start(guards: JsonObject): Promise<void> {
    const resources = this.#resources
    resources.use('issuing', this.issuing)
    this.dir = await mkdtemp(join(tmpdir(), 'troop-guards-'))
    resources.defer('files', () => rm(this.dir, { recursive: true }))
    this.database = await testDatabase()
    resources.defer('database', () => this.database.drop())
    resources.use('upstream', await this.upstream.start())
    this.front = resources.use('front', await new PostgresFront(this.database).start())
    this.front.offer(this.signed)
    const settings = { ...(await this.#settingsWithFiles()), ...guards }
    const env = { SHARED_URL: this.upstream.url, PRIVATE_URL: this.upstream.url }
    this.node = await NodeProcess.prepare({ ...this.database, port: this.front.port }, settings, { env })
    resources.defer('node', () => this.node.remove())
    await this.node.launch()
  }

  stop(): Promise<void> {
    return this.#resources.release()
  }

  /** Returns the path of the new file. */
  async writeFile(name: string, text: string): Promise<string> {
    await writeFile(join(this.dir, name), text)
    return join(this.dir, name)
  }

  /** Sends a request such as `POST /services` with all rights, and expects success. */
  async write(request: string, body?: JsonObject): Promise<TestResponse> {
    const answer = await adminClientOf(this.node, tokens.emergency)(request, body)
    expect(answer.status, answer.text).to.be.below(300)
    return answer
  }

  /** Adds a service, and a route with the path `/<name>`. */
  async addRoute(name: string, plugin?: JsonObject, url = this.upstream.url): Promise<void> {
    await this.write('POST /services', { name, url, retries: 0 })
    await this.write(`POST /services/${name}/routes`, { name, paths: [`/${name}`] })
    if (plugin) await this.write(`POST /routes/${name}/plugins`, plugin)
  }

  async serveTls({ cert, key }: Issued): Promise<TlsService> {
    const server: Server = createServer({ cert, key }, (request, response) => {
      service.requests++
      request.resume().once('end', () => response.end())
    }).on('tlsClientError', () => service.refusals++)
    await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
    this.#resources.defer('tls service', () => server.close().closeAllConnections())
    const { port } = server.address() as AddressInfo
    const service = { url: `https://127.0.0.1:${port}`, refusals: 0, requests: 0 }
    return service
  }

  /** Runs `act` while a reload has changed some settings. Null removes a setting. */
  async reloadedWith(changes: JsonObject, act: () => Promise<void>): Promise<void> {
    await this.#reload(changes)
    try {
      await act()
    } finally {
      await this.#reload({})
    }
  }

  async restartWith(changes: JsonObject): Promise<void> {
    this.node.signal('SIGTERM')
    await this.node.ended()
    await this.node.configure(changes)
    await this.node.launch()
  }

  async #reload(changes: JsonObject): Promise<void> {
    const from = this.node.output.length
    await this.node.configure(changes)
    this.node.signal('SIGHUP')
    await this.node.logged(/reloaded/, from)
  }

  async #settingsWithFiles(): Promise<JsonObject> {
    const authority = `${this.authority.path}.pem`
    await mkdir(join(this.dir, 'vault'))
    return {
      admin_api_token_file: await this.writeFile('token', tokens.emergency),
      admin_api_tokens_file: await this.writeFile('tokens', `deploy:${tokens.writer}`),
      admin_api_read_tokens_file: await this.writeFile('read-tokens', `oncall:${tokens.reader}`),
      keyring_keys_file: await this.writeFile('keyring', keyringKey),
      vault_fs_prefix: join(this.dir, 'vault'),
      'cluster.encrypt_file': await this.writeFile('cluster-keys', clusterKey),
      'proxy.upstream_certificate_authority': authority,
      'postgres.ssl.certificate_authority': authority,
      role: 'control_plane',
      'cluster.data_plane_listen': '127.0.0.1:0',
      cluster_ca_cert: authority,
      cluster_cert: `${this.signed.path}.pem`,
      cluster_cert_key: `${this.signed.path}.key`,
      ssl_cert_path: `${this.signed.path}.pem`,
      ssl_key_path: `${this.signed.path}.key`,
      ssl_client_certificate: authority,
      admin_ssl_listen: '127.0.0.1:0',
      admin_api_ssl_cert_path: `${this.signed.path}.pem`,
      admin_api_ssl_key_path: `${this.signed.path}.key`,
    }
  }

  #serverCertificate(order: { readonly by?: Issued }): Issued {
    const extensions = ['subjectAltName=DNS:localhost,IP:127.0.0.1']
    return this.issuing.issue('/CN=localhost', { ...order, extensions })
  }
}
