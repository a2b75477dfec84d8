// Each Kong 3 entity is created, changed and deleted through any of three nodes under traffic. After a write
// has completed, no worker of any node may serve the previous state.
import { X509Certificate } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import {
  certificate,
  certificateKey,
  sitesCertificate,
  sitesCertificateKey,
} from '../../support/network/certificate.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { connectTls } from '../../support/proxy/raw-http.ts'
import { Traffic } from '../../support/proxy/traffic.ts'
import { eventually } from '../../support/wait.ts'

const rounds = 3

describe('changes of services and routes', () => {
  let group: NodeGroup
  let nodes: readonly NodeProcess[]
  let traffic: readonly Traffic[]
  let writes = 0

  before(async () => {
    group = await NodeGroup.make()
    // Sequentially, as a node that joins purges the caches of the others.
    for (let i = 0; i < 3; i++) await group.start({ workers: 2 })
    nodes = group.nodes
    for (const node of nodes) {
      await eventually(async () =>
        expect((await node.ask('GET', '/cluster?status=alive')).body.total).to.equal(3),
      )
    }
    traffic = nodes.map((node) => new Traffic(node, ['/a', '/b', '/a?apikey=one', '/a?apikey=two']))
  })
  after(() => group?.remove())

  /** Sends a change to one node after the other. All must have it. */
  async function change(method: string, path: string, body?: JsonObject): Promise<Row> {
    const node = nodes[writes++ % nodes.length] as NodeProcess
    const answer = await node.askGateway(method, path, body)
    expect(answer.status, `${method} ${path}: ${answer.text}`).to.be.oneOf([200, 201, 204])
    expect(answer.headers.get('x-troop-applied'), `${method} ${path}`).to.equal('3/3')
    return answer.body
  }

  /** Returns the distinct responses of all workers. */
  async function seen(path: string, read: (answer: TestResponse) => unknown = ({ status }) => status) {
    const calls = nodes.flatMap((node) =>
      Array.from({ length: 4 }, () => node.call(path, { headers: { connection: 'close' } })),
    )
    return [...new Set((await Promise.all(calls)).map(read))]
  }
  const forwarded = ({ status, body }: TestResponse) => (status === 200 ? body.url : status)

  it('serves services and routes as the last completed write left them', async () => {
    for (let i = 0; i < rounds; i++) {
      await change('POST', '/services', { name: 's', url: `${group.upstream.url}/1` })
      await change('POST', '/services/s/routes', { name: 'r', paths: ['/a'] })
      expect(await seen('/a/x', forwarded)).to.deep.equal(['/1/x'])
      await change('PATCH', '/services/s', { path: '/2' })
      expect(await seen('/a/x', forwarded)).to.deep.equal(['/2/x'])
      await change('PATCH', '/routes/r', { strip_path: false })
      expect(await seen('/a/x', forwarded)).to.deep.equal(['/2/a/x'])
      await change('PATCH', '/routes/r', { paths: ['/b'] })
      expect([await seen('/a/x'), await seen('/b/x', forwarded)]).to.deep.equal([[404], ['/2/b/x']])
      await change('DELETE', '/routes/r')
      expect(await seen('/b/x')).to.deep.equal([404])
      await change('DELETE', '/services/s')
    }
  })

  it('enforces keys and groups as the last completed write left them', async () => {
    await change('POST', '/services', { name: 's', url: group.upstream.url })
    await change('POST', '/services/s/routes', { name: 'r', paths: ['/a'] })
    for (let i = 0; i < rounds; i++) {
      const { id: keyAuth } = await change('POST', '/services/s/plugins', { name: 'key-auth' })
      expect([await seen('/a'), await seen('/a?apikey=one')]).to.deep.equal([[401], [401]])
      await change('POST', '/consumers', { username: 'bob' })
      const { id: key } = await change('POST', '/consumers/bob/key-auth', { key: 'one' })
      expect(await seen('/a?apikey=one')).to.deep.equal([200])
      await change('PATCH', `/consumers/bob/key-auth/${key}`, { key: 'two' })
      expect([await seen('/a?apikey=one'), await seen('/a?apikey=two')]).to.deep.equal([[401], [200]])
      const { id: acl } = await change('POST', '/routes/r/plugins', {
        name: 'acl',
        config: { allow: ['gold'] },
      })
      expect(await seen('/a?apikey=two')).to.deep.equal([403])
      const { id: membership } = await change('POST', '/consumers/bob/acls', { group: 'gold' })
      expect(await seen('/a?apikey=two')).to.deep.equal([200])
      await change('PATCH', `/consumers/bob/acls/${membership}`, { group: 'silver' })
      expect(await seen('/a?apikey=two')).to.deep.equal([403])
      await change('PATCH', `/plugins/${acl}`, { config: { allow: ['silver'] } })
      expect(await seen('/a?apikey=two')).to.deep.equal([200])
      await change('DELETE', `/consumers/bob/acls/${membership}`)
      expect(await seen('/a?apikey=two')).to.deep.equal([403])
      await change('DELETE', `/plugins/${acl}`)
      expect(await seen('/a?apikey=two')).to.deep.equal([200])
      await change('PATCH', '/consumers/bob', { username: 'rob' })
      expect(await seen('/a?apikey=two', ({ body }) => body.headers['x-consumer-username'])).to.deep.equal([
        'rob',
      ])
      await change('DELETE', '/consumers/rob')
      expect(await seen('/a?apikey=two')).to.deep.equal([401])
      await change('DELETE', `/plugins/${keyAuth}`)
      expect(await seen('/a')).to.deep.equal([200])
    }
  })

  it('runs the plugin of the most specific scope as the last completed write left them', async () => {
    await change('POST', '/services/s/plugins', { name: 'key-auth' })
    await change('POST', '/consumers', { username: 'bob' })
    await change('POST', '/consumers/bob/key-auth', { key: 'one' })
    const scopes = ['', '/services/s', '/routes/r', '/consumers/bob']
    for (let i = 0; i < rounds; i++) {
      const ids: unknown[] = []
      for (const [place, scope] of scopes.entries()) {
        const plugin = { name: 'request-termination', config: { status_code: 410 + place } }
        const { id } = await change('POST', `${scope}/plugins`, plugin)
        ids.push(id)
        expect(await seen('/a?apikey=one')).to.deep.equal([410 + place])
        await change('PATCH', `/plugins/${id}`, { config: { status_code: 420 + place } })
        expect(await seen('/a?apikey=one')).to.deep.equal([420 + place])
      }
      for (const [place, id] of [...ids.entries()].reverse()) {
        await change('DELETE', `/plugins/${id}`)
        expect(await seen('/a?apikey=one')).to.deep.equal([place === 0 ? 200 : 419 + place])
      }
    }
  })

  it('presents certificates as the last completed write left them', async () => {
    const presented = async () => {
      const sockets = await Promise.all(
        nodes.flatMap(({ tlsPort }) =>
          [1, 2, 3, 4].map(() => connectTls(tlsPort, { servername: 'a.test', rejectUnauthorized: false })),
        ),
      )
      const names = sockets.map((socket) => {
        const { fingerprint256 } = socket.getPeerCertificate()
        socket.destroy()
        return fingerprint256
      })
      return [...new Set(names)]
    }
    const [own, first, second] = [
      await presented(),
      ...[certificate, sitesCertificate].map((pem) => [new X509Certificate(pem).fingerprint256]),
    ]
    expect(own).to.have.length(3)
    for (let i = 0; i < rounds; i++) {
      const { id } = await change('POST', '/certificates', { cert: certificate, key: certificateKey })
      await change('POST', '/snis', { name: 'a.test', certificate: { id } as Row })
      expect(await presented()).to.deep.equal(first)
      await change('PATCH', `/certificates/${id}`, { cert: sitesCertificate, key: sitesCertificateKey })
      expect(await presented()).to.deep.equal(second)
      await change('PATCH', '/snis/a.test', { name: 'b.test' })
      expect(await presented()).to.deep.equal(own)
      await change('PATCH', '/snis/b.test', { name: 'a.test' })
      expect(await presented()).to.deep.equal(second)
      await change('DELETE', `/certificates/${id}`)
      expect(await presented()).to.deep.equal(own)
    }
  })

  it('returns no server error during these changes', async () => {
    const counts = await Promise.all(traffic.map((one) => one.stop()))
    const statuses = counts.flatMap((paths) => [...paths.values()].flatMap(Object.keys))
    expect(statuses.filter((status) => !/^(200|4..)$/.test(status))).to.deep.equal([])
  })

  for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
    it(`serves nothing stale during or after a node outage caused by ${signal}`, async () => {
      const [one, , away] = nodes as [NodeProcess, NodeProcess, NodeProcess]
      const { id } = await change('POST', '/consumers/bob/key-auth', { key: signal })
      expect(await seen(`/a/x?apikey=${signal}`)).to.deep.equal([200])
      away.signal(signal)
      const changes = [
        await one.askGateway('PATCH', '/services/s', { path: `/${signal}` }),
        await one.askGateway('DELETE', `/consumers/bob/key-auth/${id}`),
      ]
      for (const { headers } of changes) expect(headers.get('x-troop-applied')).to.equal('2/3')
      const outcome = () => Promise.all([seen(`/a?apikey=${signal}`), seen('/a/x?apikey=one', forwarded)])
      const latest = [[401], [`/${signal}/x`]]
      nodes = group.nodes.slice(0, 2)
      expect(await outcome()).to.deep.equal(latest)
      nodes = group.nodes
      await away.revive()
      // A node that was paused is up to date as soon as a write is complete again.
      if (signal === 'SIGSTOP') {
        const complete = () => one.askGateway('PATCH', '/routes/r', { tags: [signal] })
        await eventually(async () =>
          expect((await complete()).headers.get('x-troop-applied')).to.equal('3/3'),
        )
      }
      expect(await outcome()).to.deep.equal(latest)
    })
  }
})
