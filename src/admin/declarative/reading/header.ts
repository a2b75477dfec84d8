// Reads the header of a file: the top-level keys that are not lists of entities, such as `_format_version`.
import { isObject, type JsonObject } from '../../../base/json.ts'
import { checkRecord } from '../../../model/checks/check.ts'
import { tag } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import { flag, record, required, set, text } from '../../../model/fields.ts'
import { fillRow } from '../../../model/row.ts'
import type { Field, Fields } from '../../../model/schema.ts'
import { type Member, type Members, membersOf } from '../yaml/source-locations.ts'
import type { Report } from './report.ts'
import { coerceScalars } from './scalar-types.ts'

export interface Header {
  readonly version: string
  /** The file's `select_tags`, which are added to each of its entities. */
  readonly tags: readonly string[]
  /** Whether the file already has hashes for the secrets that are stored hashed (`_transform: false`). */
  readonly isHashed?: boolean
  readonly defaults: Members
  readonly pluginConfigs: Members
}

const map: Field = { type: 'map' }

const maskedExportMessage =
  'this file was exported with a read-only token, so its secrets are masked as ******'

export const headerFields: Fields = {
  _format_version: text({ ...required, one_of: ['1.1', '2.1', '3.0'] }),
  _transform: flag(true),
  _secrets_masked: { type: 'boolean', eq: null, fault: new Fault('plugin', maskedExportMessage) },
  _comment: text(),
  _ignore: { type: 'array' },
  _info: record({
    select_tags: set(text({ format: tag })),
    defaults: record({ service: map, route: map, upstream: map, target: map }),
    default_lookup_tags: map,
  }),
  _plugin_configs: map,
  _workspace: text({
    eq: 'default',
    fault: new Fault('plugin', 'this gateway only has the default workspace'),
  }),
  _konnect: map,
  // other-rows.ts reads this section.
  _rows: map,
  // Kong exports its cluster id here. The list is accepted and ignored.
  parameters: { type: 'array' },
}

/**
 * @param root   the file's top-level map, merged with the maps of the other files
 * @param kinds  the names of the entity lists, which are not part of the header
 */
export function readHeader(root: Member, kinds: readonly string[], report: Report): Header {
  const own = root.value as JsonObject
  const given = Object.fromEntries(Object.entries(own).filter(([name]) => !kinds.includes(name)))
  const row = fillRow(headerFields, coerceScalars(headerFields, given, root), () => null)
  const errors = checkRecord({ fields: headerFields }, row, { isUpdate: false })
  if (errors) report.addValidationErrors(errors, headerFields, root, undefined, kinds)
  const { select_tags: tags } = row._info as JsonObject
  return {
    version: String(row._format_version),
    tags: Array.isArray(tags) ? tags : [],
    isHashed: row._transform === false,
    defaults: mapIn(membersOf(root).get('_info'), 'defaults'),
    pluginConfigs: mapIn(root, '_plugin_configs'),
  }
}

/**
 * Returns the members of a YAML map in the header, such as `_plugin_configs`. Returns no members if the value
 * is not a map.
 */
function mapIn(container: Member | undefined, name: string): Members {
  const member = membersOf(container).get(name)
  return membersOf(isObject(member?.value) ? member : undefined)
}
