// Two control planes behind HAProxy, and three data planes that reach only HAProxy.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import type { NodeProcess, TestResponse } from '../support/node/node-process.ts'
import { linkAddress } from '../support/node/planes.ts'
import { applyToAll, nameOf, RemotePlanes, untilCurrent } from '../support/node/remote-planes.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'
import { until } from '../support/wait.ts'

const keys = Array.from({ length: 300 }, (_, i) => `key-${i}`)
const spareKey = 'spare'

describe('data planes that reach their control planes through HAProxy', () => {
  let far: RemotePlanes
  let haproxy: ServerProcess
  const controlPlanes: NodeProcess[] = []
  const dataPlanes = new Map<string, NodeProcess>()

  before(async function () {
    const program = requireProgram(this, 'haproxy')
    far = await RemotePlanes.make(this, 3)
    for (let i = 0; i < 2; i++) controlPlanes.push(await far.planes.startControlPlane())
    const config = join(far.planes.dir, 'haproxy.cfg')
    haproxy = await ServerProcess.start(program, (port) => {
      writeFileSync(config, haproxyConfig(port, controlPlanes.map(linkAddress)))
      return ['-db', '-f', config]
    })
    for (let i = 0; i < 3; i++) {
      const node = await far.startDataPlane(haproxy.port)
      dataPlanes.set(await nameOf(node), node)
    }
    // A request of the test then reaches this data plane before a push that the write did not await.
    far.wireOf(far.planes.dataPlanes[0] as NodeProcess).delayMs = 15
    await untilAllCurrent()
    await applyToAll(controlPlanes[0] as NodeProcess, {
      services: [{ name: 'shop', url: far.upstreamUrl, routes: [{ paths: ['/'] }] }],
      plugins: [{ name: 'key-auth' }],
      consumers: [{ username: 'ada', keyauth_credentials: [...keys, spareKey].map((key) => ({ key })) }],
    })
  })
  after(async () => {
    await haproxy?.stop()
    await far?.remove()
  })

  async function untilAllCurrent(): Promise<void> {
    for (const node of controlPlanes) await untilCurrent(node, 5)
  }

  const namedBy = ({ headers }: TestResponse) => headers.get('x-troop-lagging')?.split(/, */) ?? []

  /**
   * Returns the names of the data planes that accept a key. The others must reject it, or report an outage.
   */
  async function accepting(key: string): Promise<string[]> {
    const found = [...dataPlanes].map(async ([name, node]) => {
      const { status } = await node.call(`/?apikey=${key}`)
      expect(status).to.be.oneOf([200, 401, 503])
      return status === 200 ? [name] : []
    })
    return (await Promise.all(found)).flat()
  }

  /** Returns the control plane that a data plane is linked to, and then the other one. */
  async function carrierFirst({ output }: NodeProcess): Promise<[NodeProcess, NodeProcess]> {
    const { carrier } = JSON.parse(String(output.match(/^.*linked to a control plane.*/gm)?.at(-1)))
    const [one, two] = controlPlanes as [NodeProcess, NodeProcess]
    const names = [await nameOf(one), await nameOf(two)]
    expect(carrier).to.be.oneOf(names)
    return carrier === names[0] ? [one, two] : [two, one]
  }

  it('connect neither to Postgres nor to each other', () => far.expectSeparated())

  it('reject each of 300 revoked keys unless the write reported them as lagging, while their control plane is killed', async () => {
    const [victim, survivor] = await carrierFirst(far.planes.dataPlanes[0] as NodeProcess)
    const answers: TestResponse[] = []
    const stale: string[] = []
    let isDown = false
    let unanswered = 0

    async function revoke(key: string, through: NodeProcess, isRepeated = false): Promise<void> {
      const path = `/consumers/ada/key-auth/${key}`
      const answer = await through.askGateway('DELETE', path).catch((error) => {
        if (!isDown) throw error
      })
      // The outcome of this write is unknown, so its caller has to repeat it.
      if (!answer) {
        unanswered++
        return revoke(key, survivor, true)
      }
      // The first attempt was committed without a response, so only the end of the test checks this key.
      if (isRepeated && answer.status === 404) return
      expect(answer.status, answer.text).to.equal(204)
      answers.push(answer)
      for (const name of await accepting(key))
        if (!namedBy(answer).includes(name)) stale.push(`${key} ${name}`)
    }

    // Three callers work at once, so that the kill can hit writes in progress.
    async function revokeAll(some: readonly string[]): Promise<void> {
      const queue = some.entries()
      const caller = async () => {
        for (const [i, key] of queue) {
          expect(await accepting(key), key).to.have.lengthOf(3)
          await revoke(key, isDown || i % 2 === 0 ? survivor : victim)
        }
      }
      await Promise.all([caller(), caller(), caller()])
    }

    async function killCarrier(): Promise<void> {
      await until(() => answers.length >= 100)
      isDown = true
      victim.signal('SIGKILL')
    }

    await Promise.all([revokeAll(keys.slice(0, 200)), killCarrier()])
    await victim.revive()
    await untilAllCurrent()
    isDown = false
    await revokeAll(keys.slice(200))

    expect(stale).to.deep.equal([])
    const rows = await far.planes.group.database.query('select key from gateway_keyauth_credentials')
    expect(rows).to.deep.equal([{ key: spareKey }])
    for (const key of keys) expect(await accepting(key), key).to.deep.equal([])
    const named = answers.map(namedBy).filter((names) => names.length > 0)
    const ofDataPlanes = named.filter((names) => names.some((name) => dataPlanes.has(name)))
    console.log(
      `      ${named.length} of ${answers.length} answers named a node, ${ofDataPlanes.length} a data plane; ${unanswered} writes got no answer`,
    )
  })

  it('are never reported as lagging while each control plane in turn quits and restarts', async () => {
    const lostLinks = () =>
      far.planes.dataPlanes.map(({ output }) => output.match(/link to the control plane lost/g)?.length)
    const lostBefore = lostLinks()
    for (let turn = 0; turn < 2; turn++) {
      const [carrier, other] = await carrierFirst(far.planes.dataPlanes[0] as NodeProcess)
      let hasEnded = false
      carrier.signal('SIGQUIT')
      const ended = carrier.ended().finally(() => {
        hasEnded = true
      })
      for (let later = 0; later < 5; later += Number(hasEnded)) {
        const answer = await other.askGateway('POST', '/consumers/ada/key-auth', {})
        expect(answer.status, answer.text).to.equal(201)
        expect(namedBy(answer).filter((name) => dataPlanes.has(name))).to.deep.equal([])
        expect(await accepting(answer.body.key)).to.have.lengthOf(3)
      }
      expect(await ended).to.equal(0)
      await carrier.launch()
      await untilAllCurrent()
    }
    expect(lostLinks()).to.deep.equal(lostBefore)
  })

  it('are reported as lagging while they are cut off, and reject the revoked key once they reconnect', async () => {
    const [[name, node]] = [...dataPlanes] as [[string, NodeProcess]]
    await far.cutOff(node)
    const [, other] = await carrierFirst(node)
    const answer = await other.askGateway('DELETE', `/consumers/ada/key-auth/${spareKey}`)
    expect([namedBy(answer), await accepting(spareKey)]).to.deep.equal([[name], [name]])
    far.wireOf(node).reconnect()
    await untilAllCurrent()
    expect(await accepting(spareKey)).to.deep.equal([])
  })
})

function haproxyConfig(port: number, servers: readonly string[]): string {
  return `global
 maxconn 1000
listen links
 mode tcp
 bind 127.0.0.1:${port}
 balance roundrobin
 option redispatch 1
 timeout connect 5s
 timeout client 30s
 timeout server 30s
${servers.map((address, i) => ` server control-plane-${i} ${address}\n`).join('')}`
}
