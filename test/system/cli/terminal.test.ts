// Commands as people see them: on a terminal.
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect } from 'chai'
import { CommandLine } from '../../support/cli/command-line.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'

describe('commands on a terminal', () => {
  let database: TestDatabase
  let line: CommandLine

  before(async function () {
    // `script` has other options elsewhere.
    if (process.platform !== 'linux') this.skip()
    database = await testDatabase()
    line = await CommandLine.on(database)
  })
  after(async () => {
    await line?.remove()
    await database?.drop()
  })

  it('suggest the next step if no node runs', async () => {
    expect(await line.onTerminal()).to.deep.equal({
      code: 0,
      stdout: `No node is running on this machine.

  troop dev    run a local three-node cluster
  troop start  start a node with the settings in ${line.configPath}
  troop help   list all commands
`,
    })
    const status = { code: 1, stdout: '× No node is running on this machine.\n  troop start\n' }
    expect(await line.onTerminal('status')).to.deep.equal(status)
  })

  it('are listed in groups', async () => {
    const { code, stdout } = await line.onTerminal('help')
    expect(code).to.equal(0)
    expect(stdout).to.match(
      /\nGATEWAY\n {2}explain .*\n {2}failures .*\n {2}tail .*\n {2}config apply .*\n[\s\S]*\n\nCLUSTER\n {2}cluster members .*\n[\s\S]*\nNODE\n[\s\S]*\nTOOLS\n/,
    )
    expect(stdout.split('\n').filter((text) => text.length > 80)).to.deep.equal([])
  })

  it('describe the node that they start', async () => {
    const started = await line.onTerminal('start')
    expect(started.code).to.equal(0)
    expect(started.stdout).to.match(
      /^\S+ is serving\. 1 of 1 nodes agree\.\n\n {2}proxy {5}http:\S+ {2}https:\S+\n {2}admin {5}http:\S+\n {2}settings {2}\S+troop\.yml\n\n.*Admin UI.*\n$/,
    )
    expect((await line.onTerminal('status')).stdout).to.match(
      /^\S+ is serving and is up to date\.\n\n {2}up /,
    )
    expect((await line.onTerminal('cluster', 'members')).stdout).to.match(
      /^ {2}name .* up .*\n {2}\S+ .* alive .*\n\n1 of 1 nodes agree\.\n$/,
    )
    expect((await line.onTerminal()).stdout).to.match(/^1 of 1 nodes agree\.\n\n {2}troop explain /)
    expect(await line.onTerminal('quit')).to.deep.equal({ code: 0, stdout: 'Stopped\n' })
  })

  it('report the program that occupies the port of a node', async () => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
    await line.configure({ proxy_listen: address })
    const { code, stdout } = await line.onTerminal('start')
    server.close()
    expect(code).to.equal(1)
    expect(stdout.split('\n').slice(0, 2)).to.deep.equal(['× Not started: 1 address is in use.', ''])
    expect(stdout).to.match(
      new RegExp(
        `\n {2}proxy_listen {2}${address} {2}.+, process ${process.pid}\n {2}Stop .+, or set different addresses in `,
      ),
    )
  })
})
