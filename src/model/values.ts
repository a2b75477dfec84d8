// The type of a valid row, derived from its table of fields.
import type { Json, JsonObject } from '../base/json.ts'
import type { Field, Fields } from './schema.ts'

/** Fields that are not `required` can be null. */
export type ValuesOf<Table extends Fields> = { readonly [Name in keyof Table]: ValueOf<Table[Name]> }

/**
 * A row as it is stored (stored.ts). A field that can be null can also be absent, since the rows of older
 * versions lack the newer columns.
 */
export type RowOf<Table extends Fields> = Merged<
  {
    readonly [Name in keyof Table as Table[Name] extends AlwaysSet ? Name : never]: ColumnOf<Table[Name]>
  } & {
    readonly [Name in keyof Table as Table[Name] extends AlwaysSet ? never : Name]?: ColumnOf<
      Table[Name]
    > | null
  }
>

type AlwaysSet = { readonly required: true } | { readonly auto: true } | { readonly abstract: true }

/** Flattens an intersection into one object type, so that editors and errors show its fields. */
type Merged<Parts> = { [Name in keyof Parts]: Parts[Name] }

/** A reference is stored as the id of the other row. */
type ColumnOf<F extends Field> = F extends { readonly type: 'foreign' }
  ? string
  : F extends { readonly abstract: true }
    ? JsonObject
    : F extends { readonly elements: { readonly fields: infer Inner extends Fields } }
      ? readonly RowOf<Inner>[]
      : PlainOf<F>

type ValueOf<F extends Field> = F extends { readonly required: true } ? PlainOf<F> : PlainOf<F> | null

type PlainOf<F extends Field> = F extends { readonly one_of: readonly (infer Word extends Json)[] }
  ? Word
  : F extends { readonly type: 'string' }
    ? string
    : F extends { readonly type: 'integer' | 'number' }
      ? number
      : F extends { readonly type: 'boolean' }
        ? boolean
        : F extends { readonly type: 'array' | 'set'; readonly elements: infer Element extends Field }
          ? readonly PlainOf<Element>[]
          : F extends { readonly type: 'map'; readonly values: infer Value extends Field }
            ? { readonly [key: string]: PlainOf<Value> }
            : F extends { readonly type: 'record'; readonly fields: infer Inner extends Fields }
              ? ValuesOf<Inner>
              : Json
