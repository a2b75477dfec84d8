// The type of a configuration, derived from its field table.
import type { JsonObject } from '../../base/json.ts'
import type { TableField, TableFields } from '../../model/tables/define.ts'

/**
 * A validated configuration. Fields without `required` and `default` are optional. A table whose fields are
 * not literal types holds any JSON.
 */
export type ConfigOf<F extends TableFields> = string extends keyof F
  ? JsonObject
  : { readonly [Name in keyof F as IsSure<F[Name]> extends true ? Name : never]: ValueOf<F[Name]> } & {
      readonly [Name in keyof F as IsSure<F[Name]> extends true ? never : Name]?: ValueOf<F[Name]>
    }

type ValueOf<F extends TableField> = F extends { readonly type: 'number' | 'timestamp' }
  ? number
  : F extends { readonly type: 'boolean' }
    ? boolean
    : F extends { readonly type: 'array' }
      ? readonly WordOf<F>[]
      : F extends { readonly type: 'table' }
        ? TableOf<F>
        : WordOf<F>

/** The type of a string field: the union of its `enum` values, or else `string`. */
type WordOf<F extends TableField> = F extends { readonly enum: readonly (infer Word extends string)[] }
  ? Word
  : string

type TableOf<F extends TableField> = F extends { readonly fields: infer Inner extends TableFields }
  ? ConfigOf<Inner>
  : F extends { readonly each: infer Each extends TableFields }
    ? { readonly [key: string]: ConfigOf<Each> }
    : JsonObject

/** True if the field always has a value: it is required, or has a default that is never undefined. */
type IsSure<F extends TableField> = F extends { readonly required: true }
  ? true
  : F extends { readonly default: infer Given }
    ? Given extends (...args: never[]) => infer Made
      ? undefined extends Made
        ? false
        : true
      : true
    : false
