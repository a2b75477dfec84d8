// A node in the background, from an empty database to its stop. The tests build on each other.
import { writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../../src/testing/upstream.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { until } from '../../support/wait.ts'

describe('commands for one node', () => {
  let database: TestDatabase
  let line: CommandLine
  let upstream: Upstream
  /** The addresses of the node's first run. */
  let listeners: Record<string, string>

  before(async () => {
    database = await testDatabase()
    line = await CommandLine.on(database)
    upstream = await new Upstream().start()
  })
  after(async () => {
    await line?.remove()
    await upstream?.stop()
    await database?.drop()
  })

  /** Expects exit code 0, and resolves with the standard output. */
  async function troop(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await line.run(words)
    expect(code, stdout + stderr).to.equal(0)
    return stdout
  }

  it('prints the version', async () => {
    expect(await troop('version')).to.match(/^troop version: \d+\.\d+\.\d+\n$/)
  })

  it('generates a key that the settings check accepts, while an invalid setting fails the check', async () => {
    const encrypt = (await troop('cluster', 'keygen')).trim()
    expect(Buffer.from(encrypt, 'base64')).to.have.length(32)
    await line.configure({ cluster: { encrypt }, workers: 'two' })
    const { code, stdout } = await line.troop('check', '--json')
    await line.configure({})
    expect(code).to.equal(1)
    expect(JSON.parse(stdout).faults.map(({ property }: { property: string }) => property)).to.deep.equal([
      'workers',
    ])
  })

  it('drops the tables, and creates them again', async () => {
    expect(await troop('migrations', 'reset', '--yes')).to.include('Schema successfully reset')
    expect(await troop('migrations', 'list')).to.include('No migrations have been run yet')
    expect(await troop('migrations', 'up')).to.match(/Migrating core .*Schema up to date/s)
  })

  it('starts a node that serves an imported file', async () => {
    const file = join(line.dir, 'kong.json')
    const services = [{ name: 'shop', url: upstream.url, routes: [{ name: 'shop', paths: ['/shop'] }] }]
    await writeFile(file, JSON.stringify({ _format_version: '3.0', services }))
    await troop('config', 'import', file)
    expect(await troop('start')).to.match(/The Admin UI is at http:\/\/127.0.0.1:\d+.*\n\[OK\] Started\n$/)
    listeners = JSON.parse(await troop('status', '--json')).status.listeners
    expect((await fetch(`http://${listeners.proxy_listen}/shop`)).status).to.equal(200)
    expect(await troop('overview')).to.match(/^\[OK\] .*troop explain <url>/s)
  })

  it('reloads a setting within the same process', async () => {
    const pid = await line.pid()
    await line.configure({ trusted_ips: ['127.0.0.1'] })
    expect(await troop('reload')).to.match(/trusted_ips changed\n\[OK\] Reloaded\n$/)
    await fetch(`http://${listeners.proxy_listen}/shop`, {
      headers: { 'x-forwarded-proto': 'https' },
    })
    expect(upstream.seen.at(-1)?.headers).to.include({ 'x-forwarded-proto': 'https' })
    expect(await line.pid()).to.equal(pid)
  })

  it('completes an open request at quit', async () => {
    const asked = Promise.withResolvers<ServerResponse>()
    upstream.answer = (_, response) => asked.resolve(response)
    const { proxy_listen, admin_listen } = listeners
    const response = fetch(`http://${proxy_listen}/shop`)
    const held = await asked.promise
    const quitting = troop('quit')
    const isReady = () =>
      fetch(`http://${admin_listen}/status/ready`).then(
        ({ ok }) => ok,
        () => false,
      )
    await until(async () => !(await isReady()))
    held.end('after all')
    expect(await (await response).text()).to.equal('after all')
    expect(await quitting).to.match(/\[OK\] Stopped\n$/)
  })

  it('starts a stopped node with `troop restart`, and stops it', async () => {
    expect(await troop('restart')).to.match(/\[OK\] Started\n$/)
    expect(await troop('stop')).to.match(/\[OK\] Stopped\n$/)
    expect(await line.status()).to.deep.equal({ state: 'stopped' })
  })

  it('creates a plugin that passes its tests', async () => {
    await troop('plugin', 'create', 'greeting', '--language', 'js', '--directory', line.dir)
    expect(await troop('plugin', 'test', join(line.dir, 'greeting'))).to.match(/pass 3\n/)
  })

  it('finds no problem in a valid Lua plugin', async () => {
    expect(await troop('plugin', 'check', join(import.meta.dirname, 'plugins', 'lua-stamp'))).to.match(
      /lua-stamp/,
    )
  })
})
