import { expect } from 'chai'
import { runProgram } from '../programs/run-program.ts'
import { freePort } from './free-port.ts'

describe('port allocation for tests', () => {
  const take = (count: number) => Promise.all(Array.from({ length: count }, freePort))

  it('returns ports that differ from each other and from those of another process, even if nothing listens on them', async () => {
    const own = await take(150)
    const program = `
      Object.defineProperty(process, 'pid', { value: ${process.pid} })
      const { freePort } = await import('${import.meta.resolve('./free-port.ts')}')
      console.log(await freePort())`
    const other = Number(await runProgram(process.execPath, '--input-type=module', '--eval', program))
    expect(new Set([...own, other]).size).to.equal(151)
    expect([...own, other].filter((port) => !(port >= 10_000 && port < 20_000))).to.deep.equal([])
  })
})
