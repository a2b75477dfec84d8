// A program in Go signs for hmac-auth, with the dates that its library writes.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { type Bench, startBench } from '../../src/testing/testing.ts'
import { buildGoProgram } from '../support/programs/go-program.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'

describe('hmac-auth with a client in Go', () => {
  let dir: string
  let program: string
  let bench: Bench

  before(async function () {
    const go = requireProgram(this, 'go')
    dir = await mkdtemp(join(tmpdir(), 'troop-hmac-'))
    program = await buildGoProgram(go, 'hmac-client', dir)
    bench = await startBench({ routes: true })
    await bench.configure('hmac-auth', {})
    await bench.admin('PUT', '/consumers/bob', {})
    await bench.admin('POST', '/consumers/bob/hmac-auth', { username: 'bob', secret: 'sesame' })
  })
  after(async () => {
    await bench?.stop()
    if (dir) await rm(dir, { recursive: true })
  })

  for (const [what, secret, age, status] of [
    ['a recent date', 'sesame', '0s', '200'],
    ['an old date', 'sesame', '5h30m', '401'],
    ['another secret', 'other', '0s', '401'],
  ] as const)
    it(`responds with ${status} to ${what} in each date format`, async () => {
      const printed = await runProgram(program, `${bench.proxyUrl}/orders?a=1`, 'bob', secret, age)
      expect(printed.trim().split('\n')).deep.equal(Array(6).fill(status))
    })
})
