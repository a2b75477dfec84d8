// nginx and Troop in front of a service, and the direct path to it.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { freePort } from '../../support/network/free-port.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease } from '../../support/node/released-checkout.ts'
import { Nginx } from '../../support/programs/nginx.ts'
import { requireProgram } from '../../support/programs/program.ts'
import type { Gateway } from './case.ts'

export interface Setup {
  readonly context: Mocha.Context
  /** Stops all servers when it is disposed of. */
  readonly stack: AsyncDisposableStack
  readonly dir: string
}

export async function setUp(context: Mocha.Context, stack: AsyncDisposableStack): Promise<Setup> {
  const dir = await mkdtemp(join(tmpdir(), 'troop-transparency-'))
  stack.defer(() => rm(dir, { recursive: true }))
  await writeFile(join(dir, 'cert.pem'), certificate)
  await writeFile(join(dir, 'key.pem'), certificateKey)
  return { context, stack, dir }
}

export function gatewaysOf(setup: Setup, defaultNode: NodeProcess): Record<Gateway['name'], Gateway> {
  const { dir, stack } = setup
  const gateway = (name: Gateway['name'], expose: Gateway['expose']) => ({ name, dir, stack, expose })
  return {
    direct: gateway('direct', async (_path, port) => {
      const origin = `http://127.0.0.1:${port}`
      return { 'HTTP/1.1': origin, 'HTTP/2': origin }
    }),
    nginx: gateway('nginx', async (path, port) => {
      const location = `location ${path} { proxy_pass http://127.0.0.1:${port}; }`
      const { plain, tls } = await startNginx(setup, ['proxy_set_header Host $http_host;', location])
      return { 'HTTP/1.1': `http://127.0.0.1:${plain}`, 'HTTP/2': `https://127.0.0.1:${tls}` }
    }),
    troop: gateway('troop', async (path, port, settings) => {
      const node = settings ? await startNode(setup, settings) : defaultNode
      await addRoute(node, `http://127.0.0.1:${port}`, { paths: [path], preserve_host: true })
      return { 'HTTP/1.1': node.proxy, 'HTTP/2': `https://127.0.0.1:${node.tlsPort}` }
    }),
  }
}

/** nginx has its defaults, except that it passes WebSockets and bodies above 1 MB, as it does in Kong. */
export async function startNginx({ context, stack, dir }: Setup, directives: readonly string[]) {
  const tls = await freePort()
  const nginx = await Nginx.start(
    requireProgram(context, 'nginx'),
    ({ port }) => `
      map $http_upgrade $connection_header { websocket upgrade; }
      server {
        listen 127.0.0.1:${port};
        listen 127.0.0.1:${tls} ssl http2;
        ssl_certificate ${dir}/cert.pem;
        ssl_certificate_key ${dir}/key.pem;
        client_max_body_size 0;
        proxy_http_version 1.1;
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection $connection_header;
        ${directives.join('\n')}
      }`,
  )
  stack.defer(() => nginx.stop())
  return { plain: nginx.port, tls }
}

/** The node is that of the commit in TEST_RELEASE, if the variable is set. */
export async function startNode({ context, stack, dir }: Setup, settings?: JsonObject): Promise<NodeProcess> {
  const database = stack.adopt(await testDatabase(), (database) => database.drop())
  const node = await NodeProcess.prepare(database, {
    ssl_cert_path: join(dir, 'cert.pem'),
    ssl_key_path: join(dir, 'key.pem'),
    ...settings,
  })
  stack.defer(() => node.remove())
  if (process.env.TEST_RELEASE) {
    const release = await checkOutRelease(context, process.env.TEST_RELEASE)
    stack.defer(release.remove)
    await database.query('drop schema public cascade; create schema public')
    node.how = { checkout: release.dir }
  }
  await node.launch()
  return node
}

export async function addRoute(node: NodeProcess, url: string, fields: JsonObject): Promise<void> {
  const { body: service } = await node.askGateway('POST', '/services', { url })
  const route = { ...fields, strip_path: false }
  const { status, text } = await node.askGateway('POST', `/services/${service.id}/routes`, route)
  expect(status, text).equal(201)
}
