// Kong 3's entities, and the passes that turn the input of a write into the row to store. Nothing here
// queries a database: lookups such as name to id come in through `References`, and errors.ts formats violated
// database constraints.

import type { Clock } from '../base/clock.ts'
import type { Json, JsonObject, Row } from '../base/json.ts'
import type { Listener } from '../base/net/listener.ts'
import type { ClusterZones } from '../base/net/zones.ts'
import type { Random } from '../base/random.ts'
import { withAddedDefaults, withoutAddedDefaults } from './added-fields.ts'
import { replaceAliases, showAliases } from './aliases.ts'
import { checkRecord } from './checks/check.ts'
import { findWarnings, type Warning } from './checks/warnings.ts'
import { schemaDocument } from './document.ts'
import { entitiesWith } from './entities/entities.ts'
import type { PluginType } from './entities/plugins.ts'
import { vaultTypes } from './entities/vaults.ts'
import { Fault, RecordFaults } from './fault.ts'
import { resolveReferences } from './reference-resolution.ts'
import type { References } from './references.ts'
import { convertForm, fillRow, type Generate, mergeRow, valuesBehindPlaceholders } from './row.ts'
import type { Entity, Field, Fields, RequirePrepared, Shape, UnsafeValue } from './schema.ts'
import { SecretHasher } from './secrets/secret-hasher.ts'
import type { StreamRole } from './stream-plugins.ts'

export interface Write {
  readonly input: JsonObject
  /** Whether the values of `input` are strings from a form, which must be converted. */
  readonly isForm?: boolean
  /**
   * The row that PATCH changes, with all its fields. Absent for POST and PUT, which supply a complete row.
   */
  readonly old?: Row
  /** The row that PUT replaces. */
  readonly replaced?: Row
  /** True for a row that Kong has stored. If it has expired since then, it only gets a warning. */
  readonly isImported?: boolean
  /**
   * True if an unsafe row (see `Entity.findUnsafe`) only gets a warning. Set it where a rejection would leave
   * a gateway without any configuration.
   */
  readonly keepsUnsafe?: boolean
  /** Without it, slow checks run directly, and without a memory limit. */
  readonly requirePrepared?: RequirePrepared
}

export type Prepared =
  | { readonly kind: 'valid'; readonly row: Row; readonly warnings: readonly Warning[] }
  | { readonly kind: 'invalid'; readonly faults: RecordFaults }
  /** References by name that match no entity. */
  | { readonly kind: 'unresolved'; readonly faults: RecordFaults }

export interface ModelOptions {
  readonly plugins: readonly PluginType[]
  readonly clock: Clock
  readonly random: Random
  /** The node's `stream_listen`. Undefined where no node runs. */
  readonly streamListeners?: readonly Listener[] | undefined
  readonly zones?: () => ClusterZones | undefined
}

export class GatewayModel {
  /** By name, with referenced entities first: the core entities, then those of plugins. */
  readonly entities: ReadonlyMap<string, Entity>
  readonly secrets: SecretHasher
  readonly #options: ModelOptions

  constructor(options: ModelOptions) {
    this.#options = options
    this.secrets = new SecretHasher(options.random)
    const { plugins } = options
    const core = Object.values(entitiesWith(plugins))
    const all = [...core, ...plugins.flatMap(({ entities = [] }) => entities)]
    this.entities = new Map(all.map((entity) => [entity.name, entity]))
  }

