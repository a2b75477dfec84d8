import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { schemaViolation } from '../../../../src/model/errors.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import type { Entity } from '../../../../src/model/schema.ts'
import { commonFields, consumerField, defineEntity } from '../../../../src/model/tables/define.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { pluginTypeOf } from '../../../../src/plugins/api/plugin-type.ts'

const masking = definePlugin({
  name: 'masking',
  perConsumer: false,
  config: {
    words: { type: 'array', required: true, check: (words) => ({ value: [...(words as string[]), 'x'] }) },
    mark: { type: 'string', default: '*', pattern: /^.$/ },
    side: { type: 'string', enum: ['left', 'right'] },
    token: { type: 'string', default: ({ random }) => random.hex(4) },
    limits: { type: 'table', each: { most: { type: 'number', whole: true } } },
    log: { type: 'table', fields: { level: { type: 'string', default: 'info' } } },
  },
  checkConfig: ({ side, mark }) => (side === 'left' && mark === '*' ? 'no stars on the left' : undefined),
  phases: {},
})

const badges = definePlugin({
  name: 'badges',
  entities: [
    defineEntity({ name: 'badges', fields: { ...commonFields, consumer_id: consumerField }, lookups: [] }),
  ],
  phases: {},
})

describe('the schema of a custom plugin', () => {
  const model = new GatewayModel({
    plugins: [masking, badges].map(pluginTypeOf),
    clock: systemClock,
    random: systemRandom,
  })

  async function prepare(input: JsonObject, isForm = false): Promise<JsonObject> {
    const prepared = await model.prepare(model.entities.get('plugins') as Entity, { input, isForm })
    if (prepared.kind === 'valid') return prepared.row.config as JsonObject
    return schemaViolation(prepared.faults).body.fields as JsonObject
  }

  it('fills in defaults, also computed ones, and stores the values that checks return', async () => {
    const config = await prepare({ name: 'masking', config: { words: ['a', ' b '] } })
    expect(config.token).match(/^[0-9a-f]{8}$/)
    const values = { words: ['a', 'b', 'x'], mark: '*', side: null, limits: null, log: { level: 'info' } }
    expect(config).deep.equal({ ...values, token: config.token })
  })

  it('converts the strings of forms', async () => {
    const limits = { a: { most: '3' } }
    const config = await prepare({ name: 'masking', config: { words: 'a', limits } }, true)
    expect(config).deep.include({ words: ['a', 'x'], limits: { a: { most: 3 } } })
  })

  const faults: [config: JsonObject, fields: Json][] = [
    [{}, { words: 'required field missing' }],
    [{ words: ['a'], other: 1 }, { other: 'unknown field' }],
    [{ words: ['a'], side: 'up' }, { side: 'expected one of: left, right' }],
    [{ words: ['a'], mark: '**' }, { mark: 'mark has an invalid value' }],
    [{ words: ['a'], limits: { a: { most: 1.5 } } }, { limits: { most: 'expected an integer' } }],
    [{ words: ['a'], side: 'left' }, { '@entity': ['no stars on the left'] }],
  ]
  for (const [config, fields] of faults)
    it(`rejects ${JSON.stringify(config)}`, async () => {
      expect(await prepare({ name: 'masking', config })).deep.equal({ config: fields })
    })

  it('rejects a per-consumer configuration for a plugin that runs before they are known', async () => {
    const consumer = { id: systemRandom.uuid() }
    const fields = await prepare({ name: 'masking', consumer, config: { words: ['a'] } })
    expect(fields).deep.equal({ consumer: 'value must be null' })
  })

  it('rejects a plugin whose rows belong to Kong 0.8 consumers', async () => {
    expect(await prepare({ name: 'badges' })).deep.equal({
      name: 'this plugin stores data for the consumers of APIs, so it only works with APIs',
    })
  })
})
