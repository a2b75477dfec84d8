// The type of a configuration, derived from its field table.
import type { JsonObject } from '../base/json.ts'
import type { Field, Fields } from '../tables/define.ts'

/**
 * A validated configuration. Fields without `required` and `default` are optional. A table whose fields are not literal
 * types holds any JSON.
 */
export type ConfigOf<F extends Fields> = string extends keyof F
  ? JsonObject
  : { readonly [Name in keyof F as IsSure<F[Name]> extends true ? Name : never]: ValueOf<F[Name]> } & {
      readonly [Name in keyof F as IsSure<F[Name]> extends true ? never : Name]?: ValueOf<F[Name]>
    }

type ValueOf<F extends Field> = F extends { readonly type: 'number' | 'timestamp' }
  ? number
  : F extends { readonly type: 'boolean' }
    ? boolean
    : F extends { readonly type: 'array' }
      ? readonly WordOf<F>[]
      : F extends { readonly type: 'table' }
        ? TableOf<F>
        : WordOf<F>

type WordOf<F extends Field> = F extends { readonly enum: readonly (infer Word extends string)[] }
  ? Word
  : string

type TableOf<F extends Field> = F extends { readonly fields: infer Inner extends Fields }
  ? ConfigOf<Inner>
  : F extends { readonly each: infer Each extends Fields }
    ? { readonly [key: string]: ConfigOf<Each> }
    : JsonObject

type IsSure<F extends Field> = F extends { readonly required: true }
  ? true
  : F extends { readonly default: infer Given }
    ? Given extends (...args: never[]) => infer Made
      ? undefined extends Made
        ? false
        : true
      : true
    : false
