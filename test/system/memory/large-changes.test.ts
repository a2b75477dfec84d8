// A small node that is full of WebSockets survives large writes through another node, acknowledges each one,
// and never serves the replaced version. See "Changes" in src/base/threads/DESIGN.md.
import { once } from 'node:events'
import { expect } from 'chai'
import { WebSocket } from 'ws'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { MemoryGroup, requireMemoryLimits } from '../../support/node/memory-limit.ts'
import { NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { Planes, sharedPair } from '../../support/node/planes.ts'
import { Clients } from './clients.ts'
import { costlyDocument } from './costly-api.ts'
import { LimitedNode, programUnderTest } from './limited-node.ts'
import { Services } from './services.ts'

interface Kind {
  /** Returns the request that stores a version. */
  write(version: number): readonly [method: string, path: string, body: JsonObject]
  /** Returns the path and body of a request that only this version answers with 200. */
  probe?(version: number): readonly [path: string, body?: JsonObject]
  /** Identifies the version, if every version answers with 200. */
  responseStart?(version: number): string
}

const limitBytes = 256 * 2 ** 20
/** On a busy machine, the garbage collections of one change take seconds. */
const cluster = { ...patientCluster, ack_timeout: '30s' }
const id = '00000000-0000-4000-8000-000000000001'
/** The manual promises that a full node in 256 MB takes entities of up to 2 MB. */
const largeLength = 1_900_000

/** One character beyond Latin-1 doubles the size of a string in memory. */
const filler = (length = largeLength) => `’${systemRandom.hex(length / 2)}`

const plugin = (name: string, config: JsonObject) =>
  ['PUT', `/routes/api/plugins/${id}`, { name, config }] as const

const document = costlyDocument(1_900_000, (one) => JSON.stringify(one).length)
const pair = sharedPair()

function bodyOf(version: number): JsonObject {
  const { schemas } = document.components as { schemas: JsonObject }
  const models = Object.entries(schemas).filter(([name]) => /^m\d/.test(name))
  return {
    description: 'the customer’s order',
    properties: { version: { enum: [version] }, order: { $ref: '#/components/schemas/m0' } },
    components: { schemas: Object.fromEntries(models) },
  }
}

function applied(entities: JsonObject) {
  const text = JSON.stringify({ _format_version: '3.0', ...entities })
  return ['POST', '/config/apply', { files: [{ name: 'kong.json', text }], tags: ['file'] }] as const
}

function routes(count: number, version: number): JsonObject {
  const routeOf = (index: number) => ({ name: `r${index}`, paths: [`/r${index}/v${version}`] })
  const plugins = [{ name: 'request-termination', config: { status_code: 200 } }]
  return { routes: Array.from({ length: count }, (_, i) => ({ ...routeOf(i), ...(i === 0 && { plugins }) })) }
}

function mockRoutes(count: number, length: number, version: number): JsonObject {
  const mock = () => ({ name: 'request-termination', config: { status_code: 200, body: filler(length) } })
  const routeOf = (index: number) => ({
    name: `r${index}`,
    paths: [`/r${index}/v${version}`],
    plugins: [mock()],
  })
  return { routes: Array.from({ length: count }, (_, index) => routeOf(index)) }
}

/** A full node has no room to replace these. */
const oversized: Readonly<Record<string, Kind['write']>> = {
  'a mock response of 4 MB': () => plugin('request-termination', { body: filler(4_000_000) }),
  'a mock response of 9 MB': () => plugin('request-termination', { body: filler(9_000_000) }),
  'a file with five entities of 2 MB': (version) => applied(mockRoutes(5, largeLength, version)),
  'a file with 100 entities of 50 kB': (version) => applied(mockRoutes(100, 50_000, version)),
}

const kinds: Readonly<Record<string, Kind>> = {
  'an OpenAPI document': {
    write(version) {
      const paths = document.paths as JsonObject
      const info = { title: 'the customer’s orders' }
      const api = { ...document, info, paths: { ...paths, [`/v${version}`]: paths['/everything'] } }
      return plugin('oas-validation', { api_spec: JSON.stringify(api) })
    },
    probe: (version) => [`/api/v${version}`, { id: 1 }],
  },
  'a request-validator schema': {
    write: (version) =>
      plugin('request-validator', { version: 'draft4', body_schema: JSON.stringify(bodyOf(version)) }),
    probe: (version) => ['/api/', { version }],
  },
  'a Lua function': {
    write(version) {
      const exit = `kong.response.exit(kong.request.get_path() == "/api/v${version}" and 200 or 400)`
      return plugin('pre-function', { access: [`local text = "${filler()}"\nreturn ${exit}`] })
    },
    probe: (version) => [`/api/v${version}`],
  },
  'a Lua function with dense code': {
    write(version) {
      const numbers = Array.from({ length: 150_000 }, (_, index) => index).join()
      const exit = `kong.response.exit(kong.request.get_path() == "/api/v${version}" and 200 or 400)`
      return plugin('pre-function', { access: [`local ids = {${numbers}}\nreturn ${exit}`] })
    },
    probe: (version) => [`/api/v${version}`],
  },
  'a mock response': {
    write: (version) => plugin('request-termination', { status_code: 200, body: `${version} ${filler()}` }),
    probe: () => ['/api/'],
    responseStart: (version) => `${version} `,
  },
  'a certificate': {
    write: (version) => [
      'PUT',
      `/certificates/${id}`,
      { cert: pair.certificate.repeat(largeLength / pair.certificate.length - version), key: pair.key },
    ],
  },
  'a consumer': {
    write: (version) => [
      'PUT',
      `/consumers/${id}`,
      {
        username: 'large',
        tags: Array.from({ length: largeLength / 1000 }, () => `v${version}${filler(1000)}`),
      },
    ],
  },
  'a route': {
    write: (version) => [
      'PUT',
      '/services/api/routes/large',
      {
        paths: [
          `/v${version}`,
          ...Array.from({ length: largeLength / 1000 }, () => `/${filler(1000).slice(1)}`),
        ],
      },
    ],
    probe: (version) => [`/v${version}`],
  },
  'a file with 2,500 routes': {
    write: (version) => applied(routes(2500, version)),
    probe: (version) => [`/r0/v${version}`],
  },
  'a file with 10,000 routes': {
    write: (version) => applied(routes(10_000, version)),
    probe: (version) => [`/r0/v${version}`],
  },
}

for (const role of ['node', 'data plane'])
  describe(`a ${role} in 256 MB that is full of WebSockets`, () => {
    const releases = new AsyncDisposableStack()
    let writer: NodeProcess
    let node: LimitedNode
    let sockets: WebSocket[] = []

    before(async function () {
      requireMemoryLimits(this)
      const program = await programUnderTest(this, releases)
      const services = await Services.start(releases)
      const group = await MemoryGroup.make(limitBytes, releases)
      await group.countSockets()
      const planes = releases.adopt(await Planes.make(), (made) => made.remove())
      const limited = { ...program, through: group.through }
      writer = await (role === 'node'
        ? planes.group.start({ cluster }, program)
        : planes.startControlPlane({ cluster }, program))
      const timeouts = { read_timeout: 3_600_000, write_timeout: 3_600_000 }
      for (const [name, url] of Object.entries({ load: services.url, api: planes.group.upstream.url })) {
        await writer.askGateway('POST', '/services', { name, url, ...timeouts })
        await writer.askGateway('POST', `/services/${name}/routes`, { name, paths: [`/${name}/`] })
      }
      const process = await (role === 'node'
        ? NodeProcess.prepare(planes.group.database, { cluster }, limited)
        : planes.prepareDataPlane([writer], { cluster }, limited))
      releases.defer(() => process.remove())
      node = await LimitedNode.launch(process, group, releases)
    })
    beforeEach(async () => {
      await node.process.revive()
      const added = await releases.use(new Clients(node.process)).fillWithWebSockets('/load/')
      sockets = [...sockets.filter(isOpen), ...added]
    })
    after(() => releases.disposeAsync())

    const isOpen = ({ readyState }: WebSocket) => readyState === WebSocket.OPEN

    async function statusOf({ probe, responseStart }: Kind, version: number): Promise<number | undefined> {
      if (!probe) return undefined
      const [path, body] = probe(version)
      const headers = { 'content-type': 'application/json' }
      const init = body && { method: 'POST', headers, body: JSON.stringify(body) }
      const { status, text } = await node.process.call(path, init)
      if (status === 200 && responseStart)
        expect(text.slice(0, 10)).to.match(RegExp(`^${responseStart(version)}`))
      return status
    }

    async function writeTenVersions(kind: Kind): Promise<void> {
      const { kills } = node.group
      const steps: string[] = []
      using _report = {
        [Symbol.dispose]: () => console.log(`      ${sockets.length} WebSockets; MB: ${steps}`),
      }
      for (let version = 1; version <= 10; version++) {
        const before = node.group.use.unreclaimable >> 20
        const { status, text, headers } = await writer.askGateway(...kind.write(version))
        expect(status, text.slice(0, 500)).to.equal(200)
        expect(node.group.kills, `kills by version ${version}`).to.equal(kills)
        expect(headers.get('x-troop-applied')).to.equal('2/2')
        const served = await statusOf(kind, version)
        if (served) expect(served, `version ${version}`).to.be.oneOf([200, 503])
        steps.push(` ${before}${served === 503 ? ' (503)' : ''}`)
      }
      steps.push(` ${await node.peak()}`)
      sockets[0]?.send('still open')
      await once(sockets[0] as WebSocket, 'message')
      expect(sockets.every(isOpen), 'all WebSockets are open').to.equal(true)
      expect((await node.peakUse()).unreclaimable, 'the peak use').to.be.below(limitBytes)
    }

    for (const [name, write] of Object.entries(oversized))
      it(`is named by the rejection of ${name}`, async () => {
        const { kills } = node.group
        const statuses: number[] = []
        for (let version = 1; version <= 10; version++) {
          const { status, text } = await writer.askGateway(...write(version))
          statuses.push(status)
          if (status !== 200)
            expect(text).to.match(/too large for the free memory of \S+; nothing was changed/)
          expect(node.group.kills, `kills by version ${version}`).to.equal(kills)
        }
        console.log(`      ${sockets.length} WebSockets; ${statuses}; ${await node.peak()}`)
        expect(statuses).to.include(503)
        await writer.askGateway('DELETE', `/routes/api/plugins/${id}`)
        expect((await writer.askGateway(...applied(routes(1, 0)))).headers.get('x-troop-applied')).to.equal(
          '2/2',
        )
        expect(sockets.every(isOpen), 'all WebSockets are open').to.equal(true)
      })

    for (const [name, kind] of Object.entries(kinds))
      it(`survives ten versions of ${name}`, async () => {
        const [method, path] = kind.write(0)
        await using cleanup = new AsyncDisposableStack()
        if (method === 'PUT') cleanup.defer(async () => void (await writer.askGateway('DELETE', path)))
        await writeTenVersions(kind)
        // A route that lacked memory serves the last version once there is room.
        while ((await statusOf(kind, 10)) === 503) {
          for (const socket of sockets.splice(-100)) socket.terminate()
          await systemClock.sleep(500)
        }
        expect(await statusOf(kind, 10)).to.equal(kind.probe && 200)
      })
  })
