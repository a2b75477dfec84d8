// Lists the entities, plugins and fields of a version, with what each field accepts. As a program, it writes
// the list of the last release, from that release's commit.
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Json, JsonObject } from '../../../src/base/json.ts'
import type { Entity, Field, Fields, Shape } from '../../../src/model/schema.ts'
import { extractSources, lastRelease } from '../node/released-checkout.ts'

/** An entity, one of its variants, such as a plugin, or a field. */
export interface Item {
  /** Such as `routes`, `plugins[jwt]` or `plugins[jwt].config.realm`. `*` stands for the keys of a map. */
  readonly path: string
  readonly parent?: Item
  readonly entity: Entity
  readonly field?: Field
  /** Those of an entity or a variant. */
  readonly fields?: Fields
  /** Returns the smallest row in which the item has this value. */
  rowWith(value: Json): JsonObject
}

/** For a list or a map of scalars, `one_of` and `referenceable` are those of the elements. */
export interface Facts {
  readonly required?: true
  readonly referenceable?: true
  readonly isWithoutEffect?: true
  readonly isAdded?: true
  /** Only for an added field, since it gives the meaning of the rows that lack the field. */
  readonly default?: Json
  /** Also the single value that `eq` allows. */
  readonly one_of?: readonly Json[]
}

const listPath = join(import.meta.dirname, 'released-fields.txt')

/** @param dir  a checkout with sources */
export async function loadEntities(dir: string): Promise<readonly Entity[]> {
  const load = (path: string) => import(pathToFileURL(join(dir, 'src', path)).href)
  const plugins = (await load('node/host/plugins.ts')).pluginTypes([])
  const { entitiesWith } = await load('model/entities/entities.ts')
  return [
    ...Object.values<Entity>(entitiesWith(plugins)),
    ...plugins.flatMap(({ entities }: { entities: Entity[] }) => entities),
    (await load('model/entities/users.ts')).users,
  ].map(withVariantNames([...(await load('model/entities/vaults.ts')).vaultTypes.keys()]))
}

function withVariantNames(vaultNames: readonly string[]) {
  return (entity: Entity): Entity => {
    const { name, fields, variants } = entity
    if (!variants || variants.names) return entity
    const names = name === 'vaults' ? vaultNames : factsOf(fields[variants.by] as Field).one_of
    if (!names) throw new Error(`cannot list the variants of ${name}`)
    return { ...entity, variants: { ...variants, names: names as string[] } }
  }
}

/** Parents come before their fields. */
export function itemsOf(entities: readonly Entity[]): Item[] {
  return entities.flatMap((entity) => {
    const { name, fields, variants } = entity
    const top: Item = { path: name, entity, fields, rowWith: (value) => value as JsonObject }
    if (!variants) return withFields(top, fields)
    const ofVariants = (variants.names ?? []).flatMap((variant) => {
      const { fields } = variants.shapeOf(variant) as Shape
      const rowWith = (value: Json) => ({ [variants.by]: variant, ...(value as JsonObject) })
      return withFields({ path: `${name}[${variant}]`, parent: top, entity, fields, rowWith }, fields)
    })
    return [top, ...ofVariants]
  })
}

function withFields(parent: Item, fields: Fields): Item[] {
  const stored = Object.entries(fields).filter(([, { transient, eq }]) => !transient && eq !== null)
  const items = stored.flatMap(([name, field]) => {
    const rowWith = (value: Json) => parent.rowWith({ [name]: value })
    const { values, fields: inner = values ? { '*': values } : {} } = field.elements ?? field
    return withFields(
      { path: `${parent.path}.${name}`, parent, entity: parent.entity, field, rowWith },
      inner,
    )
  })
  return [parent, ...items]
}

export function factsOf(field: Field | undefined): Facts {
  const {
    eq,
    one_of = eq === undefined ? undefined : [eq],
    referenceable,
    embeds,
  } = field?.elements ?? field ?? {}
  return {
    ...(field?.required && { required: true }),
    ...((referenceable || embeds) && { referenceable: true }),
    ...(field?.isWithoutEffect && { isWithoutEffect: true }),
    ...(field?.isAdded && { isAdded: true, default: field.absentValue ?? field.default ?? null }),
    ...(one_of && { one_of }),
  }
}

export interface FieldList {
  readonly version: string
  readonly facts: ReadonlyMap<string, Facts>
}

export function listOf(version: string, entities: readonly Entity[]): FieldList {
  return { version, facts: new Map(itemsOf(entities).map(({ path, field }) => [path, factsOf(field)])) }
}

/** Reads the stored list of the last release. */
export function readReleasedList(): FieldList {
  const [version = '', ...lines] = readFileSync(listPath, 'utf8').trim().split(/\r?\n/).slice(1)
  const entries = lines.map((line) => line.split('\t') as [string, string?])
  return { version, facts: new Map(entries.map(([path, facts = '{}']) => [path, JSON.parse(facts)])) }
}

export async function extractReleasedList(): Promise<FieldList> {
  const dir = await mkdtemp(join(tmpdir(), 'troop-fields-'))
  try {
    await extractSources(lastRelease.commit, dir)
    return listOf(lastRelease.version, await loadEntities(dir))
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

if (import.meta.main) {
  const { version, facts } = await extractReleasedList()
  const lines = [...facts].map(([path, known]) => `${path}\t${JSON.stringify(known)}`.replace('\t{}', ''))
  const heading = '# The fields of the last release. Do not edit: "npm run released-fields" writes this file.'
  await writeFile(listPath, `${[heading, version, ...lines].join('\n')}\n`)
}
