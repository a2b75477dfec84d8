// The language of the entities' tables. Attributes have the names, values and meaning that Kong's schema
// documents give them, so a document is its table, printed. Functions, formats and faults are left out there.
import type { Json, JsonObject, Row } from '../base/json.ts'
import type { Random } from '../base/random.ts'
import type { Fault, Faults, RecordFaults } from './fault.ts'
import type { PluginTraits } from './plugin-traits.ts'
import type { References } from './references.ts'
import type { LuaPattern } from './regex/lua-pattern.ts'
import type { Table } from './tables/define.ts'

export type FieldType =
  | 'string'
  | 'integer'
  | 'number'
  | 'boolean'
  | 'array'
  | 'set'
  | 'map'
  | 'record'
  | 'foreign'

/** What a value has to fulfil besides its type. The first broken one counts, in the order of check.ts. */
export interface Constraints {
  readonly type?: FieldType
  /** Refuses null. */
  readonly required?: boolean
  /** Null: the field must not be set. */
  readonly eq?: Json
  readonly ne?: Json
  readonly one_of?: readonly Json[]
  readonly not_one_of?: readonly Json[]
  readonly gt?: number
  readonly between?: readonly [least: number, most: number]
  readonly timestamp?: boolean
  readonly uuid?: boolean
  readonly is_regex?: boolean
  readonly len_eq?: number
  /** 1 for texts that do not say otherwise. */
  readonly len_min?: number
  readonly len_max?: number
  readonly starts_with?: string
  readonly match?: LuaPattern
  readonly match_none?: readonly PatternRule[]
  readonly match_all?: readonly PatternRule[]
  readonly match_any?: { readonly patterns: readonly LuaPattern[]; readonly fault?: Fault }
  readonly contains?: Json
  readonly mutually_exclusive_subsets?: readonly (readonly string[])[]
  readonly elements?: Constraints
  readonly format?: Format
  /** Told in place of what the attributes above say. */
  readonly fault?: Fault
}

export interface PatternRule {
  readonly pattern: LuaPattern
  readonly fault?: Fault
}

/** A check that no attribute can express. */
export type Format = (value: string) => Fault | undefined

export interface Field extends Constraints {
  readonly type: FieldType
  /**
   * The help that schema documents, OpenAPI, the page's forms and the manual show. Code stands in backticks.
   */
  readonly description?: string
  /** Of a field that is absent when a row is made; null is kept. */
  readonly default?: Json
  /** Told of null, which the document allows. */
  readonly nullFault?: Fault
  /** Made by the gateway when absent: ids, times and secrets. */
  readonly auto?: boolean
  /** Makes the value of an `auto` field from the values that were given. Default: 32 random hex digits. */
  readonly generate?: (given: JsonObject, random: Random) => Json
  readonly unique?: boolean
  readonly unique_across_ws?: boolean
  /** Takes `{vault://…}`, which no check looks into. */
  readonly referenceable?: boolean
  /**
   * Set if a text can contain references. It stays as written, and `embeddedValuesOf` returns their values.
   */
  readonly embeds?: { readonly referencesIn: (text: string) => readonly string[]; readonly value: Field }
  readonly encrypted?: boolean
  /** Not a column: whoever writes the row takes it out. */
  readonly transient?: boolean
  /** A column that clients do not know of. */
  readonly isInternal?: boolean
  /** Replies leave it out while it is null, since Kong has the field only with certain settings. */
  readonly isShownIfSet?: boolean
  /** Marks a public text in PEM, into which people also paste a private key. The keyring seals it. */
  readonly mayHoldKey?: boolean
  /**
   * Of a field at the top of a plugin's `config` that a released version of the plugin lacks. Its default is
   * not stored (added-fields.ts), and must not be a list or a record.
   */
  readonly isAdded?: boolean
  /** With `isAdded`, for a field that a released version has and always stores; see added-fields.ts. */
  readonly wasRequired?: boolean
  /**
   * True if the field has no effect in Troop. The Admin UI hides it, and the manual lists it below its table.
   */
  readonly isWithoutEffect?: boolean
  /** Its fields come from the variant. */
  readonly abstract?: boolean
  readonly elements?: Field
  readonly keys?: Field
  readonly values?: Field
  readonly fields?: Fields
  readonly entity_checks?: readonly EntityCheck[]
  readonly shorthand_fields?: Readonly<Record<string, Alias>>
  /** Masks the secret parts of a value for events, `troop explain` and tokens that can only read. */
  readonly redact?: (value: Json) => Json
  /**
   * Of a list, a map or a record as a whole. A method, so that a check can name the type that its field has.
   */
  check?(value: Json): Faults | undefined
  /**
   * Says why a valid value will not do what its author means, and how to write it. For input that a released
   * version accepted: it must stay accepted, unless it opens a guard. Not called for null or a reference to a
   * vault.
   */
  warn?(value: Json, nowMs: number): string | undefined
  /** The entity that a foreign field refers to. */
  readonly reference?: string
  readonly on_delete?: 'cascade'
  /** Marks a field or an alias that Kong is going to remove. */
  readonly deprecation?: {
    readonly replaced_with?: readonly { readonly path: readonly string[] }[]
    /** The Admin UI hides the field while it has this value. */
    readonly old_default?: Json
    readonly removal_in_version?: string
  }
}

