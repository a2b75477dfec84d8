// Builds entities of Kong 3's model from the tables that a custom plugin declares for the consumers of
// routes. Admin routes, schemas, OpenAPI and files follow from these as from any other entity. As with a
// plugin's `config`, the field table has the final say in validation.
import { isObject, type JsonObject, mapObject, type Row } from '../../base/json.ts'
import { systemRandom } from '../../base/random.ts'
import { RecordFaults } from '../../model/fault.ts'
import { credential, to } from '../../model/fields.ts'
import type { Entity, Field, HashedField } from '../../model/schema.ts'
import { isForRoutes, type Table, type TableField } from '../../model/tables/define.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { validate, type WriteMode } from '../../model/tables/validate.ts'
import { fieldOf, toRecordErrors } from './table-fields.ts'

/** @param tables  all tables of one plugin, in the order that references need */
export function entitiesOfTables(tables: readonly Table[]): readonly Entity[] {
  const chosen = tables.filter(isForRoutes)
  const names = chosen.map(({ name }) => name)
  return chosen.map((table) => entityOf(table, names))
}

/** @param siblings  the names of the plugin's entities, to which this one can refer */
function entityOf(table: Table, siblings: readonly string[]): Entity {
  const { name, help, alias, owner, collection, once, expires, issued, logged = true } = table
  const declaredFields = Object.entries(table.fields).filter(
    ([column]) => !(column in credential) && column !== expires,
  )
  const fields = declaredFields.map(([column, field]) => [column, modelField(field, siblings)] as const)
  const hashed = declaredFields.flatMap(([column, { seal }]) => (seal ? [hashedField(column, seal)] : []))[0]
  const shape = { ...table, fields: Object.fromEntries(declaredFields) }
  const path = owner?.path ?? name
  return {
    name,
    table,
    fields: { ...credential, ...Object.fromEntries(fields) },
    paths: { all: collection?.path ?? path, owned: path },
    secrets: declaredFields.filter(([, { secret, seal }]) => secret || seal).map(([column]) => column),
    ...(help !== undefined && { description: help }),
    ...(alias !== undefined && { key: alias }),
    ...(once && { uniqueTogether: [once] }),
    ...(expires !== undefined && { expires: true }),
    ...(hashed && { hashed }),
    ...((issued || !logged) && { isIssued: true }),
    ...(!logged && { isLogged: false }),
    async checkOthers(given, _references, stored) {
      const task: WriteMode = stored
        ? { mode: 'replace', current: flatten(shape, stored) }
        : { mode: 'create' }
      const result = convert(shape, given, task)
      return result instanceof RecordFaults ? result : undefined
    },
    normalize(row) {
      const result = convert(shape, row, { mode: 'create' })
      if (result instanceof RecordFaults) return row
      return {
        ...row,
        ...mapObject(result, (value, column) => (table.fields[column]?.references ? undefined : value)),
      }
    },
  }
}

function modelField(field: TableField, siblings: readonly string[]): Field {
  const { references = '', restricts, required = false, unique, default: defaultValue } = field
  if (references.startsWith('gateway_') || siblings.includes(references))
    return to(references.replace(/^gateway_/, ''), { required, ...(!restricts && { on_delete: 'cascade' }) })
  // Hashing a vault reference would make the reference text itself the secret. So a field with `seal` (a hash
  // function) rejects references, as all secrets do.
  const derived = { ...fieldOf(field), ...(unique && { unique }), ...(field.seal && { encrypted: true }) }
  if (typeof defaultValue !== 'function') return derived
  return { ...derived, auto: true, generate: (values, random) => defaultValue({ values, random }) ?? null }
}

/**
 * Only the plugin could distinguish its hashes from plain secrets, so a file has to state which one it
 * contains.
 */
function hashedField(name: string, seal: HashedField['hash']): HashedField {
  return {
    name,
    isUsed: () => true,
    isHash: () => false,
    isForeignHash: () => true,
    hash: seal,
    isSecretOf: async (row, text, isHash) => row[name] === (isHash ? text : await seal(text, systemRandom)),
  }
}

function convert(shape: Table, row: JsonObject, task: WriteMode): Row | RecordFaults {
  try {
    return validate(shape, flatten(shape, row), task, systemRandom)
  } catch (error) {
    if (!(error instanceof ValidationError)) throw error
    return toRecordErrors(error, 'message')
  }
}

/**
 * Returns the values of the fields of `shape` as Postgres has them: a reference is the id of the other row.
 */
function flatten({ fields }: Table, row: JsonObject): Row {
  return mapObject(row, (value, column) => {
    if (!Object.hasOwn(fields, column)) return undefined
    return fields[column]?.references && isObject(value) ? value.id : value
  })
}
