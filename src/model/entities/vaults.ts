import type { Json } from '../../base/json.ts'
import { Fault } from '../fault.ts'
import { identity, record, required, text } from '../fields.ts'
import { LuaPattern } from '../lua-pattern.ts'
import type { Entity, Fields, Shape } from '../schema.ts'

const fields: Fields = {
  ...identity,
  prefix: text({
    ...required,
    unique: true,
    unique_across_ws: true,
    match: new LuaPattern('^[a-z][a-z%d-]-[a-z%d]+$'),
    not_one_of: ['env'],
  }),
  name: text(required),
  description: text(),
  config: { type: 'record', abstract: true },
}

/** What each kind of vault has as its `config`, by its name. */
export const vaultTypes: ReadonlyMap<Json, Shape> = new Map([
  ['env', { fields: { config: record({ prefix: text({ match: new LuaPattern('^[%a_-][%a%d_-]*$') }) }) } }],
])

/** Where values come from that are not stored: `{vault://<prefix>/<name>}`. */
export const vaults: Entity = {
  name: 'vaults',
  whole: true,
  key: 'prefix',
  fields,
  variants: {
    by: 'name',
    shapeOf(name) {
      const type = vaultTypes.get(name)
      return type ? { fields: { ...fields, ...type.fields } } : new Fault('vault-name', name)
    },
  },
}
