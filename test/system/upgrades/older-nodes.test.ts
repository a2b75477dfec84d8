// Nodes and commands on a database in which a node of 0.9.0 is still registered.
import { expect } from 'chai'
import { requireRestartable } from '../../../src/node/host/restart-check.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { dumpKey, restoreDump } from '../../support/compatibility/released-dump.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'

describe('a registered node that is too old', () => {
  const resources = new AsyncDisposableStack()
  let group: NodeGroup
  let line: CommandLine
  let node: NodeProcess

  before(async () => {
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    await restoreDump('0.9.0', group.database)
    // A time in the future stands for the heartbeats of a running node.
    await group.database.query(`update nodes set status = 'alive', last_seen = now() + interval '1 hour'`)
    node = await NodeProcess.prepare(group.database, { keyring_keys: [dumpKey.text] })
    group.nodes.push(node)
  })
  after(() => resources.disposeAsync())

  async function migrate(...flags: string[]): Promise<string> {
    const { code, stdout, stderr } = await line.run(['migrations', 'up', '-c', node.configPath, ...flags])
    return `${code} ${stdout}${stderr}`
  }

  it('prevents a start and a migration while it runs', async () => {
    const reason = /nodes older than 0.10.0 are registered: \S+ \(0.9.0\).*upgrade them to 0.10.0 first/s
    expect(await node.launch().catch(String)).to.match(reason)
    expect(await migrate('--yes'))
      .to.match(/^1 /)
      .and.match(reason)
  })

  it('prevents the restart of another node, which could not start again', async () => {
    const loaded = await loadConfig({ path: node.configPath })
    const restarting = requireRestartable(loaded, undefined, async () => false)
    expect(await restarting.catch(String)).to.include('nodes older than 0.10.0 are registered')
  })

  it('is removed by troop migrations up once it is silent, but only after a confirmation', async () => {
    await group.database.query(`update nodes set last_seen = now() - interval '31 s'`)
    expect(await migrate()).to.match(/^1 .*too old for this version, and silent.*add --yes/s)
    expect(await group.database.query('select status from nodes')).to.deep.equal([{ status: 'alive' }])
    expect(await migrate('--yes')).to.match(/^0 .*Schema up to date/s)
    await node.launch()
  })
})
