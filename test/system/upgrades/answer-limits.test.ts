// A node of 0.7.0 runs the budgets that a current node has written.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { patientCluster } from '../../support/node/node-process.ts'
import { checkOutRelease, releases } from '../../support/node/released-checkout.ts'
import { chat, ScriptedModel } from '../../support/plugins/scripted-model.ts'

describe('the fields of ai-budget in a cluster with a 0.7.0 node @slow', () => {
  it("do not change the old node's output limit of 1,024 tokens, and never stop it from serving", async function () {
    await using resources = new AsyncDisposableStack()
    const { dir: checkout } = resources.adopt(await checkOutRelease(this, releases['0.7.0']), (made) =>
      made.remove(),
    )
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    await group.database.query('drop schema public cascade; create schema public')
    const model = new ScriptedModel(group.upstream)
    const old = await group.start({ cluster: patientCluster }, { checkout })
    const current = await group.start({ cluster: patientCluster })
    await current.askGateway('POST', '/services', { name: 'model', url: group.upstream.url })
    const cases: [JsonObject, ofOld: number | null, ofCurrent: number | undefined][] = [
      [{}, 1024, undefined],
      [{ max_tokens: 9, file_tokens: 5000 }, 9, 9],
      [{ file_tokens: 5000, include_usage: false }, null, undefined],
    ]
    for (const [index, [fields, ...limits]] of cases.entries()) {
      const name = `case-${index}`
      await current.askGateway('POST', '/services/model/routes', { name, paths: [`/${name}`] })
      const config = { year: 5000, ...fields }
      await current.askGateway('POST', `/routes/${name}/plugins`, { name: 'ai-budget', config })
      for (const node of [old, current]) {
        const request = { method: 'POST', body: JSON.stringify(chat) }
        expect((await node.call(`/${name}/v1/chat/completions`, request)).status, name).equal(200)
      }
      expect(model.prompts.splice(0).map(({ max_tokens }) => max_tokens)).deep.equal(limits)
    }
  })
})
