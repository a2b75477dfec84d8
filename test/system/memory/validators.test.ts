// The largest OpenAPI documents and the costliest bodies must neither kill a small node nor block its worker,
// also when the document is edited or the node restarts. The test prints the longest event loop iteration of
// each step.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect } from 'chai'
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { requireMemoryLimits } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { eventually } from '../../support/wait.ts'
import { Bystander } from './bystander.ts'
import { type CostlyCall, costlyCalls, costlyDocument } from './costly-api.ts'
import { describeSize, LimitedNode, programUnderTest, sizes } from './limited-node.ts'
import { LoopIterationRecorder } from './loop-iteration-recorder.ts'
import { post } from './post.ts'
import { Services } from './services.ts'
import { tally } from './transfer.ts'

const turnMsMax = 500

/** The limit also covers the kernel's memory for the node's processes, which the samples leave out. */
const kernelBytes = 10 * 2 ** 20

const formats = {
  '2 MiB of JSON': () => textOf(2 * 2 ** 20, JSON.stringify),
  '512 KiB of YAML': () => textOf(512 * 1024, (document) => stringify(document)),
}

const smallCall = { operation: 'everything', body: '{"id":1}', status: 200 }

for (const size of sizes.filter(({ limitMb }) => limitMb === 256))
  describe(`oas-validation on a node in ${describeSize(size)}`, () => {
    const suiteReleases = new AsyncDisposableStack()
    let releases: AsyncDisposableStack
    let program: Launch
    let node: LimitedNode
    let turns: LoopIterationRecorder
    let calls: Record<string, CostlyCall>
    let documents: Record<string, string>

    before(async function () {
      requireMemoryLimits(this)
      program = await programUnderTest(this, suiteReleases)
      // This blocks for seconds, in which a running node could close the test's idle connections.
      calls = costlyCalls()
      documents = Object.fromEntries(Object.entries(formats).map(([name, write]) => [name, write()]))
    })
    beforeEach(async () => {
      releases = new AsyncDisposableStack()
      turns = await LoopIterationRecorder.make(releases)
      const service = createServer({ keepAliveTimeout: 0 }, (request, response) =>
        request.resume().on('end', () => response.end()),
      )
      await once(service.listen(0, '127.0.0.1'), 'listening')
      releases.defer(() => void service.close())
      node = await LimitedNode.start({ ...program, env: turns.env }, size, releases)
      await node.addRoute('api', `http://127.0.0.1:${(service.address() as AddressInfo).port}`)
    })
    afterEach(() => releases?.disposeAsync())
    after(() => suiteReleases.disposeAsync())

    const send = ({ operation, body }: CostlyCall) =>
      post(`${node.process.proxy}/api/${operation}`, { type: 'application/json', bytes: Buffer.from(body) })

    /**
     * Prints the figures of the step that has just ended, and returns the worker's longest event loop
     * iteration.
     */
    async function endStep(step: string): Promise<number> {
      expect(node.isKilled, `killed by ${step}`).to.equal(false)
      // An iteration is recorded in the next one, which has passed once the worker has responded to two
      // requests.
      for (let count = 0; count < 2; count++) await node.process.call('/none')
      const { workerMs, agentMs } = await turns.take()
      console.log(`      ${step}: worker ${workerMs} ms, agent ${agentMs} ms; ${await node.peak()}`)
      return workerMs
    }

    /** Returns the worker's longest event loop iteration. */
    async function sendAlone(step: string, call: CostlyCall): Promise<number> {
      const outcome = await send(call)
      const turnMs = await endStep(`${step} (${outcome})`)
      // With such a document loaded, the node may lack the memory for the widest bodies.
      const mayLackRoom = call.body.length > 256 * 1024
      expect(outcome, step).to.be.oneOf([String(call.status), ...(mayLackRoom ? ['503'] : [])])
      return turnMs
    }

    /** Other programs can stretch even CPU time, through shared caches, so the best try counts. */
    async function expectQuick(step: string, call: CostlyCall): Promise<void> {
      let turnMs = Infinity
      for (let tries = 0; tries < 3 && turnMs >= turnMsMax; tries++) turnMs = await sendAlone(step, call)
      expect(turnMs, `the longest turn for ${step}`).to.be.below(turnMsMax)
    }

    /** One event loop iteration can handle several of these requests, so its length is only printed. */
    async function sendAtOnce(step: string, crowd: readonly CostlyCall[]): Promise<void> {
      const outcomes = await Promise.all(crowd.map(send))
      await endStep(`${step} ${JSON.stringify(tally(outcomes))}`)
      const wrong = outcomes.filter(
        (outcome, at) => outcome !== '503' && Number(outcome) !== crowd[at]?.status,
      )
      expect(wrong, step).to.deep.equal([])
    }

    async function edit(changes: JsonObject): Promise<void> {
      const { status, text } = await node.process.askGateway('PATCH', '/plugins/api', changes)
      // The Admin API rejects a large write while the memory for it is not free.
      if (status !== 200) expect(text).to.include('more than is free now')
      // The new document may have to wait until the memory of the old one is free.
      await eventually(async () => expect(await send(smallCall)).to.equal('200'))
      await endStep(`an edit (${status}) and a request`)
    }

    async function restart(): Promise<void> {
      node.process.signal('SIGTERM')
      await node.process.ended()
      await node.process.launch()
      await endStep('a restart')
    }

    // Without earlier load, the node is more likely to accept the edits.
    it('stays clear of the limit while it edits and deletes the largest document', async () => {
      const api_spec = documents['2 MiB of JSON'] as string
      await node.add('/routes/api/plugins', {
        name: 'oas-validation',
        instance_name: 'api',
        config: { api_spec },
      })
      await sendAlone('the first request', smallCall)
      await edit({ config: { api_spec: api_spec.replace('3.0.3', '3.0.4') } })
      await edit({ tags: ['edited'] })
      expect((await node.process.askGateway('DELETE', '/plugins/api')).status).to.equal(204)
      await endStep('the deletion')
      expect((await node.peakUse()).unreclaimable).to.be.below(node.group.limitBytes - kernelBytes)
      await node.expectUnharmed()
    })

    it('stays clear of the limit while it validates the largest documents beside a loaded one', async () => {
      const api_spec = documents['2 MiB of JSON'] as string
      await node.add('/routes/api/plugins', { name: 'oas-validation', config: { api_spec } })
      await sendAlone('the first request', smallCall)
      const validate = async (document: string) => {
        const plugin = { name: 'oas-validation', config: { api_spec: document.replace('3.0.3', '3.0.4') } }
        const { status, text } = await node.process.askGateway('POST', '/schemas/plugins/validate', plugin)
        if (status !== 200) expect(text).to.include('more than is free now')
        return status
      }
      await endStep(`validations (${await Promise.all(Object.values(documents).map(validate))})`)
      expect((await node.peakUse()).unreclaimable).to.be.below(node.group.limitBytes - kernelBytes)
      await node.expectUnharmed()
    })

    for (const format of Object.keys(formats))
      it(`survives expensive bodies, an edit and a restart with ${format}`, async () => {
        const crowd = Object.values(calls)
        const api_spec = documents[format] as string
        const bystander = await Bystander.start(node, (await Services.start(releases)).url, ['keep-alive'])
        releases.defer(() => bystander.stop())
        await endStep('the start')

        const plugin = { name: 'oas-validation', instance_name: 'api', config: { api_spec } }
        await node.add('/routes/api/plugins', plugin)
        expect(await endStep('the write')).to.be.below(turnMsMax)
        const firstMs = await sendAlone('the first request', smallCall)
        for (const [name, call] of Object.entries(calls)) await expectQuick(name, call)
        await sendAtOnce('all at once', [...crowd, ...crowd])

        await edit({ config: { api_spec: api_spec.replace('3.0.3', '3.0.4') } })
        await bystander.stop()
        expect(tally(bystander.failures), bystander.summary).to.deep.equal({})
        await node.expectUnharmed()

        await restart()
        await sendAtOnce('all at once after a restart', crowd)
        await expectQuick('a request after them', smallCall)
        await node.expectUnharmed()

        if (firstMs < turnMsMax) return
        await restart()
        expect(await sendAlone('the first request again', smallCall)).to.be.below(turnMsMax)
      })
  })

function textOf(lengthMax: number, write: (document: JsonObject) => string): string {
  return write(costlyDocument(lengthMax, (document) => write(document).length))
}
