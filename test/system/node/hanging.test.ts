// A worker that a plugin blocks forever is reported, terminated and replaced, while the other workers keep
// serving. After an error in the main thread, the node leaves the cluster cleanly.

import { execFileSync } from 'node:child_process'
import { open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { exchange } from '../../support/proxy/raw-http.ts'
import { eventually } from '../../support/wait.ts'

/** A plugin that blocks or crashes its thread, as the request specifies. */
const holding = `
  import { execFileSync } from 'node:child_process'
  import { definePlugin } from 'troop'
  import { isMainThread } from 'node:worker_threads'
  // Troop listens to this signal, so the listener runs as part of Troop's own code.
  if (isMainThread) process.on('SIGUSR1', () => { throw new Error('as asked') })
  const wait = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  function turnForever() {
    for (;;) {}
  }
  export const plugin = definePlugin({
    name: 'holding',
    phases: {
      async access({ headers }) {
        const ask = headers.get('x-do')
        if (ask === 'turn') turnForever()
        if (ask === 'call') execFileSync('cat', [headers.get('x-file')])
        if (ask?.startsWith('wait')) wait(Number(ask.slice(4)))
        if (ask !== 'later') return
        await new Promise((resolve) => setTimeout(resolve))
        turnForever()
      },
    },
  })`

describe('node with a plugin that blocks or crashes it', () => {
  let group: NodeGroup
  let node: NodeProcess
  let route: string
  /** The length of the node's output when the test began. */
  let from: number

  before(async () => {
    group = await NodeGroup.make()
    node = await NodeProcess.prepare(group.database, {
      workers: 2,
      worker_timeout: '1s',
      custom_plugins: ['./holding.mjs'],
    })
    await writeFile(join(node.dir, 'holding.mjs'), holding)
    await node.launch()
    group.nodes.push(node)
    const { upstream } = group
    route = (await addRoute(node, 'a', upstream.url)).body.id
    await node.askGateway('POST', '/routes/a/plugins', { name: 'holding' })
  })

  after(() => group.remove())

  beforeEach(() => {
    from = node.output.length
  })

  const hold = (what: string, path = '/a/held?apikey=secret') =>
    node.call(path, { headers: { 'x-do': what } }).catch(() => 'cut')

  const limitStalls = async (worker_timeout: string) => {
    const { length } = node.output
    await node.configure({ worker_timeout })
    node.signal('SIGHUP')
    await node.logged(/"msg":"reloaded"/, length)
  }

  const line = (sentence: string) => {
    const found = node.output
      .slice(from)
      .split('\n')
      .find((text) => text.includes(sentence))
    return JSON.parse(found as string)
  }

  const metric = async (name: string) =>
    Number(new RegExp(`^${name} (.*)$`, 'm').exec((await node.askGateway('GET', '/metrics')).text)?.[1])

  it('logs plugin and request of an endless loop, disconnects its clients, and replaces the worker', async () => {
    const [deaths, hangs] = [
      await metric('troop_worker_deaths_total'),
      await metric('troop_worker_hangs_total'),
    ]
    const began = systemClock.monotonic()
    expect(await hold('turn')).to.equal('cut')
    await node.logged(/a worker was replaced/, from)
    const { stack, ...said } = line('a worker hangs and is replaced')
    expect(said).to.include({
      level: 50,
      plugin: 'holding',
      phase: 'access',
      api: route,
      request: 'GET /a/held',
      busy: true,
    })
    expect(said.stoodStillMs).to.be.within(1000, systemClock.monotonic() - began)
    expect(stack[0]).to.match(/file:.*holding\.mjs:\d+/)
    expect(node.output.slice(from)).not.to.include('secret')
    expect(await metric('troop_worker_deaths_total')).to.equal(deaths + 1)
    expect(await metric('troop_worker_hangs_total')).to.equal(hangs + 1)
    expect((await node.askGateway('GET', '/health')).body.workers).to.deep.equal({
      running: 2,
      wanted: 2,
      hanging: 0,
    })
  })

  it('uses the stack trace to identify a plugin that blocks after an await', async () => {
    expect(await hold('later')).to.equal('cut')
    await node.logged(/a worker was replaced/, from)
    const { stack, plugin, last } = line('a worker hangs and is replaced')
    expect(stack[0]).to.match(/file:.*holding\.mjs:\d+/)
    expect([plugin, last.plugin]).to.deep.equal([undefined, 'holding'])
  })

  it('distinguishes a waiting plugin from a blocking one', async () => {
    expect(await hold('wait60000')).to.equal('cut')
    await node.logged(/a worker was replaced/, from)
    expect(line('a worker hangs and is replaced')).to.include({ plugin: 'holding', busy: false })
  })

  it('serves requests with its other workers while one is blocked', async () => {
    const held = hold('turn')
    const open = Array.from({ length: 30 }, () => node.call('/a', { headers: { connection: 'close' } }))
    // The kernel assigns some connections to the blocked worker, and those are closed with it.
    const outcomes = await Promise.allSettled(open)
    expect(outcomes.filter(({ status }) => status === 'fulfilled').length).to.be.greaterThan(0)
    expect(await held).to.equal('cut')
    await node.logged(/a worker was replaced/, from)
    expect((await node.call('/a')).status).to.equal(200)
  })

  it('blames no plugin after the whole process was paused', async () => {
    node.signal('SIGSTOP')
    // The passing of real time is the behaviour under test.
    await new Promise((resolve) => setTimeout(resolve, 1500))
    node.signal('SIGCONT')
    // The watchdog checks several times meanwhile.
    expect(await hold('wait500')).to.include({ status: 200 })
    expect(node.output.slice(from)).not.to.match(/hangs|blocked for long/)
  })

  it('serves nothing older than an acknowledged write when a blocked worker continues', async () => {
    await addRoute(node, 'b', group.upstream.url)
    await limitStalls('0ms')
    const release = callOf('held-b')
    const port = Number(new URL(node.proxy).port)
    const get = (path: string, more = '') => `GET ${path} HTTP/1.1\r\nHost: test\r\n${more}\r\n`
    const held = `x-do: call\r\nx-file: ${release.path}\r\n`
    // The worker reads the second request together with the first, so only its lookup can notice the change
    // between them.
    const answers = exchange(port, `${get('/a', held)}${get('/b', 'Connection: close\r\n')}`)
    const finish = await release.held
    expect((await node.askGateway('DELETE', '/routes/b')).headers.get('x-troop-applied')).to.equal('1/1')
    await finish()
    expect((await answers).match(/HTTP\/1.1 (\d+)/g)).to.deep.equal(['HTTP/1.1 200', 'HTTP/1.1 404'])
    await limitStalls('1s')
  })

  it('reports a worker blocked in a system call, replaces it, and terminates it when the call returns', async () => {
    const release = callOf('held')
    const held = node.call('/a', { headers: { 'x-do': 'call', 'x-file': release.path } }).catch(() => 'cut')
    const finish = await release.held
    await node.logged(/a worker was replaced/, from)
    expect(line('a worker that hangs cannot be ended').where).to.include({ plugin: 'holding', inside: true })
    expect((await node.askGateway('GET', '/health')).body.workers).to.deep.equal({
      running: 2,
      wanted: 2,
      hanging: 1,
    })
    expect(await metric('troop_workers_hanging')).to.equal(1)
    await finish()
    expect(await held).to.equal('cut')
    await eventually(async () =>
      expect((await node.askGateway('GET', '/health')).body.workers.hanging).to.equal(0),
    )
  })

  it('leaves the cluster and exits with code 70 after an unhandled error', async () => {
    const other = await group.start({ custom_plugins: [join(node.dir, 'holding.mjs')] })
    other.signal('SIGUSR1')
    expect(await other.ended()).to.equal(70)
    expect(other.output).to.match(/"message":"as asked".*an error that nobody handles ends the node/)
    const members = (await node.askGateway('GET', '/cluster')).body.data as { status: string }[]
    expect(members.map(({ status }) => status).sort()).to.deep.equal(['alive', 'left'])
  })

  it("stops although a worker can't be terminated", async () => {
    const release = callOf('held-last')
    const held = node.call('/a', { headers: { 'x-do': 'call', 'x-file': release.path } }).catch(() => 'cut')
    const finish = await release.held
    await node.logged(/cannot be ended/, from)
    node.signal('SIGTERM')
    await node.ended()
    expect(node.output.slice(from)).to.match(/"msg":"stopped"/)
    expect(await held).to.equal('cut')
    await finish()
  })

  /**
   * A system call that blocks until the test releases it, by reading a pipe. `held` resolves once the call
   * blocks, with the function that releases it.
   */
  function callOf(name: string) {
    const path = join(node.dir, name)
    execFileSync('mkfifo', [path])
    // Opening one end of the pipe blocks until the other end is opened.
    const held = open(path, 'w').then((pipe) => () => pipe.close())
    return { path, held }
  }
})
