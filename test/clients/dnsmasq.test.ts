// dnsmasq as name server of a machine with search domains, as each Kubernetes pod has them.

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.ts'
import { HostResolver } from '../../src/proxy/outbound/host-resolver.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'
import { ask } from '../support/proxy/raw-http.ts'

describe('dnsmasq', () => {
  let server: ServerProcess
  let upstream: Upstream
  let gateway: TestGateway
  let dir: string

  before(async function () {
    const program = requireProgram(this, 'dnsmasq')
    dir = await mkdtemp(join(tmpdir(), 'troop-dnsmasq-'))
    upstream = await new Upstream().start()
    // Without upstream servers, it refuses all other names.
    const records = [
      '--address=/api.example.test/127.0.0.1',
      '--address=/svc.ns.test/127.0.0.1',
      '--local=/ns.test/',
    ]
    server = await ServerProcess.start(program, (port) => [
      '--keep-in-foreground',
      '--conf-file=/dev/null',
      '--no-resolv',
      '--no-hosts',
      '--bind-interfaces',
      '--listen-address=127.0.0.1',
      `--port=${port}`,
      '--pid-file=',
      '--user=',
      ...records,
    ])
    await writeFile(join(dir, 'resolv.conf'), 'search ns.test corp.test\noptions ndots:5\n')
    const files = { hostsFile: join(dir, 'hosts'), resolvFile: join(dir, 'resolv.conf') }
    const names = new HostResolver({ clock: systemClock, servers: [`127.0.0.1:${server.port}`], ...files })
    gateway = await new TestGateway({ outbound: { resolver: names } }).start()
  })
  after(async () => {
    await gateway?.stop()
    await upstream?.stop()
    await server?.stop()
    if (dir) await rm(dir, { recursive: true })
  })

  it('resolves short names, and fully qualified names for which it refuses the search domain variant', async () => {
    for (const [host, status] of [
      ['svc', 200],
      ['api.example.test', 200],
      ['unknown.example.test', 503],
    ] as const) {
      route.forward(gateway, { host: `${host}.gw`, url: `http://${host}:${upstream.port}` })
      const reply = await ask(gateway.port, '/', { headers: ['Host', `${host}.gw`] })
      expect(reply.status, host).equal(status)
    }
  })
})
