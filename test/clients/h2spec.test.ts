// h2spec, the conformance test of HTTP/2 servers, against both ports. It follows RFC 7540, which RFC 9113 has
// replaced.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { route } from '../support/proxy/models.ts'

type Result = readonly [id: string, description: string, fault: string]

/**
 * The plain port also serves HTTP/1.1, so it answers an invalid preface with 400, which h2spec reads as a
 * frame.
 */
const invalidPreface = 'http2/3.5/2'

/** These cases send a frame to a stream that must still be open, so their upstream never responds. */
const needOpenStream = ['http2/5.1/5', 'http2/5.1/6', 'http2/6.1/2']

describe('h2spec', () => {
  let dir: string
  let h2spec: string
  let upstream: Upstream
  let gateway: TestGateway

  before(async function () {
    const go = requireProgram(this, 'go')
    dir = await mkdtemp(join(tmpdir(), 'troop-h2spec-'))
    h2spec = await buildGoProgram(go, 'h2spec', dir)
    upstream = await new Upstream().start()
    upstream.answer = (request, response) => {
      if (request.url === '/silent') return
      request.resume().on('end', () => response.end('long enough for the cases about windows'))
    }
    gateway = await new TestGateway().start()
    route.forward(gateway, { path: '/', url: upstream.url, streamsBodies: true })
  })
  after(async () => {
    await gateway?.stop()
    await upstream?.stop()
    if (dir) await rm(dir, { recursive: true })
  })

  async function run(...words: readonly string[]): Promise<readonly Result[]> {
    const lines = (await runProgram(h2spec, ...words)).trim().split('\n')
    return lines.map((line) => JSON.parse(line))
  }

  async function failuresOf(url: string, ids: readonly string[]): Promise<readonly Result[]> {
    const results = await run(url, ...ids)
    expect(results.map(idOf)).members([...ids])
    return results.filter(([, , fault]) => fault !== '')
  }

  async function expectConformance(origin: string, leftOut: readonly string[]): Promise<void> {
    const special = [...leftOut, ...needOpenStream]
    const usual = (await run('list')).map(idOf).filter((id) => !special.includes(id))
    expect(await failuresOf(`${origin}/`, usual)).deep.equal([])
    expect(await failuresOf(`${origin}/silent`, needOpenStream)).deep.equal([])
  }

  it('has 146 cases, the strict one included', async () => {
    expect(await run('list')).length(146)
  })

  it('passes all cases over TLS', () => expectConformance(`https://127.0.0.1:${gateway.tlsPort}`, []))

  it('passes all cases without TLS, except for the invalid preface', () =>
    expectConformance(`http://127.0.0.1:${gateway.port}`, [invalidPreface]))
})

function idOf([id]: Result): string {
  return id
}
