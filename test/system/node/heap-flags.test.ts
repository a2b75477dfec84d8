import { readFile } from 'node:fs/promises'
import { expect } from 'chai'
import { memoryLimit } from '../../../src/base/os/container-memory.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { kongProgram, troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'

const flag = '--max-semi-space-size=8'

const flagsOf = async (pid: number) =>
  (await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0').filter((word) => word.includes('semi-space'))

describe('the main thread of a node', () => {
  let group: NodeGroup

  before(async function () {
    if (process.platform !== 'linux' || memoryLimit() <= 512 * 2 ** 20) return this.skip()
    group = await NodeGroup.make()
  })
  after(() => group?.remove())

  it('gets small V8 semi-spaces in the foreground, under the same process id and with the same exit code', async () => {
    const node = await NodeProcess.prepare(group.database)
    group.nodes.push(node)
    const asKong = {
      program: kongProgram,
      through: ['sh', '-c', 'exec "$0" "$1" docker-start'],
      env: { TROOP_CONFIG: node.configPath },
    }
    // A launch without options would pass the flag itself.
    for (const how of [{ program: troopProgram }, asKong]) {
      node.how = how
      await node.launch()
      expect(await flagsOf(node.pid)).to.deep.equal([flag])
      node.signal('SIGTERM')
      expect(await node.ended()).to.equal(0)
    }
  })

  it('gets small V8 semi-spaces in the background, also after a restart', async () => {
    await using releases = new AsyncDisposableStack()
    const line = releases.adopt(await CommandLine.on(group.database), (made) => made.remove())
    for (const command of ['start', 'restart']) {
      expect((await line.troop(command)).code).to.equal(0)
      expect(await flagsOf(await line.pid())).to.deep.equal([flag])
    }
  })

  it('keeps a semi-space size that the user has set', async () => {
    const node = await group.start({}, { env: { NODE_OPTIONS: '--max-semi-space-size=32' } })
    expect(await flagsOf(node.pid)).to.deep.equal([])
  })

  it('keeps an inherited file descriptor when it re-executes itself', async () => {
    const node = await group.start(
      {},
      { through: ['bash', '-c', 'exec "$0" "$1" start --foreground -c /dev/fd/3 3< <(cat "$5")'] },
    )
    expect(node.output).to.include('Using configuration: /dev/fd/')
  })
})
