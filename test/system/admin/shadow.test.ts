// Shadow runs on a node with two workers and a data plane.
import { spawn } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type ShadowReport, shadowReport } from '../../../src/reports/shadow-report.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { type Edit, mistakes, shopFile } from '../../support/proxy/shadow-files.ts'
import { nextEvent, retryUntil } from '../../support/wait.ts'

describe('a shadow run', () => {
  let planes: Planes
  let hub: NodeProcess
  let edge: NodeProcess
  let line: CommandLine
  const admin = { authorization: 'Bearer writer' }

  before(async () => {
    planes = await Planes.make()
    const tokens = { admin_api_token: 'writer', admin_api_read_tokens: ['viewer:reader'] }
    hub = await planes.startControlPlane({ proxy_listen: '127.0.0.1:0', workers: 2, ...tokens })
    edge = await planes.startDataPlane([hub])
    line = await CommandLine.on(planes.group.database)
  })
  beforeEach(() => post('/config/apply', []))
  after(() => Promise.all([planes, line].map((part) => part?.remove())))

  const textOf = (edits: Edit[]) => shopFile(planes.group.upstream.url, ...edits)
  const bodyOf = (edits: Edit[], fields: JsonObject) => ({
    files: [{ name: 'kong.yml', text: textOf(edits) }],
    prune: true,
    ...fields,
  })
  const post = (path: string, edits: Edit[], fields: JsonObject = {}, headers = admin) =>
    hub.askGateway('POST', path, bodyOf(edits, fields), headers)

  async function shadow(...edits: Edit[]): Promise<ShadowReport> {
    const { body, text } = await post('/config/plan', edits, { shadow_ms: 1000 })
    expect(text).not.to.include('secret-')
    return shadowReport.parse(body.shadow)
  }

  async function troop(node: NodeProcess, edits: Edit[], ...flags: string[]) {
    const file = join(line.dir, 'kong.yml')
    await writeFile(file, textOf(edits))
    return line.runWith('writer', [
      'config',
      'apply',
      file,
      '--admin',
      node.gatewayAdmin,
      '--prune',
      '--shadow',
      '1s',
      ...flags,
    ])
  }

  const withKey = { headers: { apikey: 'secret-key' } }
  /** Sends three requests to each node that can shadow, and checks where they arrive. */
  async function sendRound(): Promise<void> {
    for (const node of [hub, edge])
      for (const [path, sent] of [['/home', '/web/home'], ['/orders/7/items'], ['/reports/1']])
        expect((await node.call(`${path}?q=secret-query`, withKey)).body.url).to.equal(
          `${sent ?? path}?q=secret-query`,
        )
  }

  async function withTraffic<Result>(work: Promise<Result>): Promise<Result & { rounds: number }> {
    let isDone = false
    let rounds = 0
    const result = work.finally(() => {
      isDone = true
    })
    for (; !isDone; rounds++) await sendRound()
    return { ...(await result), rounds }
  }

  const position = async () => (await hub.askGateway('GET', '/cluster', undefined, admin)).body.head

  it('does not affect responses, services, limits, logs or metrics', async () => {
    const path = join(planes.dir, 'requests.log')
    const counting: Edit = (file) =>
      file.plugins.push(
        { name: 'rate-limiting', config: { year: 1e6, policy: 'local', limit_by: 'ip' } },
        { name: 'file-log', config: { path } },
      )
    await post('/config/apply', [counting])
    const before = await position()
    const { rounds, compared } = await withTraffic(shadow(counting, mistakes.methods))
    expect(compared).to.be.above(0)
    expect([planes.group.upstream.requests, await position()]).to.deep.equal([6 * rounds, before])
    const logged = async () => (await readFile(path, 'utf8').catch(() => '')).split('\n').length - 1
    expect(await retryUntil(logged, (lines) => lines >= 6 * rounds)).to.equal(6 * rounds)
    const metrics = await (await fetch(`http://${edge.listeners.status_listen}/metrics`)).text()
    for (const series of ['requests_total', 'requests_routed_total', 'responses_total{status="200"}'])
      expect(metrics).to.include(`\ntroop_${series} ${3 * rounds}\n`)
    const remaining = (await edge.call('/')).headers.get('ratelimit-remaining')
    expect(Number(remaining)).to.equal(1e6 - 3 * rounds - 1)
  })

  it('applies nothing with --yes if no request was compared', async () => {
    const before = await position()
    const idle = await troop(hub, [mistakes.deletion], '--yes')
    expect(idle.stdout)
      .to.include('Nothing is known about this change.')
      .and.include('No requests: route reports.')
    expect([idle.code, await position()]).to.deep.equal([7, before])
    expect((await troop(hub, [], '--yes')).code).to.equal(0)
  })

  it('blocks a bad change with the exit code 7, only reports in a dry run, and applies a harmless one', async () => {
    for (const [flag, expected] of [
      ['--yes', 7],
      ['--dry-run', 0],
    ] as const) {
      const { code, stdout } = await withTraffic(troop(hub, [mistakes.pattern], flag))
      expect(stdout).to.match(
        /Shadowed on 2 of 2 nodes.*\n! +\d+ % go from route orders to items .*, without key-auth: GET \/orders\/7\/items\n/,
      )
      expect(code).to.equal(expected)
    }
    const { code, stdout } = await withTraffic(
      troop(hub, [(file) => file.consumers.push({ username: 'bob' })], '--yes', '--json'),
    )
    const { outcome, shadow } = JSON.parse(stdout)
    expect([code, outcome, shadow.outcome]).to.deep.equal([0, 'saved', 'passed'])
    expect(shadow.not_judged).to.include('new consumer bob')
  })

  it('applies a change to a security plugin only with the flag that allows it', async () => {
    const hiding: Edit = (file) =>
      Object.assign(file.services[1].plugins[0], { config: { hide_credentials: false } })
    const run = (...flags: string[]) => withTraffic(troop(hub, [hiding], '--yes', ...flags))
    const unaccepted = await run('--allow-unjudged')
    expect(unaccepted.stderr).to.include('add --allow-guard-changes')
    const strict = await run('--allow-guard-changes', '--strict')
    expect(strict.stdout).to.include('header apikey')
    expect([unaccepted.code, strict.code, (await run('--allow-guard-changes')).code]).to.deep.equal([7, 7, 0])
  })

  it('sends a plan that spans several frames to the data plane', async () => {
    const routes = Array.from({ length: 2500 }, (_, i) => ({ name: `r${i}`, paths: [`/r${i}/`] }))
    const { answered, groups, idle_routes } = await withTraffic(
      shadow((file) => file.services[2].routes.push(...routes), mistakes.range),
    )
    expect([answered, groups[0]?.after.status, idle_routes.length]).to.deep.equal([2, 403, 2500])
  })

  it('rejects a read-only token, an apply in the same request, and a duration out of range', async () => {
    const answers = await Promise.all([
      post('/config/plan', [], { shadow_ms: 1000 }, { authorization: 'Bearer reader' }),
      post('/config/apply', [], { shadow_ms: 1000 }),
      post('/config/plan', [], { shadow_ms: 600_001 }),
    ])
    expect(answers.map(({ status }) => status)).to.deep.equal([403, 400, 400])
  })

  it('runs only once at a time, and ends when its caller disconnects', async () => {
    const leaving = new AbortController()
    await fetch(`${hub.gatewayAdmin}/config/plan`, {
      method: 'POST',
      headers: { ...admin, 'content-type': 'application/json' },
      body: JSON.stringify(bodyOf([mistakes.range], { shadow_ms: 600_000 })),
      signal: leaving.signal,
    })
    const { outcome, unanswered } = await shadow(mistakes.range)
    expect([outcome, ...unanswered.map(({ state }) => state)]).to.deep.equal([
      'inconclusive',
      'busy',
      'unasked',
    ])
    leaving.abort()
    await retryUntil(
      () => shadow(mistakes.range),
      ({ answered }) => answered === 2,
    )
  })

  for (const [name, expected] of [
    ['methods', ['moved orders web', 'moved reports web']],
    ['pattern', ['moved orders items']],
    ['deletion', ['moved reports web']],
    [
      'range',
      ['refused web ip-restriction', 'refused orders ip-restriction', 'refused reports ip-restriction'],
    ],
    ['keyName', ['refused orders key-auth']],
  ] as const)
    it(`finds the mistake "${name}" under load from wrk`, async function () {
      const wrk = spawn(requireProgram(this, 'wrk'), ['-t1', '-c2', '-d10m', `${edge.proxy}/load`])
      try {
        const { outcome, groups, unanswered } = await withTraffic(shadow(mistakes[name]))
        const found = groups.map(
          ({ kind, before, after }) => `${kind} ${before.route?.name} ${after.plugin ?? after.route?.name}`,
        )
        expect(found).to.have.members([...expected])
        expect([outcome, ...unanswered.map(({ state }) => state)]).to.deep.equal(['stopped'])
      } finally {
        wrk.kill()
        await nextEvent(wrk, 'close')
      }
    })
})
