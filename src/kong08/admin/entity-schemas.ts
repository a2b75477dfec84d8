// OpenAPI schemas of the entities, by the names that routes refer to. For `apis`: `apis`, `apis-list`,
// `apis-new`, `apis-change`, `apis-new-form` and `apis-change-form`.

import {
  type Body,
  count,
  type JsonSchema,
  objectOf,
  schemaRef,
  text,
} from '../../admin/server/admin-operation.ts'
import type { Table, TableFields } from '../../model/tables/define.ts'
import type { Shape } from '../../model/tables/validate.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { plugin } from '../entities/plugin.ts'
import { bodySchema, formSchema, type Purpose, rowSchema } from './field-schemas.ts'
import { PluginShapes } from './plugin-shapes.ts'

export function entitySchemas(
  entities: readonly Table[],
  plugins: readonly Plugin[],
): Readonly<Record<string, JsonSchema>> {
  const pluginShapes = configurationShapes(plugins)
  const schemas = entities.map((entity) => {
    const shapes = entity === plugin ? pluginShapes : [entity]
    const bodies = (purpose: Purpose) =>
      shapes.map((shape) => bodySchema(shape, purpose, [ownerColumn(entity)]))
    const newBodies = bodies('create')
    const changeBodies = bodies('change')
    const rows = shapes.map(({ fields }) => rowSchema(fields, entity.expires))
    return {
      [entity.name]: anyOf(entity === plugin ? [...rows, unknownPluginRow(plugins)] : rows),
      [`${entity.name}-list`]: listSchema(entity),
      [`${entity.name}-new`]: anyOf(newBodies),
      [`${entity.name}-new-form`]: anyOf(newBodies.map(formSchema)),
      [`${entity.name}-change`]: anyOf(changeBodies),
      [`${entity.name}-change-form`]: anyOf(changeBodies.map(formSchema)),
    }
  })
  return Object.assign({}, ...schemas)
}

/** Refers to the schemas of a request body. `rule` is a further schema that JSON and forms must match. */
export function bodyOf(entity: Table, purpose: 'new' | 'change', rule?: JsonSchema): Body {
  const name = `${entity.name}-${purpose}`
  const withRule = (schema: JsonSchema): JsonSchema => (rule ? { allOf: [schema, rule] } : schema)
  return { json: withRule(schemaRef(name)), form: withRule(schemaRef(`${name}-form`)) }
}

/**
 * The column of the owner, which some paths set. Bodies must contain it on all others. Empty without an
 * owner.
 */
export function ownerColumn(entity: Table): string {
  return entity.owner?.column ?? ''
}

/** One shape per plugin, with its name and its own `config` fields. */
function configurationShapes(plugins: readonly Plugin[]): Shape[] {
  const shapes = new PluginShapes(plugins)
  return plugins.map(({ name, perConsumer }) => {
    const { consumer_id, ...fields } = shapes.fieldsOf({ name })
    const pluginFields: TableFields = { ...fields, name: { ...plugin.fields.name, enum: [name] } }
    return { fields: perConsumer && consumer_id ? { ...pluginFields, consumer_id } : pluginFields }
  })
}

/** A configuration of a plugin that only other nodes have. */
function unknownPluginRow(plugins: readonly Plugin[]): JsonSchema {
  const { properties, ...row } = rowSchema(plugin.fields)
  const name = { ...text, not: { enum: plugins.map(({ name }) => name) } }
  return { ...row, properties: { ...(properties as Record<string, JsonSchema>), name } }
}

function listSchema(entity: Table): JsonSchema {
  const { properties, ...list } = objectOf({
    data: { type: 'array', items: schemaRef(entity.name) },
    total: { ...count, description: 'the number of matching entities across all pages' },
  })
  const next = { ...text, format: 'uri', description: 'the next page; absent on the last page' }
  return { ...list, properties: { ...(properties as Record<string, JsonSchema>), next } }
}

/** Without alternatives the schema matches nothing. */
function anyOf(schemas: readonly JsonSchema[]): JsonSchema {
  const [first, ...others] = schemas
  if (first === undefined) return { not: {} }
  return others.length === 0 ? first : { anyOf: schemas }
}
