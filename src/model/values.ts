// The type of a valid row, derived from its table of fields.
import type { Json } from '../base/json.ts'
import type { Field, Fields } from './schema.ts'

/** Fields that are not `required` can be null. */
export type ValuesOf<Table extends Fields> = { readonly [Name in keyof Table]: ValueOf<Table[Name]> }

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
