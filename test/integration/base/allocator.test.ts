import { expect } from 'chai'
import { skipWithout } from '../../support/programs/program.ts'
import { runModule } from '../../support/programs/run-module.ts'

describe('the allocator', () => {
  it('returns the free blocks between used blocks to the OS @slow', async function () {
    if (!('glibcVersionRuntime' in (process.report.getReport() as { header: object }).header))
      skipWithout(this, 'glibc')
    const { stdout } = await runModule(
      `import { loadTrim } from 'src/base/os/allocator.ts'
       import { anonymousBytes } from 'src/base/os/process.ts'
       const allocate = () => Array.from({ length: 2000 }, () => Buffer.alloc(50_000, 1))
       globalThis.kept = (() => allocate().filter((_, i) => i % 20 === 19))()
       await new Promise(setImmediate)
       gc()
       const before = anonymousBytes()
       loadTrim()()
       console.log((before - anonymousBytes()) / 1e6)`,
      ['--expose-gc', '--no-concurrent-array-buffer-sweeping'],
    )
    expect(Number(stdout)).to.be.above(70)
  })
})
