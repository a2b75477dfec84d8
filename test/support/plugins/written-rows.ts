// Validates and normalizes a row as the Admin API does on a write, without a datastore.
import { readGateway } from '../../../src/admin/declarative/declarative.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { describeWarning } from '../../../src/model/checks/warnings.ts'
import { messageParts } from '../../../src/model/errors.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity, Fields } from '../../../src/model/schema.ts'
import { maskRow } from '../../../src/model/secrets/masked-row.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import type { ShippedPlugin } from '../../../src/plugins/api/shipped.ts'

export interface Written {
  /** Empty if the row is rejected. */
  readonly row: JsonObject
  /** Empty if the row is valid. */
  readonly refusal: string
  readonly warnings: string
}

const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })

export function entityNamed(name: string): Entity {
  return model.entities.get(name) as Entity
}

export async function writeRow(entity: string, input: JsonObject, isForm = false): Promise<Written> {
  const prepared = await model.prepare(entityNamed(entity), { input, isForm })
  if (prepared.kind !== 'valid')
    return { row: {}, refusal: messageParts(prepared.faults).join('; '), warnings: '' }
  const row = model.show(entityNamed(entity), prepared.row)
  return { row, refusal: '', warnings: prepared.warnings.map(describeWarning).join('; ') }
}

/** The `row` of the result is the configuration. */
export async function writeConfig(name: string, config: JsonObject, isForm = false): Promise<Written> {
  const written = await writeRow('plugins', { name, config }, isForm)
  return { ...written, row: (written.row.config ?? {}) as JsonObject }
}

/** Returns the errors of a configuration file that has this plugin. */
export async function fileErrorsOf(name: string, config: JsonObject): Promise<string> {
  const bytes = Buffer.from(JSON.stringify({ _format_version: '3.0', plugins: [{ name, config }] }))
  const options = { model, environment: {}, fillsAll: false }
  return (await readGateway([{ name: 'kong.json', bytes }], options)).errors.join('; ')
}

/** Returns the string fields of a plugin or an entity that are masked for a read-only token. */
export function maskedStringsOf(subject: ShippedPlugin | Entity): string[] {
  const isEntity = 'fields' in subject
  const given = stringsFor(isEntity ? subject.fields : (subject.schema?.fields.config?.fields ?? {}))
  const shown = isEntity
    ? maskRow(subject, given)
    : (maskRow(entityNamed('plugins'), { name: subject.name, config: given }).config as JsonObject)
  return Object.keys(given).filter((name) => String(shown[name]) !== 'text')
}

function stringsFor(fields: Fields): JsonObject {
  const texts = Object.entries(fields).filter(([, field]) => (field.elements ?? field).type === 'string')
  return Object.fromEntries(texts.map(([name, { elements }]) => [name, elements ? ['text'] : 'text']))
}
