import type { Json } from '../../base/json.ts'
import { Fault } from '../fault.ts'
import { described, identity, integer, record, required, text, withoutEffect } from '../fields.ts'
import { LuaPattern } from '../regex/lua-pattern.ts'
import type { Entity, Fields, Shape } from '../schema.ts'

const fields: Fields = {
  ...identity,
  prefix: described(
    text({
      ...required,
      unique: true,
      unique_across_ws: true,
      match: new LuaPattern('^[a-z][a-z%d-]-[a-z%d]+$'),
      not_one_of: ['env'],
    }),
    'The name by which references address the vault: `{vault://<prefix>/<name>}`.',
  ),
  name: described(
    text(required),
    'The kind of vault. Troop has `env` for environment variables, and `fs` for files.',
  ),
  description: described(text(), 'A note for people.'),
  config: described(
    { type: 'record', abstract: true },
    'The settings of the kind of vault. Both have `prefix`: the text before the name of each variable, or the folder of the files.',
  ),
}

const lifetime = withoutEffect(integer(0, 2 ** 31 - 1), 'nodes notice a changed file by themselves')

/** What each kind of vault has as its `config`, by its name. */
export const vaultTypes: ReadonlyMap<Json, Shape> = new Map<Json, Shape>([
  [
    'env',
    {
      fields: {
        config: record({
          prefix: described(
            text({ match: new LuaPattern('^[%a_-][%a%d_-]*$') }),
            'Text that is put before the name of each environment variable.',
          ),
        }),
      },
    },
  ],
  [
    'fs',
    {
      fields: {
        config: record({
          prefix: described(
            text(),
            'The folder of the files. It must lie below the setting `vault_fs_prefix`, where a relative path starts.',
          ),
          ttl: lifetime,
          neg_ttl: lifetime,
          resurrect_ttl: lifetime,
        }),
      },
    },
  ],
])

export const vaults: Entity = {
  name: 'vaults',
  description:
    'A vault is a source of secrets that Troop does not store. Fields refer to its values as `{vault://<prefix>/<name>}`.',
  plainFields: ['prefix', 'description', 'config.prefix'],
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
