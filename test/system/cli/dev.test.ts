// The keys of `troop dev`, its start through npm, and its reload of plugins. manual/npm-start.test.ts runs
// the commands that it prints for three nodes.
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { type ServerPlace, serverPlace } from '../../support/datastore/postgres.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { devPid, examplesIn, expectNothingRuns } from '../../support/node/dev-cluster.ts'
import { RunningProgram } from '../../support/node/running-program.ts'
import { root } from '../../support/sources.ts'
import { until } from '../../support/wait.ts'

describe('troop dev', () => {
  let place: ServerPlace
  let home: string
  let env: Record<string, string | undefined>

  beforeEach(async () => {
    place = await serverPlace()
    home = place.root
    env = {
      ...process.env,
      HOME: home,
      TROOP_POSTGRES_EMBEDDED_DIR: join(home, 'server'),
      ...ephemeralPorts,
      // A busy machine leaves healthy nodes without CPU time for a second.
      TROOP_CLUSTER_ACK_TIMEOUT: '10s',
      TROOP_WORKERS: '1',
    }
  })
  afterEach(() => place.remove())

  const pidOf = (number: number | string) => devPid(home, number)

  function startOnTerminal(): RunningProgram {
    const command = `'${process.execPath}' '${troopProgram}' dev --nodes 1`
    const onTerminal = process.platform === 'linux' ? ['-qefc', command, '/dev/null'] : onMac(command)
    return new RunningProgram('script', onTerminal, { ...env, NO_COLOR: '1' })
  }

  it('shows a status table, more examples on m, restarts on r, adds a data plane on d, and ends on Ctrl-C', async () => {
    const dev = startOnTerminal()
    try {
      const row = (pid: number | undefined) =>
        new RegExp(`node +proxy +admin .*\r\n1 +:\\d+ +:\\d+ +${pid ?? '-'} +(alive|failed|-) `)
      // A key that is pressed during the start takes effect after it.
      await dev.printed(/starting 1 nodes/)
      dev.child.stdin?.write('d')
      await dev.printed(/node 2 serves: admin \S+\r\n[\s\S]*node 3 serves: proxy \S+\r\n[\s\S]*kill -CONT/)
      await dev.printed(/\n3 +:\d+ +- +\d+ +alive /)
      const first = (await pidOf(1)) as number
      expect(dev.output).to.match(row(first))
      expect(dev.output).not.to.include('give a consumer a key')
      dev.child.stdin?.write('m')
      await dev.printed(/give a consumer a key/)
      process.kill(first, 'SIGKILL')
      await dev.printed(/node 1 has exited; to restart it, press r, or run\r\n/)
      await dev.printed(row(undefined))
      // The zones need none of the first nodes, and their nodes get the numbers after the planes.
      dev.child.stdin?.write('z')
      await dev.printed(/node 5 serves[\s\S]*The demo has finished/)
      expect(countsIn(dev.output)).to.deep.equal(zoneCounts)
      dev.child.stdin?.write('r')
      await dev.printed(/starting node 1 …\r\n[\s\S]* node 1 serves: /)
      await dev.printed(row(await pidOf(1)))
      process.kill((await pidOf('3-data-plane')) as number, 'SIGKILL')
      await dev.printed(/node 3 has exited[\s\S]*\n3 +:\d+ +- +- +failed /)
      dev.child.stdin?.write('r')
      await dev.printed(/starting node 3 …\r\n[\s\S]*\n3 +:\d+ +- +\d+ +alive /)
      dev.child.stdin?.write('\u0003')
      expect(await dev.ended()).to.equal(0)
      expect(dev.output).to.match(/stopped; your configuration has been kept\r\n$/)
      await expectNothingRuns(home)
    } finally {
      await dev.remove()
    }
  })

  it('demonstrates two zones on each z key and a shadow run on s, and cleans up, even after a rejection or Ctrl-C', async function () {
    // Ten nodes start one after another.
    this.timeout(2 * this.timeout())
    let dev = startOnTerminal()
    const ask = async (path: string, form?: string) => {
      const admin = /node 1 serves: .*admin (\S+)/.exec(dev.output)?.[1]
      const response = await fetch(
        admin + path,
        form ? { method: 'POST', body: new URLSearchParams(form) } : {},
      )
      expect(response.ok, path).to.equal(true)
      return response.text()
    }
    const entities = () =>
      Promise.all(['/services', '/routes', '/upstreams', '/consumers'].map((path) => ask(path)))
    try {
      await dev.printed(/z \(zones\)/)
      await ask('/upstreams', 'name=mine&tags=prefer-same-zone')
      await ask('/services', 'name=mine&host=mine')
      await ask('/services/mine/routes', 'paths=/&methods=GET')
      const before = await entities()
      const expectNoTrace = async () => {
        expect(await entities()).to.deep.equal(before)
        expect(JSON.parse(await ask('/cluster')).data).to.have.length(1)
      }

      dev.child.stdin?.write('zz')
      await dev.printed(/The demo has finished/)
      await dev.printed(/The demo has finished[\s\S]*The demo has finished/)
      expect(countsIn(dev.output)).to.deep.equal([...zoneCounts, ...zoneCounts])
      await expectNoTrace()

      dev.child.stdin?.write('s')
      await dev.printed(/Shadowed on 1 of 1 nodes[\s\S]*The demo has finished/)
      expect(dev.output).to.match(
        /% go from route troop-demo-orders to troop-demo-public.*, without key-auth/,
      )
      await expectNoTrace()

      await ask('/plugins', 'name=key-auth')
      dev.child.stdin?.write('z')
      await dev.printed(/a request returned 401: have you enabled a global plugin\?/)
      await expectNoTrace()

      dev.output = ''
      dev.child.stdin?.write('zz')
      await dev.printed(/node 3 serves/)
      dev.child.stdin?.write('\u0003')
      expect(await dev.ended()).to.equal(0)
      await expectNothingRuns(home)
      dev = startOnTerminal()
      await dev.printed(/Troop is running/)
      await expectNoTrace()
    } finally {
      if (dev.child.exitCode === null) dev.child.stdin?.write('\u0003')
      await dev.ended()
    }
  })

  it('prints commands for a checkout, stops with npm, and replaces a cluster that was killed', async () => {
    const killed = new RunningProgram(process.execPath, [troopProgram, 'dev', '--nodes', '1'], env)
    await killed.printed(/node 1: alive/)
    killed.child.kill('SIGKILL')
    await killed.ended()
    expect(await pidOf(1)).to.be.a('number')

    const own = { ...env, npm_config_update_notifier: 'false' }
    const dev = new RunningProgram('npm', ['start', '--prefix', root, '--', '--nodes', '1'], own)
    try {
      await dev.printed(
        /stopped node-1, which was still running from an earlier session\n[\s\S]*node 1: alive/,
      )
      const more = await readFile(join(home, '.troop', 'dev', 'more.txt'), 'utf8')
      const directory = /More to try, after: cd (.*)$/m.exec(more)?.[1]
      const command = examplesIn(more).find(({ what }) =>
        what.includes('which change each node is at'),
      )?.command
      expect(command).to.include('npm run')
      const terminal = { env: { PATH: process.env.PATH, HOME: home, npm_config_update_notifier: 'false' } }
      const { stdout } = await promisify(execFile)('sh', ['-c', `cd ${directory}; ${command}`], terminal)
      expect(stdout).to.match(/^head \d+, digest /)
    } finally {
      dev.child.kill('SIGTERM')
      await dev.ended()
    }
    await expectNothingRuns(home)
  })

  it('reloads a saved plugin on every node, and keeps the old code if the new one is broken', async () => {
    const own = { ...process.env, INIT_CWD: home, npm_config_update_notifier: 'false' }
    const type = async (command: string) =>
      (await promisify(execFile)('sh', ['-c', command], { env: own, cwd: root })).stdout
    const made = await type(`npm run -s troop -- plugin create office-hours --directory ${home}`)
    const commands = examplesIn(made)
    expect(commands).to.have.length(4)
    const [test, run, configure, takeAway] = commands.map(({ command }) => command)
    expect(await type(test as string)).to.match(/pass 3\n/)

    // Runs the command as a user types it, but with two nodes instead of three, and without npm, which gets
    // Ctrl-C only on a terminal.
    const direct = (run as string).replace('npm run -s troop --', `'${process.execPath}' '${troopProgram}'`)
    const dev = new RunningProgram('sh', ['-c', `exec env ${direct} --nodes 2`], {
      ...env,
      TROOP_WORKERS: '2',
    })
    try {
      await dev.printed(/Your plugins are reloaded[\s\S]*node 2: alive/)
      const [first, second] = [...dev.output.matchAll(/node \d serves: proxy (\S+), admin (\S+)/g)]
      const upstream = /-d url=(\S+)/.exec(dev.output)?.[1] as string
      const here = (command: string | undefined) =>
        (command as string)
          .replaceAll('http://127.0.0.1:8002', first?.[2] as string)
          .replaceAll('http://127.0.0.1:8000', first?.[1] as string)
          .replaceAll('http://127.0.0.1:8009', upstream)
      expect(await type(here(configure))).to.include('"x-office-hours": "moin"')
      /** Returns the value that each node sends to the upstream, from any worker. */
      const told = async () => {
        const calls = [first, second].flatMap((node) =>
          Array.from({ length: 6 }, async () => {
            const answer = await fetch(`${node?.[1]}/office-hours`, { headers: { connection: 'close' } })
            return ((await answer.json()) as { headers: Record<string, string> }).headers['x-office-hours']
          }),
        )
        return [...new Set(await Promise.all(calls))]
      }
      const file = join(home, 'office-hours', 'office-hours.ts')
      const text = await readFile(file, 'utf8')
      /** Saves the plugin, and waits for the resulting output. */
      const save = async (changed: string, printed: RegExp) => {
        const before = dev.output.length
        await writeFile(file, changed)
        await until(() => printed.test(dev.output.slice(before)))
      }

      await save(
        text.replace('config.greeting)', 'config.greeting + ", you")'),
        /reloaded node 1, 2; the code of \S+office-hours.ts changed\n/,
      )
      expect(await told()).to.deep.equal(['moin, you'])
      await save(
        'export default {{',
        /node 1 continues unchanged: .*office-hours\.ts cannot be used: it failed to load at \S+office-hours\.ts:1/,
      )
      expect(await told()).to.deep.equal(['moin, you'])
      await save(text, /reloaded node 1, 2; the code of /)
      expect(await told()).to.deep.equal(['moin'])
      expect(await type(here(takeAway))).to.equal('')
      expect((await fetch(`${second?.[1]}/office-hours`)).status).to.equal(404)
    } finally {
      await dev.remove()
    }
    await expectNothingRuns(home)
  })
})

const inAms = '50 served in ams, 0 in fra, none failed'
const inFra = '0 served in ams, 50 in fra, none failed'
/** The lines for both nodes, while the server in ams runs, is stopped, and runs again. */
const zoneCounts = [inAms, inFra, inAms].flatMap((counts) => [`ams: ${counts}`, `fra: ${inFra}`])

function countsIn(output: string): string[] {
  return output.match(/(?<=50 requests to the node in ).*/g) ?? []
}

function onMac(command: string): string[] {
  return ['-q', '/dev/null', 'sh', '-c', command]
}

const anyPort = '127.0.0.1:0'
const ephemeralPorts = {
  TROOP_PROXY_LISTEN: anyPort,
  TROOP_PROXY_LISTEN_SSL: anyPort,
  TROOP_ADMIN_LISTEN: anyPort,
  TROOP_ADMIN_API_LISTEN: anyPort,
  TROOP_CLUSTER_LISTEN: anyPort,
  TROOP_CLUSTER_LISTEN_RPC: anyPort,
}
