// The quick part of memory/promotion.test.ts.
import { expect } from 'chai'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'
import { PromotionTrial } from '../memory/promotion-cases.ts'

describe('the bytes that a request promotes', () => {
  const resources = new AsyncDisposableStack()
  let trial: PromotionTrial

  before(async function () {
    trial = await PromotionTrial.start(this, resources)
  })
  after(() => resources.disposeAsync())

  it('have a case for each shipped plugin', () => {
    const tried = trial.cases.flatMap(({ sample }) => sample.plugins.map(({ name }) => name))
    expect(gatewayPlugins.map(({ name }) => name).filter((name) => !tried.includes(name))).to.deep.equal([])
  })

  it('are few if a plugin reads its body or its prompt @slow', async () => {
    expect(await trial.findSurvivors(/^(request-validator|ai-prompt-guard)$/)).to.deep.equal([])
  })
})
