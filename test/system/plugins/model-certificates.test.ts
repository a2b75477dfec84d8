// The two remedies that the import's warning gives for a model's server with a self-signed certificate.
import { once } from 'node:events'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { OpensslIssuer } from '../../support/network/issuing.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'

describe("an AI model server's self-signed certificate behind a placeholder service @slow", () => {
  it("is trusted through the node's CA certificates, or through those of the service", async () => {
    await using resources = new AsyncDisposableStack()
    const issuing = resources.adopt(new OpensslIssuer(), (made) => made.stop())
    const extensions = ['basicConstraints=critical,CA:TRUE', 'subjectAltName=IP:127.0.0.1']
    const { cert, key } = issuing.issue('/CN=model', { extensions })
    const server = createServer({ cert, key }, (_request, response) => response.end('{}'))
    resources.defer(() => void server.close().closeAllConnections())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const file = join(resources.use(await mkdtempDisposable(join(tmpdir(), 'troop-'))).path, 'model.pem')
    await writeFile(file, cert)
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    const plain = await group.start()
    const trusting = await group.start({ proxy: { upstream_certificate_authority: file } })

    const upstream_url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/v1/chat/completions`
    const model = { provider: 'openai', name: 'small', options: { upstream_url } }
    await plain.askGateway('POST', '/services', { name: 'models', url: 'http://localhost:32000' })
    await plain.askGateway('POST', '/services/models/routes', { paths: ['/'] })
    await plain.askGateway('POST', '/plugins', {
      name: 'ai-proxy',
      config: { route_type: 'llm/v1/chat', model },
    })
    const body = JSON.stringify({ messages: [{ role: 'user', content: 'Hello' }] })
    const statusAt = async (node: NodeProcess) => (await node.call('/', { method: 'POST', body })).status
    expect([await statusAt(plain), await statusAt(trusting)]).deep.equal([502, 200])

    const { id } = (await plain.askGateway('POST', '/ca_certificates', { cert })).body
    await plain.askGateway('PATCH', '/services/models', { protocol: 'https', ca_certificates: [id] })
    expect(await statusAt(plain)).equal(200)
  })
})