export type Fields = Readonly<Record<string, Field>>

/** A former name of a field, accepted and returned beside the new one; only accepted if it has `replace`. */
export interface Alias extends Field {
  /**
   * Returns the present fields in its place, which count more than those given beside it. If it returns the
   * alias itself, the value is refused with `fault`.
   */
  readonly replace?: (value: Json) => JsonObject
}

/** A rule over several fields. Fields of records are named with dots: `config.redis.host`. */
export type EntityCheck =
  | { readonly at_least_one_of: readonly string[] }
  | { readonly only_one_of: readonly string[] }
  | { readonly mutually_exclusive: readonly string[] }
  | { readonly mutually_required: readonly string[] }
  | { readonly distinct: readonly string[] }
  | { readonly conditional: Conditional; readonly fault?: Fault }
  | {
      readonly conditional_at_least_one_of: ConditionalChoice
      readonly fault?: Fault
      readonly elseFault?: Fault
    }
  | {
      readonly custom_entity_check: {
        readonly field_sources: readonly string[]
        readonly run_with_missing_fields?: boolean
      }
      readonly check?: (row: Row, nowMs: number) => Fault | undefined
    }

interface Conditional {
  readonly if_field: string
  readonly if_match: Constraints
  readonly then_field: string
  readonly then_match: Constraints
}

interface ConditionalChoice {
  readonly if_field: string
  readonly if_match: Constraints
  readonly then_at_least_one_of: readonly string[]
  readonly else_match?: Constraints
  readonly else_then_at_least_one_of?: readonly string[]
}

/** The fields of a record or an entity, and the rules over several of them. */
export interface Shape {
  readonly fields: Fields
  readonly shorthand_fields?: Readonly<Record<string, Alias>>
  readonly entity_checks?: readonly EntityCheck[]
}

