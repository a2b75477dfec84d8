// Starts the services, and the three paths ("ways") to them: direct, through nginx, and through Troop.
import { writeFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { freePort } from '../../support/network/free-port.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Nginx } from '../../support/programs/nginx.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { requirePython } from '../../support/programs/python.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import type { Gateway, Service, Way } from './case.ts'
import { addRoute, gatewaysOf, type Setup, setUp, startNginx, startNode } from './gateways.ts'
import { startGrpcService } from './grpc-service.ts'
import { startWebService } from './web-service.ts'

type Ports = Pick<Way, Service | 'grpc' | 'tls'>

const httpServices = ['web', 'django', 'files', 'git'] as const

/** @param stack  stops all servers when it is disposed of */
export async function startWays(context: Mocha.Context, stack: AsyncDisposableStack): Promise<Way[]> {
  for (const client of ['curl', 'git']) requireProgram(context, client)
  const python = requirePython(context, 'django, gunicorn')
  const setup = await setUp(context, stack)
  for (const folder of ['files', 'git']) await mkdir(join(setup.dir, folder))
  const services = await startServices(setup, python)
  const node = await startNode(setup)
  const { direct, nginx, troop } = gatewaysOf(setup, node)
  const wayOf = async (gateway: Gateway, ports: Ports) => {
    const haproxy = await startHaproxy(setup, gateway.name, ports)
    return { ...gateway, ...ports, haproxy }
  }
  return [
    await wayOf(direct, services),
    await wayOf(nginx, await throughNginx(setup, services)),
    await wayOf(troop, await throughNode(node, services)),
  ]
}

async function startServices({ context, stack, dir }: Setup, python: string): Promise<Ports> {
  const django = await ServerProcess.start(python, (port) => [
    '-Bm',
    'gunicorn',
    `--bind=127.0.0.1:${port}`,
    `--chdir=${join(import.meta.dirname, '..', 'programs')}`,
    '--workers=4',
    '--preload',
    'django_app',
  ])
  stack.defer(() => django.stop('SIGINT'))
  const files = await Nginx.start(
    requireProgram(context, 'nginx'),
    ({ port }) => `server { listen 127.0.0.1:${port}; root ${dir}; }`,
  )
  stack.defer(() => files.stop())
  const { web, tls } = await startWebService(stack, dir)
  return { web, tls, git: web, django: django.port, files: files.port, grpc: await startGrpcService(stack) }
}

async function throughNginx(setup: Setup, services: Ports): Promise<Ports> {
  const grpc = await freePort()
  const { plain, tls } = await startNginx(setup, [
    `listen 127.0.0.1:${grpc} http2;`,
    `location /grpc { grpc_pass 127.0.0.1:${services.grpc}; }`,
    ...httpServices.map((name) => `location /${name} { proxy_pass http://127.0.0.1:${services[name]}; }`),
  ])
  return { ...allAt(plain), grpc, tls }
}

async function throughNode(node: NodeProcess, services: Ports): Promise<Ports> {
  for (const name of [...httpServices, 'grpc'] as const) {
    const protocol = name === 'grpc' ? 'grpc' : 'http'
    const route = { paths: [`/${name}`], protocols: [protocol, `${protocol}s`] }
    await addRoute(node, `${protocol}://127.0.0.1:${services[name]}`, route)
  }
  return { ...allAt(Number(new URL(node.proxy).port)), tls: node.tlsPort }
}

function allAt(port: number): Omit<Ports, 'tls'> {
  return { web: port, django: port, files: port, git: port, grpc: port }
}

async function startHaproxy({ context, stack, dir }: Setup, name: string, ports: Ports): Promise<number> {
  const path = join(dir, `haproxy-${name}.cfg`)
  const server = `server next 127.0.0.1:${ports.tls} ssl verify none alpn h2 proto h2`
  const haproxy = await ServerProcess.start(requireProgram(context, 'haproxy'), (port) => {
    const config = `
      global
        maxconn 450
        nbthread 1
      defaults
        mode http
        timeout connect 5m
        timeout client 5m
        timeout server 5m
        retries 0
      listen shared
        bind 127.0.0.1:${port}
        # In HAProxy, a slow reader holds up the other streams of its connection.
        use_backend unshared if { path /web/download }
        http-reuse always
        ${server}
      backend unshared
        http-reuse never
        ${server}\n`
    writeFileSync(path, config)
    return ['-db', '-f', path]
  })
  stack.defer(() => haproxy.stop())
  return haproxy.port
}