  /**
   * Returns the same model without the checks that read files of this machine. Their messages can quote a
   * file.
   */
  withoutFileChecks(): GatewayModel {
    const plugins = this.#options.plugins.map(({ checkFiles: _, ...type }) => type)
    return new GatewayModel({ ...this.#options, plugins })
  }

  /** What `GET /schemas/{name}` returns; undefined for an unknown entity. */
  entityDocument(name: string): JsonObject | undefined {
    const entity = this.entities.get(name)
    return entity && schemaDocument(entity)
  }

  /** What `GET /schemas/plugins/{name}` returns; undefined for an unknown plugin. */
  pluginDocument(name: string): JsonObject | undefined {
    const plugin = this.#options.plugins.find((type) => type.name === name)
    return plugin && schemaDocument(plugin)
  }

  get streamListeners(): ModelOptions['streamListeners'] {
    return this.#options.streamListeners
  }

  get zones(): ClusterZones | undefined {
    return this.#options.zones?.()
  }

  streamRoleOf(plugin: unknown): StreamRole {
    return this.#options.plugins.find(({ name }) => name === plugin)?.streams
  }

  /** Plugins with a higher priority run first. */
  priorityOf(plugin: unknown): number | undefined {
    return this.#options.plugins.find(({ name }) => name === plugin)?.priority
  }

  /** What `GET /schemas/vaults/{name}` returns; undefined for an unknown kind of vault. */
  vaultDocument(name: string): JsonObject | undefined {
    const type = vaultTypes.get(name)
    return type && schemaDocument(type)
  }

  /**
   * Checks and completes a write: each pass relies on those before it.
   * @param references  undefined to check the input alone; references by name then count as missing
   */
  async prepare(
    entity: Entity,
    { input, isForm, old, replaced, isImported, keepsUnsafe, requirePrepared }: Write,
    references?: References,
  ): Promise<Prepared> {
    const expanded = entity.expand?.(input, old !== undefined) ?? input
    const shape = chooseShape(entity, expanded, old)
    if (shape instanceof RecordFaults) return { kind: 'invalid', faults: shape }

    const issues = new RecordFaults()
    const converted = isForm ? convertForm(shape.fields, expanded) : expanded
    const renamed = replaceAliases(shape.fields, converted, issues)
    if (!issues.isEmpty) return { kind: 'invalid', faults: issues }
    const settled = entity.settle?.(renamed) ?? renamed
    const resolved = references
      ? await resolveReferences(this.entities, shape.fields, settled, references)
      : settled
    if (resolved instanceof RecordFaults) return { kind: 'unresolved', faults: resolved }

    const given = old ? mergeRow(shape.fields, withAddedDefaults(shape.fields, old), resolved) : resolved
    const generateDefault = replaced ? this.#keepOrGenerate(entity, replaced) : this.#generate
    const generate: Generate = (field) =>
      field.generate ? field.generate(given, this.#options.random) : generateDefault(field)
    const row = fillRow(shape.fields, given, generate)
    const nowMs = this.#options.clock.now()
    const violations =
      checkRecord(shape, row, { isUpdate: old !== undefined, ...(!isImported && { nowMs }) }) ??
      (await entity.checkOthers?.(given, references, old ?? replaced, row, requirePrepared))
    if (violations) return { kind: 'invalid', faults: violations }
    const unsafe = entity.findUnsafe?.(row, input, old !== undefined)
    if (unsafe && !keepsUnsafe) return { kind: 'invalid', faults: faultsOf(unsafe) }
    const stored = {
      ...row,
      ...(old && { id: old.id ?? null }),
      ...this.#updatedAt(shape),
    }
    const crossEntityWarnings = (await entity.warnOfOthers?.(row, undefined)) ?? []
    const warnings = [
      ...(unsafe ? [unsafe] : []),
      ...findWarnings(shape.fields, row, nowMs),
      ...crossEntityWarnings,
    ]
    const normalized = entity.normalize?.(stored) ?? stored
    return { kind: 'valid', row: withoutAddedDefaults(shape.fields, normalized), warnings }
  }

  /** A stored row as responses show it. */
  show(entity: Entity, row: Row): Row {
    const shape = chooseShape(entity, row, undefined)
    if (shape instanceof RecordFaults) return withoutUnset(entity.fields, row)
    const { fields } = shape
    return showAliases(fields, withoutUnset(fields, withAddedDefaults(fields, row)))
  }

  /** Clients may choose when a row was created, not when it was changed. */
  #updatedAt({ fields: { updated_at } }: Shape): JsonObject {
    return updated_at ? { updated_at: this.#generate(updated_at) } : {}
  }

  /**
   * decK replaces a plugin at each sync if its file leaves the secret out. A new secret would end all
   * sessions.
   */
  #keepOrGenerate(entity: Entity, replaced: Row): Generate {
    const shape = chooseShape(entity, replaced, undefined)
    const kept = new Map(
      shape instanceof RecordFaults ? [] : valuesBehindPlaceholders(shape.fields, replaced),
    )
    return (field) => kept.get(field) ?? this.#generate(field)
  }

  readonly #generate = ({ uuid, timestamp, type }: Field): Json => {
    const { clock, random } = this.#options
    if (uuid) return random.uuid()
    if (!timestamp) return random.hex(16)
    // Seconds since 1970, with milliseconds unless the field is an integer.
    return type === 'integer' ? Math.floor(clock.now() / 1000) : clock.now() / 1000
  }
}

function faultsOf({ path: [name = '', ...inner], message }: UnsafeValue): RecordFaults {
  const faults = inner.length > 0 ? faultsOf({ path: inner, message }) : new Fault('plugin', message)
  return RecordFaults.of({ [name]: faults })
}

function withoutUnset(fields: Fields, row: Row): Row {
  const isShown = ([name, value]: [string, Json]) => value !== null || !fields[name]?.isShownIfSet
  const members = Object.entries(row)
  return members.every(isShown) ? row : Object.fromEntries(members.filter(isShown))
}

/** @returns  issues if the fields cannot be determined; nothing else is checked then */
export function chooseShape(entity: Entity, input: JsonObject, old: Row | undefined): Shape | RecordFaults {
  const { variants } = entity
  if (!variants) return entity
  const { by } = variants
  const value = input[by] === undefined ? (old?.[by] ?? entity.fields[by]?.default ?? null) : input[by]
  const shape = value === null ? new Fault('required') : variants.shapeOf(value)
  return shape instanceof Fault ? RecordFaults.of({ [by]: shape }) : shape
}

export interface ModelContext {
  readonly model: GatewayModel
  readonly clock: Clock
}
