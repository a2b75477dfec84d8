// HAProxy on either side of the gateway: in front it terminates TLS, and behind it rejects uploads before
// they are complete.

import { writeFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { certificate, certificateKey } from '../support/network/certificate.ts'
import { curl } from '../support/programs/curl.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'

describe('HAProxy in front of the gateway', () => {
  let dir: string
  let program: string
  let haproxy: ServerProcess
  let gateway: TestGateway

  before(async function () {
    program = requireProgram(this, 'haproxy')
    requireProgram(this, 'curl')
    dir = await mkdtemp(join(tmpdir(), 'troop-haproxy-'))
    await writeFile(join(dir, 'pair.pem'), certificate + certificateKey)
  })
  after(async () => {
    if (dir) await rm(dir, { recursive: true })
  })
  afterEach(async () => {
    await haproxy.stop()
    await gateway.stop()
  })

  /** @param lines  the sections after `defaults`, for a port */
  const start = async (lines: (port: number) => string) => {
    const config = join(dir, 'haproxy.cfg')
    const defaults = 'defaults\n mode http\n timeout connect 5s\n timeout client 10s\n timeout server 10s\n'
    haproxy = await ServerProcess.start(program, (port) => {
      writeFileSync(config, `global\n maxconn 1000\n${defaults}${lines(port)}`)
      return ['-db', '-f', config]
    })
  }

  it('lets the upstream see that clients use HTTPS', async () => {
    const upstream = await new Upstream().start()
    gateway = await new TestGateway({ trustedIps: ['127.0.0.1'] }).start()
    route.forward(gateway, { path: '/', url: upstream.url, streamsBodies: true })
    await start(
      (port) => `frontend tls
 bind 127.0.0.1:${port} ssl crt ${join(dir, 'pair.pem')} alpn h2,http/1.1
 http-request set-header X-Forwarded-Proto https
 http-request set-header X-Forwarded-Port 443
 default_backend troop
backend troop
 option forwardfor
 server troop 127.0.0.1:${gateway.port}
`,
    )
    const seen = JSON.parse(await curl('--insecure', `https://127.0.0.1:${haproxy.port}/app`))
    expect(seen.headers).include({ 'x-forwarded-proto': 'https', 'x-forwarded-port': '443' })
    await upstream.stop()
  })

  it('delivers a 401 to a client whose upload the gateway does not read', async () => {
    await start((port) => `frontend refusing\n bind 127.0.0.1:${port}\n http-request deny deny_status 401\n`)
    gateway = await new TestGateway().start()
    route.forward(gateway, { path: '/', url: `http://127.0.0.1:${haproxy.port}`, streamsBodies: true })
    const body = join(dir, 'body')
    await writeFile(body, Buffer.alloc(10_000_000))
    for (let i = 0; i < 10; i++) {
      const upload = ['--header', 'Expect:', '--data-binary', `@${body}`, '--output', '/dev/null']
      const status = await curl(...upload, '--write-out', '%{http_code}', `http://127.0.0.1:${gateway.port}/`)
      expect(status).equal('401')
    }
  })
})
