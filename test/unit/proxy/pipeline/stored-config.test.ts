import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { list, record, text } from '../../../../src/model/fields.ts'
import { withVaultValues } from '../../../../src/model/secrets/vault-values.ts'
import { definePlugin, type Phases } from '../../../../src/plugins/api/plugin.ts'
import type { ShippedPlugin } from '../../../../src/plugins/api/shipped.ts'
import { completeConfig, findConfigProblem } from '../../../../src/proxy/pipeline/stored-config.ts'

describe('a stored configuration', () => {
  const nothing = () => undefined
  const reference = '{vault://env/a}'
  const fields = {
    url: text({ referenceable: true }),
    key: text({ encrypted: true }),
    mode: text({ default: 'a' }),
  }
  const plugin: ShippedPlugin = {
    ...definePlugin({ name: 'a', phases: {} }),
    schema: { fields: { config: record(fields) } },
  }

  it('gets the defaults that it lacks, and otherwise stays the same object', () => {
    const complete = completeConfig(plugin, { url: 'u' })
    expect(complete).deep.equal({ url: 'u', key: null, mode: 'a' })
    expect(completeConfig(plugin, complete)).equal(complete)
  })

  describe('with a reference that has no value', () => {
    const faultOf = (phases?: Phases, more: Partial<ShippedPlugin> = {}, config: JsonObject = {}) =>
      findConfigProblem(
        { ...plugin, ...more },
        { ...config, url: reference },
        { ...config, url: null },
        phases,
      )

    it('rejects requests if the plugin has a phase that can change them', () => {
      for (const phase of ['certificate', 'preread', 'rewrite', 'access', 'headers'])
        expect(faultOf({ [phase]: nothing }), phase).include({ closes: true })
      expect(faultOf()?.reason).match(/^url \w/)
    })

    it('lets requests pass a logger, a fault-tolerant limit, and a plugin that does not need the field', () => {
      expect(faultOf({ log: nothing })).equal(undefined)
      expect(faultOf(undefined, { streams: 'logs' })).equal(undefined)
      expect(faultOf(undefined, {}, { fault_tolerant: true })).equal(undefined)
      expect(faultOf(undefined, { needsReference: (path) => path !== 'url' })).equal(undefined)
    })
  })

  it('rejects requests if a reference inside a string has no value', () => {
    const embeds = { referencesIn: () => [reference], value: text() }
    const stored = { lines: [`Bearer ${reference}`] }
    const faultWith = (value: string | null) =>
      findConfigProblem(
        plugin,
        stored,
        withVaultValues(stored, { lines: list(text({ embeds })) }, () => value),
      )
    expect(faultWith('key')).equal(undefined)
    expect(faultWith(null)).deep.equal({ reason: `${reference} has no valid value`, closes: true })
  })

  describe('with a secret that cannot be used', () => {
    const cases: [
      title: string,
      closes: boolean,
      more: Partial<ShippedPlugin>,
      phases?: Phases,
      config?: JsonObject,
    ][] = [
      ['a plugin with an access phase', true, {}, { access: nothing }],
      ['a guard of streams', true, {}, { preread: nothing }],
      ['a logger', false, { foresees: true }, { log: nothing }],
      ['a limit, which reports its own failure', false, {}, { access: nothing }, { fault_tolerant: false }],
      ['a guard that is not open', true, { foresees: true }],
      ['an authentication plugin that is not open', true, { authenticates: 'key' }],
      ['any other plugin that is not open', false, {}],
      ['a logger that rejects the configuration', true, { checkStored: () => 'no' }, { log: nothing }],
    ]
    for (const [title, closes, more, phases, config] of cases)
      it(`${closes ? 'refuses' : 'does not refuse'} the requests of ${title}`, () => {
        const stored = { ...config, key: reference }
        const fault = findConfigProblem({ ...plugin, ...more }, stored, stored, phases)
        expect(fault)
          .include({ closes })
          .and.property('reason')
          .match(/^key \w/)
      })
  })
})
