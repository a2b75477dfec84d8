// curl and openssl as clients of mtls-auth: which handshakes request a certificate, and which sessions are
// resumed.
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { type Issued, OpensslIssuer } from '../support/network/issuing.ts'
import { curl } from '../support/programs/curl.ts'
import { requireProgram } from '../support/programs/program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'

describe('clients of mtls-auth', () => {
  let issuing: OpensslIssuer
  let root: Issued
  let alice: Issued
  let upstream: Upstream
  let gateway: TestGateway
  let configure: (config?: JsonObject) => Promise<void>

  before(async function () {
    for (const program of ['openssl', 'curl']) requireProgram(this, program)
    issuing = new OpensslIssuer()
    root = issuing.authority('root')
    alice = issuing.issue('/CN=alice', { by: issuing.authority('middle', { by: root }) })
    upstream = await new Upstream().start()
    gateway = await new TestGateway().start()
    const service = add('services', { host: '127.0.0.1', port: upstream.port })
    const guarded = add('routes', { service, hosts: ['guarded.test', 'own.test'] })
    add('routes', { service, hosts: ['open.test'] })
    add('consumers', { username: 'alice' })
    const { cert, key } = issuing.issue('/CN=own.test', { by: root })
    add('snis', { name: 'own.test', certificate: add('certificates', { cert, key }) })
    const ca_certificates = [add('ca_certificates', { cert: root.cert })]
    configure = async (given = {}) => {
      const config = await route.complete('mtls-auth', { ca_certificates, ...given })
      add('plugins', { id: 'mtls', name: 'mtls-auth', enabled: true, route: guarded, config })
    }
  })
  beforeEach(() => configure())
  after(async () => {
    issuing?.stop()
    await gateway?.stop()
    await upstream?.stop()
  })

  const add = (entity: string, row: JsonObject) => gateway.add(entity, row).id as string

  /** Resolves with all that `openssl s_client` prints about a request for the protected host. */
  async function connect(serverName: string, ...flags: string[]): Promise<string> {
    const target = ['-connect', `127.0.0.1:${gateway.tlsPort}`, '-servername', serverName]
    const running = promisify(execFile)('openssl', ['s_client', '-ign_eof', '-msg', ...target, ...flags])
    running.child.stdin?.end('GET / HTTP/1.1\r\nHost: guarded.test\r\nConnection: close\r\n\r\n')
    return (await running).stdout
  }

  const asAlice = () => [
    '-cert',
    `${alice.path}.pem`,
    '-cert_chain',
    `${alice.path}.chain`,
    '-key',
    `${alice.path}.key`,
  ]

  for (const version of ['-tls1_2', '-tls1_3'])
    describe(`openssl ${version}`, () => {
      const session = () => `${root.path}${version}.session`

      it('is asked for a certificate only under the protected server name, and cannot reach the route under another name', async () => {
        expect(await connect('guarded.test', version, ...asAlice()))
          .include('CertificateRequest')
          .include('200 OK')
        const other = await connect('open.test', version, ...asAlice())
        expect(other).include('401 Unauthorized').not.include('CertificateRequest')
      })

      it('resumes the TLS session of an unprotected server name under that name, but not under the protected name', async () => {
        await connect('open.test', version, '-sess_out', session())
        const resume = (name: string, ...flags: string[]) =>
          connect(name, version, '-sess_in', session(), ...flags)
        expect(await resume('open.test'))
          .include('Reused,')
          .include('401 Unauthorized')
        expect(await resume('guarded.test'))
          .include('New,')
          .include('401 Unauthorized')
        expect(await resume('guarded.test', ...asAlice()))
          .include('New,')
          .include('200 OK')
      })

      it('cannot resume a TLS session instead of presenting the certificate', async () => {
        await connect('guarded.test', version, '-sess_out', session(), ...asAlice())
        for (const name of ['guarded.test', 'open.test'])
          expect(await connect(name, version, '-sess_in', session()))
            .include('New,')
            .include('401 Unauthorized')
      })

      it('receives the list of CAs only with send_ca_dn, whichever server certificate the name has', async () => {
        for (const send_ca_dn of [false, true]) {
          await configure({ send_ca_dn })
          for (const name of ['guarded.test', 'own.test']) {
            const output = await connect(name, version)
            expect(/Acceptable client certificate CA names\nCN ?= ?root\n/.test(output), name).equal(
              send_ca_dn,
            )
            expect(/subject=CN ?= ?own.test/.test(output)).equal(name === 'own.test')
          }
        }
      })
    })

  for (const [version, misdirected] of [
    ['--http1.1', 401],
    ['--http2', 421],
  ] as const)
    it(`lets curl ${version} pass with a certificate, and only under the protected server name`, async () => {
      const statusOf = async (name: string, ...flags: string[]) => {
        const target = [
          '--connect-to',
          `::127.0.0.1:${gateway.tlsPort}`,
          '--noproxy',
          '*',
          `https://${name}/`,
        ]
        const output = ['-o', '/dev/null', '-w', '%{http_code}']
        return Number(await curl(version, '-k', '-H', 'Host: guarded.test', ...output, ...target, ...flags))
      }
      const files = ['--cert', `${alice.path}.chain`, '--key', `${alice.path}.key`]
      expect(await statusOf('guarded.test', ...files)).equal(200)
      expect(await statusOf('guarded.test')).equal(401)
      expect(await statusOf('open.test', ...files)).equal(misdirected)
    })
})
