// A memory-limited node with its clients and services, and the loads that several tests put on it.
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { inTime } from '../../support/wait.ts'
import { Bystander } from './bystander.ts'
import { Clients } from './clients.ts'
import { LimitedNode, loadShare, type Size } from './limited-node.ts'
import type { Buffers } from './narrow-sockets.ts'
import { orderOf } from './payload.ts'
import { reportServed } from './served-share.ts'
import { Services } from './services.ts'
import { type Outcome, tally, transfer } from './transfer.ts'

/** The outcomes of requests for which the node has no free memory. */
export const overloadOutcome = /^(503 \S|cut short|no response)/

/** How long all clients stay paused or idle. */
const holdMs = 3000
/** Paused clients wait this long for the others, which a node may hold back until it has free memory. */
const gatherMs = 15_000

export class MemoryScenario {
  readonly node: LimitedNode
  readonly services: Services
  readonly clients: Clients

  private constructor(node: LimitedNode, services: Services, clients: Clients) {
    this.node = node
    this.services = services
    this.clients = clients
  }

  /** The node has the route `load`. */
  static async start(
    program: Launch,
    size: Size,
    releases: AsyncDisposableStack,
    buffers?: Buffers,
    settings?: JsonObject,
  ): Promise<MemoryScenario> {
    const services = await Services.start(releases, buffers)
    const node = await LimitedNode.start(program, size, releases, settings)
    await node.addRoute('load', services.url)
    return new MemoryScenario(node, services, releases.use(new Clients(node.process, { buffers })))
  }

  /** Runs `load`, and expects that it harms neither the node nor the requests of a bystander. */
  async survive<T>(load: () => Promise<T>): Promise<T> {
    const { node, services } = this
    const bystander = await Bystander.start(node, services.url, ['http', 'keep-alive'])
    const result = await inTime(load(), 'the end of the load').finally(async () => {
      await bystander.stop()
      console.log(`      ${await node.peak()}; ${bystander.summary}`)
    })
    await node.expectUnharmed()
    expect(tally(bystander.failures), 'failures of the bystander').to.deep.equal({})
    return result
  }

  /** Like `survive`, but also expects that all requests of `load` complete. */
  async expectServed(load: () => Promise<Outcome[]>): Promise<void> {
    const outcomes = await this.survive(load)
    expect(tally(outcomes)).to.deep.equal({ complete: outcomes.length })
  }

  /**
   * Like `survive`, for a load that may not fit. Each request must either complete or be rejected.
   * @param name       labels the figure of the completed requests
   * @param rejection  matches the outcomes of rejected requests
   */
  async expectServedOrRejected(
    name: string,
    load: () => Promise<Outcome[]>,
    rejection = overloadOutcome,
  ): Promise<void> {
    const outcomes = await this.survive(load)
    console.log(`      ${JSON.stringify(tally(outcomes))}`)
    const served = outcomes.filter((outcome) => !rejection.test(outcome))
    reportServed(name, served.length, outcomes.length)
    expect(tally(served)).to.deep.equal({ complete: served.length })
  }

  /** TLS clients pause in a download of 1 MB until all have arrived. */
  async pauseDownloads(count: number): Promise<Outcome[]> {
    const resumed = Promise.withResolvers<void>()
    const stops: Promise<unknown>[] = []
    const outcomes = atOnce(count, (offset) => {
      const paused = Promise.withResolvers<void>()
      const pause = () => {
        paused.resolve()
        return resumed.promise
      }
      const order = orderOf({ offset, responseBytes: 1_000_000 })
      const outcome = transfer(this.clients, {
        protocol: 'https',
        path: '/load/',
        order,
        stop: 'download',
        pause,
      })
      stops.push(Promise.race([paused.promise, outcome]))
      return outcome
    })
    await Promise.race([Promise.all(stops), setTimeout(gatherMs, undefined, { ref: false })])
    await setTimeout(holdMs)
    resumed.resolve()
    return outcomes
  }

  holdWebSockets(count: number, isSecure = false): Promise<Outcome[]> {
    return this.#holdIdle(count, async (i) => {
      const socket = this.clients.openWebSocket('/load/', isSecure)
      await once(socket, 'open')
      const outcome = new Promise<Outcome>((resolve) => {
        socket.on('message', (data) => resolve(String(data) === `client ${i}` ? 'complete' : 'wrong bytes'))
        socket.on('error', ({ message }) => resolve(message)).on('close', () => resolve('closed'))
      })
      return () => {
        socket.send(`client ${i}`)
        return outcome
      }
    })
  }

  /** Opens idle TLS WebSockets until the node rejects an entire batch, and returns their number. */
  async fillWithWebSockets(): Promise<number> {
    // A slow machine takes longer to open them all than the default timeout lets the first ones idle.
    await this.node.process.askGateway('PATCH', '/services/load', {
      read_timeout: 600_000,
      write_timeout: 600_000,
    })
    for (let open = 0; ; ) {
      const batch = Array.from({ length: 25 }, () => once(this.clients.openWebSocket('/load/', true), 'open'))
      const opened = (await Promise.allSettled(batch)).filter(({ status }) => status === 'fulfilled').length
      if (opened === 0) return open
      open += opened
    }
  }

  holdEventStreams(count: number): Promise<Outcome[]> {
    return this.#holdIdle(count, async () => {
      const call = this.clients.open({ protocol: 'http', method: 'GET', path: '/load/events', headers: {} })
      call.body.end()
      const { status, body } = await call.reply
      if (status !== 200) throw new Error(`status ${status}`)
      const outcome = new Promise<Outcome>((resolve) => {
        let text = ''
        body.on('close', () => resolve('closed'))
        body.on('data', (chunk) => {
          text += chunk
          if (text === ': open\n\ndata: still open\n\n') resolve('complete')
        })
      })
      return () => outcome
    })
  }

  /** @param open  opens a stream, and returns a function that uses it */
  async #holdIdle(count: number, open: (i: number) => Promise<() => Promise<Outcome>>): Promise<Outcome[]> {
    const notOpened = (error: Error) => async () => `no response: ${error.message}`
    const uses = await withConcurrency(count, 50, (i) => open(i).catch(notOpened))
    await setTimeout(holdMs)
    const plain = await transfer(this.clients, { protocol: 'http', path: '/load/', order: orderOf({}) })
    for (const response of this.services.eventStreams) response.write('data: still open\n\n')
    return [plain, ...(await Promise.all(uses.map((use) => use())))]
  }
}

export function atOnce<T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: Math.ceil(count * loadShare) }, (_, i) => run(i)))
}

export async function withConcurrency<T>(
  count: number,
  concurrency: number,
  run: (i: number) => Promise<T>,
): Promise<T[]> {
  const results: T[] = []
  let next = 0
  const work = async () => {
    while (next < count * loadShare) results.push(await run(next++))
  }
  await Promise.all(Array.from({ length: concurrency }, work))
  return results
}
