// `troop status` on nodes whose access settings differ.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { CommandLine } from '../../support/cli/command-line.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { retryUntil } from '../../support/wait.ts'

const [anna, ben] = ['anna:the-token-of-anna', 'ben:the-token-of-ben'] as const

describe('the access settings in troop status', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let line: CommandLine
  let one: NodeProcess
  let two: NodeProcess
  let file: string

  before(async () => {
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    file = join(line.dir, 'tokens')
    await writeFile(file, `# Administrators\r\n${ben}\r\n${anna}\r\n`)
    one = await group.start({ admin_api_tokens: [anna, ben] })
    two = await group.start({ admin_api_tokens_file: file })
    await group.start({ admin_listen: 'off', admin_api_listen: 'off' })
  })
  after(() => resources.disposeAsync())

  const status = (node: NodeProcess, ...flags: string[]) =>
    line.run(['status', '-c', node.configPath, ...flags])

  it('gives no warning for a node without an Admin API', async () => {
    const { code, stdout } = await status(one, '--json')
    expect([code, JSON.parse(stdout).status.accessDifferences]).to.deep.equal([0, []])
  })

  it('lists the nodes whose tokens differ after a token was removed on one, without changing the exit code', async () => {
    await writeFile(file, anna)
    await two.logged(/secrets read again/)
    // A node that a busy machine holds up for a second is left out.
    const { code, stdout } = await retryUntil(
      () => status(one),
      ({ stdout }) => stdout.includes('differs'),
    )
    expect(code).to.equal(0)
    const [warning = '', ...others] = stdout.match(/^\[WARN\] .* differs .*/gm) ?? []
    expect(others).to.deep.equal([])
    expect(warning).to.match(/admin_api_tokens differs between the nodes: one value on \S+; another on \S+$/)
    expect(warning).to.include(one.clusterAddress).and.include(two.clusterAddress)
    const printed = [stdout, (await status(one, '--json')).stdout, ...group.nodes.map(({ output }) => output)]
    expect(printed.join()).to.not.match(/the-token-of|[0-9a-f]{64}/)
  })

  it('leaves out a node that hangs', async () => {
    two.signal('SIGSTOP')
    const { code, stdout } = await status(one)
    expect(code, stdout).to.equal(0)
    expect(stdout).to.include('Troop is running').and.not.include('differs')
  })
})
