// Follows README, the first gateway, the guides that mention `npm start` and the commands that it prints, on
// one cluster of `troop dev`. The test gives that cluster free ports, temporary folders and more time for a
// write, and no other setting.
import { access, mkdir, readFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { defaultPorts } from '../../../src/cli/dev/default-ports.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { serverPlace } from '../../support/datastore/postgres.ts'
import { guidesForNpmStart } from '../../support/manual/guides.ts'
import { Reader, readPage } from '../../support/manual/reader.ts'
import { expectShownOutput } from '../../support/manual/shown-output.ts'
import { freePort } from '../../support/network/free-port.ts'
import { troopProgram } from '../../support/node/bundle.ts'
import { devPid, examplesIn, expectNothingRuns } from '../../support/node/dev-cluster.ts'
import { send } from '../../support/node/node-process.ts'
import { RunningProgram } from '../../support/node/running-program.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { ScriptedModel } from '../../support/plugins/scripted-model.ts'

describe('the cluster of `npm start`', () => {
  const resources = new CleanupStack()
  /** Maps each port that the pages mention to the test's own. */
  const ports: Record<string, number> = {}
  let home: string
  let dev: RunningProgram
  let reader: Reader

  before(async () => {
    const place = await serverPlace()
    resources.defer('folder', () => place.remove())
    home = place.root
    const env = { PATH: process.env.PATH, HOME: home }
    // `troop dev` takes a free port in place of the default one if a listener's variable is set.
    const listeners = Object.keys(defaultPorts(1, 'traditional')).map((variable) => [variable, '127.0.0.1:0'])
    dev = new RunningProgram(process.execPath, [troopProgram, 'dev'], {
      ...env,
      ...Object.fromEntries(listeners),
      TROOP_POSTGRES_EMBEDDED_DIR: join(home, 'server'),
      // On a busy machine, a healthy node can need more than the default second to confirm a change.
      TROOP_CLUSTER_ACK_TIMEOUT: '10s',
    })
    resources.defer('cluster', () => dev.remove())
    await dev.printed(/Ctrl-C stops everything\.[\s\S]*node 3: alive/)
    for (const number of [1, 2, 3]) await recordPorts(number)
    const issuer = resources.use('OpenID issuer', await new ScriptedIssuer().start())
    const model = resources.use('model', await new Upstream().start())
    new ScriptedModel(model)
    const echo = Number(/-d url=\S+:(\d+)/.exec(dev.output)?.[1])
    Object.assign(ports, { 8009: echo, 8080: model.port, 8099: await freePort(), 8180: issuer.port })
    const dir = join(home, 'gateway')
    await mkdir(dir)
    reader = new Reader({ dir, env: { ...env, TOKEN: issuer.sign({ aud: 'wiki-api' }) }, localize })
  })
  after(() => resources.release())

  // A file without entities is rejected, so one consumer stays.
  beforeEach('delete the entities', async () => {
    const files = [{ name: 'kong.yml', text: '{_format_version: "3.0", consumers: [{username: reader}]}' }]
    const answer = await send('POST', `http://127.0.0.1:${ports[8002]}/config/apply`, { files, prune: true })
    expect(answer.status, answer.text).to.equal(200)
  })

  const readDevFile = (path: string) => readFile(join(home, '.troop', 'dev', path), 'utf8')

  async function recordPorts(number: number): Promise<void> {
    const settings = await readDevFile(`node-${number}/settings.sh`)
    for (const [variable, usual] of Object.entries(defaultPorts(number, 'traditional')))
      ports[usual] = Number(new RegExp(`${variable}=127.0.0.1:(\\d+)`).exec(settings)?.[1])
  }

  function localize(page: string): string {
    // The default issuer is on the internet.
    if (page.includes('name: acme')) expect(page).to.include('api_uri: ')
    const called = [...page.matchAll(/127\.0\.0\.1:(\d+)/g)].map(([, port = '']) => port)
    expect(
      called.filter((port) => !ports[port]),
      'ports that the set-up lacks',
    ).to.deep.equal([])
    return (
      page
        .replace(/\b\d{4}(?![\da-z])/g, (port) => String(ports[port] ?? port))
        // Nothing listens there. test/clients/acme.test.ts orders certificates from a real issuer.
        .replace(/api_uri: .*/g, `api_uri: https://127.0.0.1:${ports[8099]}/directory`)
        .replace(/undo <number>/g, () => `undo $(troop history | grep -Eo '^[0-9]+' | tail -n 1)`)
    )
  }

  it('prints the ports for HTTPS', () => {
    expect(dev.output).to.include(localize('HTTPS on ports 8443, 8453, 8463.'))
  })

  it('gives the output of first-gateway.md', () => reader.follow('../start/first-gateway.md'))

  for (const guide of guidesForNpmStart) it(`gives the output of ${guide}`, () => reader.follow(guide))

  it('gives the output of the five-minute tour in the README', async () => {
    const [, block = ''] =
      /## The first five minutes.*?```sh\n(.*?)```/s.exec(readPage('../../README.md')) ?? []
    expect(block).to.include('cluster members').and.include('cluster force-leave')
    // An indented comment is output, and the others explain.
    const lines = localize(block)
      .replace(/^# \S.*\n/gm, '')
      .replaceAll('laptop', hostname())
    for (const commands of lines.split(/(?<=^# .*\n)(?!#)/m)) {
      // The other nodes take about a second to mark a node as failed, which is less than a reader needs.
      if (commands.includes('cluster members')) await dev.printed(/node 3: failed/)
      expectShownOutput(commands, (await reader.run(commands)).replace(/\s+/g, ' '))
    }
    await reader.run('. ~/.troop/dev/node-3/settings.sh; troop start')
    await dev.printed(new RegExp(`node 3: alive, process ${await devPid(home, 3)}, `))
  })

  it('prints commands that work', async () => {
    expect(examplesIn(dev.output)).to.have.length(3)
    expect(dev.output).to.include('More examples are in ~/.troop/dev/more.txt.')
    const commands = examplesIn(dev.output + (await readDevFile('more.txt')))
    const type = (what: RegExp) =>
      reader.run(`exec 2> /dev/null\n${commands.find((example) => what.test(example.what))?.command}`)
    expect(commands).to.have.length(9)

    expect(await type(/add a service .* and a route/)).to.include('"paths":["/echo"]')
    expect(await type(/call it right away through node 3$/)).to.include('"url": "/"')
    expect(await type(/require an API key/)).to.match(/"name":"key-auth".*\nHTTP\/1.1 401/)
    expect(await type(/give a consumer a key/)).to.include('"x-consumer-username": "bob"')
    expect(await type(/which change each node is at/)).to.match(/^head \d+, digest .*\n\nname .*\n(.*\n){3}$/)

    expect(await reader.run('troop history')).to.include('consumer bob')
    expect(await reader.run('troop status')).to.include('Using node-1')
    expect(await reader.run('! troop stop')).to.include('Troop is not running')

    expect(await type(/kill node 3 to simulate a crash/)).to.match(
      /^X-Troop-Applied: 2\/3\r\nX-Troop-Lagging: \S+\r$/m,
    )
    // README has killed this node once before.
    await dev.printed(
      /(node 3 has exited; .* run\n {2}\(.*start\)\n[\s\S]*node 3: failed, no process[\s\S]*){2}/,
    )
    expect(await type(/remove it from the cluster/)).to.match(/^X-Troop-Applied: 2\/2\r$/m)
    expect(await type(/bring it back/)).to.include('"url": "/"')
    await dev.printed(new RegExp(`node 3: alive, process ${await devPid(home, 3)}, `))
    expect((await type(/clean up after these/)).trim()).to.equal('')
  })

  it('chooses ports below the ephemeral port range', async () => {
    const chosen = [...(await readDevFile('node-1/settings.sh')).matchAll(/127\.0\.0\.1:(\d+)/g)]
    expect(chosen.filter(([, port]) => Number(port) < 32_768)).to.have.length(6)
  })

  it('refuses a second cluster, and keeps the settings of the first', async () => {
    const settings = await readDevFile('node-1/settings.sh')
    expect(await reader.run('TROOP_WORKING_DIR=~/elsewhere troop dev || echo "exit code $?"'))
      .to.include(`a cluster is already running: stop it with Ctrl-C or "kill ${dev.child.pid}"`)
      .and.include('exit code 1')
      .and.include('This cluster ignores TROOP_WORKING_DIR')
    expect(dev.output).not.to.include('TROOP_WORKING_DIR')
    expect(await readDevFile('node-1/settings.sh')).to.equal(settings)
  })

  it('leaves nothing running after Ctrl-C, not even a node that another terminal has started', async () => {
    await access(join(home, 'server', 'data', 'postmaster.pid'))
    dev.child.kill('SIGINT')
    expect(await dev.ended()).to.equal(0)
    await expectNothingRuns(home)
  })
})
