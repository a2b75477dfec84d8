// grpcio at both ends: a server that renews its connections and limits their streams, as those behind load
// balancers do.

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { Row } from '../../src/base/json.ts'
import { certificate } from '../support/network/certificate.ts'
import { RoutePlugin } from '../support/plugins/route-plugin.ts'
import { requirePython } from '../support/programs/python.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'

describe('grpcio as client and upstream', () => {
  let python: string
  let dir: string
  let gateway: TestGateway
  let server: ServerProcess

  before(async function () {
    python = requirePython(this, 'grpc')
    dir = await mkdtemp(join(tmpdir(), 'troop-grpcio-'))
    await writeFile(join(dir, 'ca.pem'), certificate)
  })
  after(async () => {
    if (dir) await rm(dir, { recursive: true })
  })
  beforeEach(async () => {
    gateway = await new TestGateway().start()
  })
  afterEach(async () => {
    await gateway.stop()
    await server.stop()
  })

  const program = (name: string) => join(import.meta.dirname, 'programs', name)
  const start = async (...options: string[]) => {
    server = await ServerProcess.start(python, (port) => [
      program('grpc_server.py'),
      String(port),
      ...options,
    ])
    route.forward(gateway, { path: '/', url: `grpc://127.0.0.1:${server.port}`, streamsBodies: true })
  }
  const call = async (callers: number, seconds: number, isEncrypted = true) => {
    const server = isEncrypted ? [gateway.tlsPort, join(dir, 'ca.pem')] : [gateway.port, '-']
    const words = [...server, callers, seconds].map(String)
    return JSON.parse(await runProgram(python, program('grpc_client.py'), ...words))
  }

  it('completes all calls while the server replaces connections', async () => {
    // The server cuts the calls that outlast the grace period, so a busy machine must not reach it.
    await start('max_connection_age_ms=300', 'max_connection_age_grace_ms=60000')
    expect(await call(8, 3)).have.all.keys('OK')
  })

  it('sends 30 responses at once with a limit of ten streams per connection', async () => {
    await start('max_concurrent_streams=10')
    expect(await call(30, 0)).deep.equal({ OK: 30 })
  })

  it('serves clients without TLS', async () => {
    await start()
    expect(await call(8, 0, false)).deep.equal({ OK: 8 })
  })
})

describe('grpcio behind the plugins that translate JSON', () => {
  const proto = join(import.meta.dirname, '../support/plugins/library.proto')
  const paths = { 'grpc-gateway': '/numbers/1', 'grpc-web': '/test.Echo/one' }
  const algorithms = { deflate: 1, gzip: 2 }

  for (const [name, path] of Object.entries(paths))
    for (const [coding, algorithm] of Object.entries(algorithms))
      it(`${name} reads messages in ${coding}, and rejects an unknown enum name`, async function () {
        const server = await ServerProcess.start(requirePython(this, 'grpc'), (port) => [
          join(import.meta.dirname, 'programs/grpc_server.py'),
          String(port),
          `default_compression_algorithm=${algorithm}`,
        ])
        const plugin = await RoutePlugin.start(name)
        const send = (message: object) =>
          plugin.send(path, ['Content-Type', 'application/json', 'grpc-accept-encoding', 'snappy'], {
            method: name === 'grpc-web' ? 'POST' : 'PUT',
            body: Buffer.from(JSON.stringify(message)),
          })
        try {
          const { route: id } = await plugin.configure({ proto })
          const { gateway } = plugin
          const service = gateway.add('services', {
            host: '127.0.0.1',
            port: server.port,
            protocol: 'grpc',
          }).id
          gateway.add('routes', { id, hosts: ['test'], service } as Row)
          const long = 'a'.repeat(300)
          const { status, headers, body } = await send({ name: long })
          expect([status, JSON.parse(body).name, headers['grpc-encoding']]).deep.equal([200, long, undefined])
          expect((await send({ genres: ['poem'] })).status).equal(400)
        } finally {
          await plugin.stop()
          await server.stop()
        }
      })
})
