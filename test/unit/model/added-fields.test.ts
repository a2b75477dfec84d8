import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { record } from '../../../src/model/fields.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'

describe('a field that was added to a released plugin', () => {
  const guard = {
    name: 'guard',
    fields: { config: record({ is_strict: { type: 'boolean', default: true, isAdded: true } }) },
  }
  const model = new GatewayModel({
    plugins: [...pluginTypes([]), guard],
    clock: systemClock,
    random: systemRandom,
  })
  const plugins = model.entities.get('plugins') as Entity

  async function store(name: string, config: JsonObject, old?: Row): Promise<Row> {
    const prepared = await model.prepare(plugins, { input: { name, config }, ...(old && { old }) })
    if (prepared.kind !== 'valid') throw new Error(`the write is ${prepared.kind}`)
    return prepared.row
  }

  it('is stored only while it is set, so that older nodes can change the plugin', async () => {
    const name = 'opentelemetry'
    const plain = await store(name, { traces_endpoint: 'http://collector.test/v1/traces' })
    expect(plain.config).not.to.have.property('sampling_strategy')
    expect(model.show(plugins, plain).config).to.include({ sampling_strategy: null })

    const strategy = { sampling_strategy: 'parent_probability_fallback' }
    const set = await store(name, strategy, plain)
    expect(model.show(plugins, set).config).to.include(strategy)
    expect((await store(name, { sampling_strategy: null }, set)).config).to.deep.equal(plain.config)
  })

  it('stores each value except its default, and shows the default in replies', async () => {
    for (const is_strict of [true, false, null]) {
      const row = await store('guard', { is_strict })
      expect(row.config).to.deep.equal(is_strict ? {} : { is_strict })
      expect(model.show(plugins, row).config).to.deep.equal({ is_strict })
    }
  })
})
