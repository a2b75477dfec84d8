// Lists each field, of Kong 3 and Kong 0.8 entities and plugins, that is fully or partly masked for a
// read-only token. It calls the masking functions themselves, and is independent of the keyring.
import { systemClock } from '../../../src/base/clock.ts'
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { users } from '../../../src/model/entities/users.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Field, Fields } from '../../../src/model/schema.ts'
import { maskConfig, maskRow } from '../../../src/model/secrets/masked-row.ts'
import { columnsForReaders, configForReaders } from '../../../src/model/secrets/masked-table.ts'
import { tableOf } from '../../../src/model/stored.ts'
import type { TableFields } from '../../../src/model/tables/define.ts'
import { maskTable } from '../../../src/model/tables/masks.ts'
import { entitiesOf, pluginTypes } from '../../../src/node/host/plugins.ts'
import { type ShippedPlugin, traitsKey } from '../../../src/plugins/api/shipped.ts'

export interface MaskedField {
  readonly table: string
  /** Set for a field of a plugin's `config`. */
  readonly plugin?: string
  /** The path of the field, starting with the column name. */
  readonly path: readonly string[]
}

/** A path, and a row that has a string at only that path. */
type Probe = readonly [path: readonly string[], row: JsonObject]

/** Some masks hide only the value of a pair, or the query of a URL. */
const probeText = 'name:http://host/?probe'

export function maskedFields(): MaskedField[] {
  const types = pluginTypes([])
  const model = new GatewayModel({ plugins: types, clock: systemClock, random: systemRandom })
  const entities = [...model.entities.values(), users]
  const apiTables = entitiesOf(kong08Plugins).filter(
    ({ name, fields }) => !name.startsWith('gateway_') && 'id' in fields,
  )
  const ofConfig = (table: string, plugin: string) => (path: readonly string[]) => ({
    table,
    plugin,
    path: ['config', ...path],
  })
  return [
    ...entities.flatMap((entity) =>
      maskedPaths(probesOf(entity.fields), (row) => maskRow(entity, row)).map((path) => ({
        table: tableOf(entity).name,
        path,
      })),
    ),
    ...types.flatMap(({ name, traits, fields: { config: { fields = {} } = {} } }) =>
      maskedPaths(probesOf(fields), (row) => maskConfig(traits, fields, row)).map(
        ofConfig('gateway_plugins', name),
      ),
    ),
    ...apiTables.flatMap((table) =>
      maskedColumns(columnsForReaders(table)).map((path) => ({ table: table.name, path })),
    ),
    ...kong08Plugins.flatMap(({ name, config, [traitsKey]: traits }: ShippedPlugin) =>
      maskedColumns(configForReaders(traits, config)).map(ofConfig('plugins', name)),
    ),
  ]
}

function maskedPaths(probes: readonly Probe[], mask: (row: JsonObject) => JsonObject): (readonly string[])[] {
  return probes.filter(([, row]) => !JSON.stringify(mask(row)).includes('probe')).map(([path]) => path)
}

function maskedColumns(fields: TableFields): (readonly string[])[] {
  return maskedPaths(probesOfTable(fields), (row) => maskTable(fields, row))
}

function probesOf(fields: Fields): Probe[] {
  const valuesOf = (field: Field): (readonly [readonly string[], Json])[] => {
    if (field.fields) return probesOf(field.fields)
    if (field.elements) return valuesOf(field.elements).map(([path, value]) => [path, [value]])
    if (field.type === 'map')
      return valuesOf(field.values ?? { type: 'string' }).map(([path, value]) => [path, { name: value }])
    return field.type === 'string' && !field.one_of ? [[[], probeText]] : []
  }
  return Object.entries(fields).flatMap(([name, field]) =>
    valuesOf(field).map(([path, value]): Probe => [[name, ...path], { [name]: value }]),
  )
}

function probesOfTable(fields: TableFields): Probe[] {
  return Object.entries(fields).flatMap(([name, field]): Probe[] => {
    if (field.fields)
      return probesOfTable(field.fields).map(([path, row]) => [[name, ...path], { [name]: row }])
    if (field.each)
      return probesOfTable(field.each).map(([path, row]) => [[name, ...path], { [name]: { name: row } }])
    if (field.enum || !['string', 'url', 'array', 'table'].includes(field.type)) return []
    return [[[name], { [name]: field.type === 'array' ? [probeText] : probeText }]]
  })
}
