// This test is incomplete on purpose, so that mutation.test.ts finds survivors. It starts a process, as the
// tests of nodes do.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect } from 'chai'

describe('the example of a role check', () => {
  it('lets an administrator write', () => {
    const program = join(import.meta.dirname, 'role-check.ts')
    const role = process.env.EXAMPLE_ROLE ?? 'admin'
    expect(execFileSync(process.execPath, [program, role], { encoding: 'utf8' })).to.equal('allowed\n')
  })
})
