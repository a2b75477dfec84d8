// Beginners' mistakes, and the remedies that commands and responses suggest.
import { execFile } from 'node:child_process'
import { symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { loadConfig } from '../../../src/settings/config.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { eventually } from '../../support/wait.ts'

describe('common mistakes @slow', () => {
  let group: NodeGroup
  let node: NodeProcess
  before(async () => {
    group = await NodeGroup.make()
    node = await group.start()
    await node.askGateway('POST', '/routes', { paths: ['/shop'] })
    await node.askGateway('POST', '/consumers', { username: 'eve' })
    await writeFile(join(node.dir, 'kong.yml'), '_format_version: "3.0"\n')
  })
  after(() => group?.remove())

  function troop(line: string): Promise<string> {
    const options = { cwd: node.dir, env: { ...process.env, INIT_CWD: node.dir, HOME: node.dir } }
    return new Promise((resolve) =>
      execFile(process.execPath, [troopProgram, ...line.split(' ')], options, (error, stdout, stderr) =>
        resolve(`${stdout}${stderr}exit ${error?.code ?? 0}`),
      ),
    )
  }

  const remedies = {
    check: 'troop.yml in the current directory is not loaded',
    'plugin check --server door': 'troop.yml in the current directory is not loaded',
    'config validate kong.yml': 'troop.yml in the current directory is not loaded',
    'check troop.yml': '--config troop.yml',
    'start kong.yml': '--apply kong.yml',
    'config apply -f kong.yml': 'without a flag',
    'config export --help': '--copy | --copy-dir <directory> [-o',
  }
  for (const [line, remedy] of Object.entries(remedies))
    it(`suggests the correct command for "troop ${line}"`, async () =>
      expect(await troop(line)).to.include(remedy))

  it('warns in the response body and in the status that a plugin added on the Kong 0.8 port protects no route', async () => {
    const { status, body } = await node.ask('POST', '/plugins', { name: 'key-auth' })
    expect(status).to.equal(201)
    expect(body.troop_warning).to.include('admin_listen')
    expect((await node.ask('PUT', '/plugins', body)).status).to.equal(200)
    const problems = async () => (await node.askGateway('GET', '/cluster/problems')).body.data
    await eventually(async () => expect(await problems()).to.have.length(1))
    expect(await troop('status -c troop.yml')).to.match(
      /key-auth: .* has no effect, because there are no APIs/,
    )
    await node.ask('DELETE', `/plugins/${body.id}`)
    await eventually(async () => expect(await problems()).to.be.empty)
  })

  it('points to the other Admin port in a 404 only if the consumer exists there', async () => {
    const { status, body } = await node.ask('DELETE', '/consumers/eve')
    expect(status).to.equal(404)
    expect(body.message).to.include('admin_listen')
    expect((await node.ask('DELETE', '/consumers/bob')).body).to.deep.equal({ message: 'Not found' })
  })

  it('does not fall back to the node in the default folder if the setting for the folder is misspelt', async () => {
    const { config } = await loadConfig({ path: 'troop.yml', cwd: node.dir, env: {} })
    await symlink(config.working_dir, join(node.dir, '.troop'))
    await writeFile(join(node.dir, 'other.yml'), 'data_dir: elsewhere')
    expect(await troop('status -c other.yml')).to.match(/data_dir: unknown setting.*exit 1$/s)
  })

  it('stops a node whose settings file has become invalid, unless the error could point to another node', async () => {
    await node.configure({ working_dri: 'elsewhere' })
    expect(await troop('quit -c troop.yml')).to.match(/exit 1$/)
    await node.configure({ wokers: 2 })
    expect(await troop('quit -c troop.yml')).to.match(/wokers: unknown setting.*exit 0$/s)
    expect(await node.ended()).to.equal(0)
  })
})
