// Three data planes behind HAProxy are replaced by empty ones while Postgres is stopped. HAProxy repeats no
// request, so it hides no failure.
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { testServer } from '../support/datastore/postgres.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { Planes } from '../support/node/planes.ts'
import { applyToAll, nameOf, untilCurrent, untilResumable } from '../support/node/remote-planes.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { Traffic } from '../support/proxy/traffic.ts'
import { until } from '../support/wait.ts'

/** A second signal ends the delay once HAProxy has noticed it. */
const draining = { stop_on_sigterm: 'quit', proxy: { drain_delay: '1h' } }

describe('data planes behind HAProxy during a Postgres outage', () => {
  it('are replaced by empty data planes without a failed request, and a later revocation counts the new ones', async function () {
    const program = requireProgram(this, 'haproxy')
    await using resources = new AsyncDisposableStack()
    const server = resources.adopt(await testServer(), (made) => made.remove())
    const planes = resources.adopt(await Planes.make(await server.database()), (made) => made.remove())
    const controlPlane = await planes.startControlPlane()
    await applyToAll(controlPlane, {
      services: [{ name: 'shop', url: planes.group.upstream.url, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      consumers: [{ username: 'ada', keyauth_credentials: [{ key: 'kept' }, { key: 'revoked' }] }],
    })
    const start = () => planes.startDataPlane([controlPlane], draining)
    const former = await Promise.all([start(), start(), start()])
    for (const node of [controlPlane, ...former]) await untilResumable(node)
    const [config, socket] = [join(planes.dir, 'haproxy.cfg'), join(planes.dir, 'socket')]
    const haproxy = await ServerProcess.start(program, (port) => {
      writeFileSync(config, haproxyConfig(port, socket, former))
      return ['-db', '-f', config]
    })
    resources.defer(() => haproxy.stop())
    const command = (line: string) => text(connect(socket).end(`${line}\n`))
    const untilState = (index: number, state: string) =>
      until(async () => new RegExp(`^troop,gw-${index},.*,${state},`, 'm').test(await command('show stat')))
    const call = async (path: string) => {
      const response = await fetch(`http://127.0.0.1:${haproxy.port}${path}`)
      await response.text()
      return response
    }
    const traffic = resources.adopt(
      new Traffic({ call }, ['/?apikey=kept', '/?apikey=unknown']),
      async (made) => void (await made.stop()),
    )

    await server.stop()
    const fresh: NodeProcess[] = []
    for (const [index, old] of former.entries()) {
      old.signal('SIGTERM')
      await untilState(index, 'DOWN')
      old.signal('SIGTERM')
      expect(await old.ended()).to.equal(0)
      const node = await start()
      fresh.push(node)
      await command(`set server troop/gw-${index} addr 127.0.0.1 port ${portOf(node, 'proxy_listen')}`)
      await command(`set server troop/gw-${index} check-port ${portOf(node, 'status_listen')}`)
      await untilState(index, 'UP')
    }
    const statuses = () =>
      Promise.all(fresh.map(async (node) => (await node.call('/?apikey=revoked')).status))
    expect(await statuses()).to.deep.equal([200, 200, 200])

    await server.start()
    for (const node of fresh) await node.logged(/the start from the local copy is completed/)
    await untilCurrent(controlPlane, 4)
    const { headers } = await controlPlane.askGateway('DELETE', '/key-auths/revoked')
    expect(await statuses()).to.deep.equal([401, 401, 401])
    // The previous data planes could not announce their leave, so they count until they expire.
    expect(headers.get('x-troop-applied')).to.equal('4/7')
    expect(headers.get('x-troop-lagging')?.split(/, */)).to.have.members(
      await Promise.all(former.map(nameOf)),
    )
    const counts = [...(await traffic.stop()).values()]
    console.log(`      responses: ${JSON.stringify(counts)}`)
    expect(counts.map(Object.keys)).to.deep.equal([['200'], ['401']])
  })
})

function portOf({ listeners }: NodeProcess, setting: string): string | undefined {
  return listeners[setting]?.split(':').at(-1)
}

function haproxyConfig(port: number, socketPath: string, nodes: readonly NodeProcess[]): string {
  const servers = nodes.map(
    (node, i) =>
      ` server gw-${i} 127.0.0.1:${portOf(node, 'proxy_listen')} port ${portOf(node, 'status_listen')}\n`,
  )
  return `global
 maxconn 1000
 stats socket ${socketPath} level admin
listen troop
 bind 127.0.0.1:${port}
 mode http
 balance roundrobin
 retries 0
 timeout connect 5m
 timeout client 5m
 timeout server 5m
 timeout check 5m
 option httpchk
 http-check send meth GET uri /status/ready ver HTTP/1.1 hdr Host 127.0.0.1
 default-server check inter 500ms fall 2 rise 1
${servers.join('')}`
}
