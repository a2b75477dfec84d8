// Tests the command line. Each command is a real process, and each node runs in the background.
import { access, readFile, readlink, rename, rm, writeFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { lockHolderPid } from '../../../src/base/os/pid-lock-file.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { certificate } from '../../support/network/certificate.ts'
import { freePort } from '../../support/network/free-port.ts'
import { version } from '../../support/sources.ts'
import { nextEvent, until } from '../../support/wait.ts'

describe('command line', () => {
  let database: TestDatabase
  let line: CommandLine

  before(async () => {
    database = await testDatabase()
    line = await CommandLine.on(database)
  })
  after(async () => {
    await line?.remove()
    await database?.drop()
  })

  const pidFile = () => join(line.workingDir, 'troop.pid')
  const runs = async () => (await lockHolderPid(pidFile())) !== undefined

  describe('wrong arguments', () => {
    it('reports missing and unknown arguments with the usage on standard output', async () => {
      const missing = await line.run([])
      expect(missing.code).to.equal(1)
      expect(missing.stdout).to.match(/^Missing <command>\n\n[\s\S]*USAGE/)
      const invalid = await line.run(['foo'])
      expect(invalid.code).to.equal(1)
      expect(await line.run(['stauts'])).to.include({
        code: 1,
        stdout: 'Invalid <command>: stauts. Did you mean "status"?\n',
      })
      expect(invalid.stdout).to.match(/^Invalid <command>: foo\n\n[\s\S]*USAGE/)
    })

    it('reports wrong arguments of a command group on standard error', async () => {
      const missing = await line.run(['migrations'])
      expect(missing).to.deep.include({ code: 1, stdout: '' })
      expect(missing.stderr).to.match(/^Missing required <command>\.\n/)
      expect((await line.run(['migrations', 'foo'])).stderr).to.match(/^Invalid command: foo\n/)
    })

    it('rejects unknown options and options without a value', async () => {
      for (const words of [
        ['status', '--bogus'],
        ['status', '-c'],
        ['status', 'extra'],
        ['quit', '--timeout=5x'],
      ]) {
        const { code, stdout, stderr } = await line.run(words)
        expect({ words, code, stdout }).to.deep.equal({ words, code: 1, stdout: '' })
        expect(stderr).to.match(new RegExp(`See "troop ${words[0]} --help"`))
      }
    })
  })

  it('prints help to standard output, with exit code 0', async () => {
    for (const words of [
      ['--help'],
      ['help'],
      ['help', 'start'],
      ['-h'],
      ['start', '--help'],
      ['migrations', '-h'],
      ['migrations', 'up', '-h'],
    ]) {
      const { code, stdout, stderr } = await line.run(words)
      expect({ words, code, stderr }).to.deep.equal({ words, code: 0, stderr: '' })
      expect(stdout).to.contain('USAGE')
    }
  })

  it('prints its version', async () => {
    const expected = { code: 0, stdout: `troop version: ${version}\n`, stderr: '' }
    expect(await line.run(['version'])).to.deep.equal(expected)
    expect(await line.run(['--version'])).to.deep.equal(expected)
  })

  describe('invalid configuration', () => {
    afterEach(() => line.configure({}))

    it('reports all configuration errors before it does anything', async () => {
      await line.configure({ workers: 'two', proxy_lisen: 'x' })
      for (const command of ['check', 'start', 'status', 'reload']) {
        const { code, stdout } = await line.troop(command)
        expect({ command, code }).to.deep.equal({ command, code: 1 })
        expect(stdout).to.match(/\[WARN\] proxy_lisen: unknown setting .*\n {7}did you mean proxy_listen\?\n/)
        expect(stdout).to.match(/\[WARN\] workers: must be a number \(got "two", .*troop\.yml:\d+\)\n/)
        expect(stdout).to.match(/\[ERR\] Invalid properties in given configuration file\n/)
      }
    })

    it('reports configuration errors as JSON, too', async () => {
      await line.configure({ workers: 'two' })
      const wrong = await line.troop('check', '--json')
      expect(wrong.code).to.equal(1)
      expect(JSON.parse(wrong.stdout).faults[0]).to.include({
        property: 'workers',
        reason: 'must be a number',
      })
      await line.configure({ nginx: 'x' })
      const right = JSON.parse((await line.troop('check', '--json')).stdout)
      expect(right.notices[0].property).to.equal('nginx')
      expect(right.configuration.postgres.password).to.equal('******')
    })
  })

  it('validates the contents of files that settings refer to', async () => {
    const [cert, key] = [join(line.dir, 'c.pem'), join(line.dir, 'k.pem')]
    await writeFile(cert, certificate)
    await writeFile(key, makeSelfSigned({ validFrom: 0, validTo: 1, serial: '00' }).key)
    await line.configure({ admin_api_ssl_cert_path: cert, admin_api_ssl_key_path: key })
    const { code, stdout } = await line.troop('check')
    expect(code).to.equal(1)
    expect(stdout).to.match(/\[WARN\] admin_api_ssl_key_path: \S+k\.pem is not the key of the certificate in/)
    expect(stdout).to.include('/dist/manual/reference/configuration.html#admin_api_ssl_key_path\n')
    const told = JSON.parse((await line.troop('check', '--json')).stdout)
    expect(told.faults[0].property).to.equal('admin_api_ssl_key_path')
    await line.configure({})
  })

  describe('commands without a running node', () => {
    it('reports that no node runs, with exit code 1', async () => {
      for (const command of ['stop', 'quit', 'reload', 'status']) {
        const { code, stdout } = await line.troop(command)
        expect({ command, code }).to.deep.equal({ command, code: 1 })
        expect(stdout).to.match(/\[ERR\] Troop is not running\n/)
      }
      expect(await line.status()).to.deep.equal({ state: 'stopped' })
    })
  })

  describe('troop start', () => {
    afterEach(async () => {
      await line.configure({})
      if (await runs()) await line.troop('stop')
    })

    it('returns from start when the node serves, and refuses a second node', async () => {
      const started = await line.troop('start')
      expect(started, started.stdout).to.include({ code: 0 })
      const [first, second] = started.stdout.split('\n')
      expect(first).to.equal(`[INFO] troop ${version}`)
      expect(second).to.match(/^\[INFO\] Using configuration: .*troop\.yml$/)
      expect(started.stdout).to.match(/\[OK\] Started\n$/)
      const { status } = await line.status()
      expect((await fetch(`http://${status.listeners.admin_api_listen}/`)).status).to.equal(200)

      const again = await line.troop('start')
      expect(again.code).to.equal(1)
      expect(again.stdout).to.match(/\[ERR\] Troop is currently running\n/)
      expect((await fetch(`http://${status.listeners.admin_api_listen}/`)).status).to.equal(200)
      expect((await line.troop('status')).stdout).to.match(/\[INFO\] Troop is running\n/)
      expect((await line.status()).status.pid).to.equal(status.pid)
    })

    it('reports a plugin that is not installed, and leaves nothing behind', async () => {
      await line.configure({ custom_plugins: ['key-auth', 'no-such-plugin'] })
      const { code, stdout } = await line.troop('start')
      expect(code).to.equal(1)
      expect(stdout).to.match(/\[ERR\] .*not installed on the system: no-such-plugin/)
      expect(stdout).to.match(/\[ERR\] Could not start Troop\n$/)
      const checked = await line.troop('check')
      expect(checked.code).to.equal(1)
      expect(checked.stdout).to.match(
        /\[WARN\] custom_plugins: .*not installed on the system: no-such-plugin/,
      )
      expect(await exists(pidFile())).to.equal(false)
    })

    it('reports a broken plugin, with the cause', async () => {
      await writeFile(join(line.dir, 'broken.mjs'), 'throw new Error("no such luck")')
      await line.configure({ custom_plugins: ['./broken.mjs'] })
      const { code, stdout } = await line.troop('start')
      expect(code).to.equal(1)
      expect(stdout).to.match(
        /\[ERR\] .*the plugin \.\/broken\.mjs cannot be used: it failed to load.*no such luck/,
      )
    })

    it('ignores a shipped plugin in custom_plugins, and accepts one that the datastore uses', async () => {
      await line.configure({ custom_plugins: ['key-auth'] })
      expect((await line.troop('start')).code).to.equal(0)
      const admin = `http://${(await line.status()).status.listeners.admin_api_listen}`
      const answer = await fetch(`${admin}/plugins/enabled`)
      const { enabled_plugins: enabled } = (await answer.json()) as { enabled_plugins: string[] }
      expect(enabled.filter((name) => name === 'key-auth')).to.have.length(1)
    })

    const configured = {
      apis: `with api as (insert into apis (name, request_path, upstream_url) values ('x', '/x', 'http://a') returning id)
        insert into plugins (name, api_id, config) select 'gone', id, '{}' from api`,
      gateway_plugins: `insert into gateway_plugins (name, protocols) values ('gone', '["http"]')`,
    }
    for (const [table, insert] of Object.entries(configured)) {
      it(`reports a plugin that ${table} use and the node lacks`, async () => {
        await database.query(insert)
        try {
          await line.configure({ strict_start: true })
          const strict = await line.troop('start')
          expect(strict.code).to.equal(1)
          expect(strict.stdout).to.match(
            /\[ERR\] .*plugin that has not been enabled in the configuration: gone\n/,
          )
          await line.configure({})
          const { code, stdout } = await line.troop('start')
          expect(code).to.equal(0)
          expect(stdout).to.include('the plugin gone is configured but not loaded: its requests get 503')
        } finally {
          await database.query(`delete from ${table}`)
        }
      })
    }

    it('exits with 0 in the foreground when it is stopped', async () => {
      const running = line.troop('start', '--foreground')
      const early = running.then(({ stderr }) => expect.fail(`it ended:\n${stderr}`))
      // Each status check starts a process, so wait until there is a node to check.
      await Promise.race([early, until(runs)])
      await Promise.race([early, until(async () => (await line.status()).state === 'running')])
      early.catch(() => undefined)
      expect((await line.troop('stop')).stdout).to.match(/\[OK\] Stopped\n$/)
      const ended = await running
      expect(ended.code).to.equal(0)
      expect(ended.stderr).to.match(/\[OK\] Started\n/)
      for (const text of ended.stdout.trim().split('\n')) JSON.parse(text)
    })

    it('waits ten seconds for Postgres in the background, then reports why the local copy is unusable too', async () => {
      await line.configure({ postgres: { host: '127.0.0.1', port: await freePort() } })
      const startMs = systemClock.monotonic()
      const { code, stdout } = await line.troop('start')
      expect(systemClock.monotonic() - startMs).to.be.above(10_000)
      expect(stdout).to.match(/\[ERR\] the database cannot be reached.*cannot start from its local copy: /)
      expect([code, await runs()]).to.deep.equal([1, false])
    })

    it('does not wait in the foreground with strict_start', async () => {
      await line.configure({ strict_start: true, postgres: { host: '127.0.0.1', port: await freePort() } })
      const { code, stderr } = await line.troop('start', '--foreground')
      expect(stderr)
        .to.match(/\[ERR\] the database cannot be reached/)
        .and.not.include('Waiting for')
      expect(code).to.equal(1)
    })

    it('does not wait in the foreground if Postgres rejects the login', async () => {
      const { host, port, user } = database
      await line.configure({ postgres: { host, port, user, database: database.database, password: 'wrong' } })
      const { code, stderr } = await line.troop('start', '--foreground')
      expect(stderr).to.match(/\[ERR\] the database refused the login.*\n +check postgres.user/)
      expect(code).to.equal(1)
    })

    it('exits with 0 in the foreground when it is stopped before it serves', async () => {
      const silent = createServer().listen(0, '127.0.0.1')
      await nextEvent(silent, 'listening')
      const { port } = silent.address() as AddressInfo
      // The process ends with its attempt to connect.
      await line.configure({ postgres: { host: '127.0.0.1', port, connect_timeout: '15s' } })
      const running = line.troop('start', '--foreground')
      const [socket] = await nextEvent(silent, 'connection')
      process.kill(await line.pid(), 'SIGTERM')
      const { code, stderr } = await running
      socket.destroy()
      silent.close()
      expect(code, stderr).to.equal(0)
      expect(stderr).to.match(/stopped before it started serving\n$/)
    })
  })

  describe('commands for a running node', () => {
    /** Some tests stop this node. */
    beforeEach(async () => {
      await line.configure({})
      if (await runs()) return
      const { code, stdout } = await line.troop('start')
      expect(code, stdout).to.equal(0)
    })
    /** Cleans up, so that a failed test does not affect the next one. */
    afterEach(async function () {
      if (this.currentTest?.state === 'failed' && (await runs())) await line.troop('stop', '--timeout', '1s')
    })
    after(() => line.troop('stop'))

    it('reloads settings within the same process', async () => {
      const pid = await line.pid()
      await line.configure({ trusted_ips: ['10.0.0.1'], workers: 2 })
      const { code, stdout } = await line.troop('reload')
      await line.configure({})
      const { listeners } = (await line.status()).status
      const answer = await fetch(`http://${listeners.admin_api_listen}/`)
      const { configuration } = (await answer.json()) as { configuration: object }
      // The value that is in effect.
      expect(configuration).to.deep.include({ trusted_ips: ['10.0.0.1'], workers: 1 })
      expect({ code, pid: await line.pid() }).to.deep.equal({ code: 0, pid })
      expect(stdout).to.match(
        /\[INFO\] trusted_ips changed\n\[WARN\] workers changed: .*restart\n\[OK\] Reloaded\n$/,
      )
    })

    it('refuses to reload a plugin that is not installed, and the node continues', async () => {
      await line.configure({ custom_plugins: ['no-such-plugin'] })
      const { code, stdout } = await line.troop('reload')
      await line.configure({})
      expect(code).to.equal(1)
      expect(stdout).to.match(/no-such-plugin/)
      expect((await line.status()).state).to.equal('running')
    })

    it('reopens a log file that was moved away', async () => {
      const log = join(line.workingDir, 'logs', 'troop.log')
      await rename(log, `${log}.1`)
      process.kill(await line.pid(), 'SIGUSR1')
      await until(() => exists(log))
      await line.troop('reload')
      expect(await readFile(log, 'utf8')).to.match(/"reloaded"/)
      await rm(`${log}.1`)
    })

    it('keeps other output of the process out of the log', async function () {
      if (process.platform !== 'linux') this.skip()
      for (const descriptor of [1, 2]) {
        const path = await readlink(`/proc/${await line.pid()}/fd/${descriptor}`)
        expect(path).to.equal(join(line.workingDir, 'logs', 'output.log'))
      }
    })

    it('replaces the process on `troop restart`', async () => {
      const before = await line.pid()
      expect((await line.troop('restart')).code).to.equal(0)
      expect(await line.pid()).not.to.equal(before)
      expect((await line.status()).state).to.equal('running')
    })

    it('recognises a killed node, and restarts it', async () => {
      await kill('SIGKILL')
      for (const command of ['status', 'reload']) {
        const { code, stdout } = await line.troop(command)
        expect({ command, code }).to.deep.equal({ command, code: 1 })
        expect(stdout).to.match(/\[ERR\] Troop is not running\n/)
      }
      expect((await line.troop('restart')).code).to.equal(0)
      expect((await line.status()).state).to.equal('running')
    })

    it('recognises a node that does not respond, and stops it', async () => {
      process.kill(await line.pid(), 'SIGSTOP')
      const { code, stdout } = await line.troop('status')
      expect(code).to.equal(1)
      expect(stdout).to.match(
        /\[ERR\] Some services required by Troop are not running\. Please execute "troop restart"!\n/,
      )
      const stopped = await line.troop('stop', '--timeout', '300ms')
      expect(stopped.code).to.equal(0)
      expect(stopped.stdout).to.match(/\[WARN\] .*sending SIGINT\n\[WARN\] .*killing it\n\[OK\] Stopped\n$/)
      expect((await line.status()).state).to.equal('stopped')
    })

    it('completes open requests on `troop quit`', async () => {
      const { response, upstream, finish } = await openRequest()
      const quitting = line.troop('quit')
      await until(async () => (await line.status()).state === 'degraded')
      finish()
      expect((await response).status).to.equal(200)
      const { code, stdout } = await quitting
      expect(code).to.equal(0)
      expect(stdout).to.match(/\[OK\] Stopped\n$/)
      await upstream.stop()
    })

    it('aborts requests that exceed the time limit of quit', async () => {
      const { response, upstream } = await openRequest()
      response.catch(() => undefined)
      const { code, stdout } = await line.troop('quit', '--timeout', '300ms')
      expect(code).to.equal(0)
      expect(stdout).to.match(/\[WARN\] requests are still open after 0\.3 s: stopping\n/)
      await upstream.stop()
    })

    async function openRequest() {
      const upstream = await new Upstream().start()
      const asked = Promise.withResolvers<ServerResponse>()
      upstream.answer = (_, response) => asked.resolve(response)
      const { listeners } = (await line.status()).status
      const put = (path: string, fields: Record<string, string>) =>
        fetch(`http://${listeners.admin_listen}${path}`, { method: 'PUT', body: new URLSearchParams(fields) })
      await put('/services/held', { url: upstream.url })
      await put('/services/held/routes/held', { paths: '/held' })
      const response = fetch(`http://${listeners.proxy_listen}/held`)
      const held = await asked.promise
      return { response, upstream, finish: () => held.end('done') }
    }

    async function kill(signal: NodeJS.Signals): Promise<void> {
      process.kill(await line.pid(), signal)
      await until(async () => !(await runs()))
    }
  })

  describe('troop migrations', () => {
    let empty: TestDatabase
    let own: CommandLine
    before(async () => {
      empty = await testDatabase()
      own = await CommandLine.on(empty)
    })
    after(async () => {
      await own?.remove()
      await empty?.drop()
    })

    it('runs migrations once, and lists them per module', async () => {
      await own.troop('migrations', 'reset', '--yes')
      const first = await own.troop('migrations', 'up')
      expect(first.code).to.equal(0)
      expect(first.stdout).to.match(
        /\[INFO\] Migrating core .*\n(.*\n)*\[INFO\] key-auth migrated up to: \w+\n/,
      )
      expect(first.stdout).to.match(/\[OK\] Schema up to date\n$/)
      expect((await own.troop('migrations', 'up')).stdout).not.to.match(/Migrating/)
      expect((await own.troop('migrations', 'list')).stdout).to.match(
        /\[INFO\] core: 0001_log, 0002_entities, 0003_nodes/,
      )
      const listed = JSON.parse((await own.troop('migrations', 'list', '--json')).stdout)
      expect(listed.map(({ module }: { module: string }) => module)).to.include.members(['core', 'key-auth'])
    })

    it('drops the tables only after a confirmation', async () => {
      const asked = await own.run(['migrations', 'reset', '-c', own.configPath], 'maybe\nNO\n')
      expect(asked.code).to.equal(0)
      expect(asked.stdout.match(/Are you sure\?/g)).to.have.length(2)
      expect((await own.troop('migrations', 'list')).stdout).to.match(/Executed migrations for/)

      expect((await own.troop('migrations', 'reset')).stdout).to.match(
        /\[ERR\] the prompt was not answered\n {6}use --yes/,
      )
      const sure = await own.run(['migrations', 'reset', '-c', own.configPath], 'y\n')
      expect(sure.stdout).to.match(/\[OK\] Schema successfully reset\n$/)
      expect((await own.troop('migrations', 'list')).stdout).to.match(/No migrations have been run yet for/)
    })

    it('reports a missing database with cause and remedy', async () => {
      await own.configure({
        postgres: {
          host: empty.host,
          port: empty.port,
          user: empty.user,
          password: empty.password,
          database: 'nope',
        },
      })
      const { code, stdout } = await own.troop('migrations', 'list')
      await own.configure({})
      expect(code).to.equal(1)
      expect(stdout).to.match(/\[ERR\] .*"nope" does not exist/)
    })
  })
})

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  )
}
