// A node with one worker, and a custom plugin that leaves errors unhandled, or crashes or blocks the worker.

import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { addRoute } from '../../support/node/routes.ts'
import { eventually, until } from '../../support/wait.ts'

const careless = `
  import { existsSync } from 'node:fs'
  import { isMainThread, parentPort } from 'node:worker_threads'
  import { abortSignalOf, definePlugin, HttpClient } from 'troop'
  // This file keeps a new worker from listening, and a running one in its loop.
  const isHeld = () => existsSync(new URL('held', import.meta.url))
  while (!isMainThread && isHeld()) await new Promise((done) => setTimeout(done, 10))
  function forget(host) {
    Promise.reject(new Error('forgotten'))
    Promise.reject('no error object')
    fetch('no URL')
    new HttpClient(host).send({ url: new URL('ftp://127.0.0.1'), timeoutMs: 1000 })
    setTimeout(() => { throw new Error('in a timer') })
  }
  export const plugin = definePlugin({
    name: 'careless',
    adminRoutes: [{ method: 'get', path: '/careless', summary: 'Forgets', handle: (_, host) => (forget(host), { status: 200, body: {} }) }],
    backgroundJob: async (host) => forget(host),
    open: (host) => ({
      access(request) {
        const ask = request.headers.get('x-do')
        if (ask === 'listen') abortSignalOf(request).addEventListener('abort', () => forget(host))
        if (ask === 'forget') forget(host)
        if (ask === 'exit') process.exit(1)
        if (ask === 'turn') while (isHeld()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
        if (ask === 'break') parentPort.once('message', () => { throw new Error("amid Troop's work") })
      },
    }),
  })`

describe('node with a careless plugin @slow', () => {
  let group: NodeGroup
  let node: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    node = await NodeProcess.prepare(group.database, { workers: 1, custom_plugins: ['./careless.mjs'] })
    await writeFile(join(node.dir, 'careless.mjs'), careless)
    await node.launch()
    group.nodes.push(node)
    await addRoute(node, 'a', group.upstream.url)
    await node.askGateway('POST', '/routes/a/plugins', { name: 'careless' })
  })
  after(() => group.remove())

  const call = (ask: string) =>
    node.call('/a', { headers: { 'x-do': ask } }).then(
      ({ status }) => status,
      () => 'cut',
    )
  const metric = async (name: string) =>
    Number(new RegExp(`^troop_${name} (.*)$`, 'm').exec((await node.askGateway('GET', '/metrics')).text)?.[1])
  const readiness = async () => (await node.askGateway('GET', '/ready')).status

  const places: Record<string, () => Promise<unknown>> = {
    'a phase': () => call('forget'),
    "a listener of a request's signal": () => call('listen'),
    'an Admin route': () => node.askGateway('GET', '/careless'),
    'a background job': () => node.askGateway('POST', '/plugins', { name: 'careless' }),
  }
  for (const [place, provoke] of Object.entries(places))
    it(`counts the errors that ${place} leaves unhandled, and keeps serving`, async () => {
      const before = await metric('plugin_unhandled_errors_total')
      await provoke()
      await eventually(async () => expect(await metric('plugin_unhandled_errors_total')).equal(before + 5))
      await node.logged(/"plugin":"careless".*a plugin has left an error unhandled/)
      expect([await call('nothing'), await metric('worker_deaths_total')]).deep.equal([200, 0])
    })

  it("replaces a worker after an exception that interrupts Troop's own code", async () => {
    const from = node.output.length
    await call('break')
    await node.askGateway('GET', '/metrics')
    await node.logged(/a worker was replaced/, from)
    expect(node.output.slice(from)).match(/amid Troop's work.*a worker died/)
  })

  it('is not ready until the replacement of its only worker listens', async () => {
    const from = node.output.length
    await writeFile(join(node.dir, 'held'), '')
    await call('exit')
    await node.logged(/a worker died/, from)
    // The heap of the workers is known again once the new thread runs.
    await until(async () => Number(await metric('heap_used_bytes\\{thread="workers"\\}')) > 0)
    expect([await readiness(), await metric('workers_running')]).deep.equal([503, 0])
    await rm(join(node.dir, 'held'))
    await node.logged(/a worker was replaced/, from)
    expect([await readiness(), await metric('workers_running')]).deep.equal([200, 1])
  })

  it('is not ready while its only worker is stuck in a loop, and ready again if the worker resumes', async () => {
    await writeFile(join(node.dir, 'held'), '')
    const held = call('turn')
    await eventually(async () => expect(await readiness()).equal(503))
    await rm(join(node.dir, 'held'))
    expect([await held, await readiness()]).deep.equal([200, 200])
  })
})