export interface Entity extends Shape {
  /** As documents, references and error texts call it. */
  readonly name: string
  /** What the entity is for, in a sentence or two. OpenAPI and docs/reference/entities.md show it. */
  readonly description?: string
  /**
   * The table that a custom plugin has declared. Default: `gateway_<name>`, with a column for each field
   * (stored.ts).
   */
  readonly table?: Table
  /** The unique field that addresses a row besides its id. */
  readonly key?: string
  /** In place of `key` where the path names the row that they belong to. */
  readonly keyWithin?: string
  /**
   * Whether they exist only under the row that they belong to. PUT changes them there like PATCH, and adds
   * none.
   */
  readonly isPart?: boolean
  /** Last parts of their paths if these are not `name`: of all rows, and of those of one consumer. */
  readonly paths?: { readonly all: string; readonly owned: string }
  /** Groups of fields that are unique together, besides the fields that are `unique` alone. */
  readonly uniqueTogether?: readonly (readonly string[])[]
  /**
   * Whether rows may have a `ttl`, the seconds until they expire. It is an option of a write, and no field.
   */
  readonly expires?: boolean
  /**
   * Whether plugins make the rows for callers. They are no configuration: files neither have nor delete them.
   */
  readonly isIssued?: boolean
  /** Marks single rows that a plugin has made. Files have and delete these only if they select this tag. */
  readonly issuedTag?: string
  /** False for rows that no node caches. They create no events, and clients have no access to them. */
  readonly isLogged?: false
  /** Fields that events do not show, besides those that are `encrypted`. */
  readonly secrets?: readonly string[]
  /**
   * The texts that are no secrets, besides `namingColumns`; see `PluginTraits.plainFields`. Undefined for the
   * entity of a custom plugin.
   */
  readonly plainFields?: readonly string[]
  /** Only `plugins` has it. Returns undefined for a custom plugin, and for one that is not loaded. */
  readonly traitsOf?: (row: { readonly name?: Json }) => PluginTraits | undefined
  /** Whether every worker has all rows, or those without a value in the field `unset`. */
  readonly whole?: true | { readonly unset: string }
  /** A secret that is stored as a hash. */
  readonly hashed?: HashedField
  /** Fields by which requests look other rows up: one row if the field is unique, else a list. */
  readonly lookups?: readonly string[]
  /**
   * A `whole` entity that each row refers to. While that one has no rows, requests pay nothing for this one.
   */
  readonly needs?: string
  /**
   * Of rows that only link two others, by the field that refers to one end: the `list` in which a file names
   * the `other` ends.
   */
  readonly links?: Readonly<Record<string, { readonly list: string; readonly other: string }>>
  /** Replaces write-only fields by those that they stand for. */
  readonly expand?: (input: JsonObject) => JsonObject
  /** Adds what the fields of the input mean for others. */
  readonly settle?: (input: JsonObject) => JsonObject
  readonly variants?: Variants
  /**
   * Checks what depends on other rows, or on what was given: `given` has no defaults yet. `stored` is the row
   * that it changes, and `complete` is `given` with the defaults.
   */
  readonly checkOthers?: (
    given: JsonObject,
    references: References | undefined,
    stored: Row | undefined,
    complete: Row,
  ) => Promise<RecordFaults | undefined>
  /** Finds the doubts about a valid row that no single field can tell. */
  readonly warnOfOthers?: (
    row: Row,
    references: References | undefined,
  ) => Promise<readonly { readonly path: readonly string[]; readonly message: string }[]>
  /** Brings the values of a valid row into the form that is stored. */
  readonly normalize?: (row: Row) => Row
}

export interface HashedField {
  readonly name: string
  /** Whether this row has a hash in place of the secret. */
  readonly isUsed: (row: Row) => boolean
  /** Whether a text is a hash, which is stored as it is. */
  readonly isHash: (text: string) => boolean
  /** Whether it is a hash of Kong's that could be a secret as well. Files say which of them they have. */
  readonly isForeignHash?: (text: string) => boolean
  readonly hash: (secret: string, random: Random) => Promise<string>
  /**
   * Whether the secret of a stored row is the one in a file.
   * @param isHash  whether the file has a hash of it
   */
  readonly isSecretOf: (row: Row, text: string, isHash: boolean) => Promise<boolean>
  /** Whether the hash is worth nothing for another consumer. */
  readonly dependsOnConsumer?: (hash: string) => boolean
}

/** Entities whose fields depend on the value of one of them. */
export interface Variants {
  readonly by: string
  /** Valid values, for suggestions. */
  readonly names?: readonly string[]
  /** @returns  the whole shape, or why there is none for `value` */
  shapeOf(value: Json): Shape | Fault
}
