// Flattens the top-level and nested lists of files into one list of entries, which has the same form for
// every file format (Kong and decK).

import { isObject, type Json, type JsonObject, setMember } from '../../../base/json.ts'
import { misspelt } from '../../../base/text.ts'
import { Fault } from '../../../model/fault.ts'
import type { GatewayModel } from '../../../model/model.ts'
import type { Entity } from '../../../model/schema.ts'
import type { Entry, Omission } from '../entry.ts'
import { type Member, mapOf, membersOf, merge } from '../yaml/source-locations.ts'
import type { Header } from './header.ts'
import { type LinkList, linkListsOf } from './links.ts'
import type { Report } from './report.ts'
import { type FileLimits, importHint } from './values.ts'

/**
 * Lists of Kong and decK that a file cannot declare here: the model lacks the entity, or only plugins create
 * its rows.
 */
export const unsupportedKinds: readonly string[] = [
  'oauth2_tokens',
  'oauth2_authorization_codes',
  'sessions',
  'mtls_auth_credentials',
  'filter_chains',
  'groups',
  'partials',
  'licenses',
  'rbac_roles',
  'workspaces',
]

/**
 * Keys that are not fields: `_comment` and `_ignore` are notes, `#withDefaults` reads `_config`, and `run_on`
 * is Kong 1's.
 */
const nonFieldKeys = ['_comment', '_ignore', '_config', 'run_on']

export class EntryCollector {
  readonly entries: Entry[] = []
  readonly omissions: Omission[] = []
  readonly #report: Report
  readonly #entitiesMax: number
  readonly #entities: ReadonlyMap<string, Entity>
  /** By kind: the kinds that can be nested in it, each with its field that refers to the parent. */
  readonly #children: ReadonlyMap<string, ReadonlyMap<string, string>>
  readonly #linkLists: ReadonlyMap<string, ReadonlyMap<string, LinkList>>

  constructor(model: GatewayModel, report: Report, { entitiesMax }: FileLimits) {
    this.#report = report
    this.#entitiesMax = entitiesMax
    this.#entities = new Map([...model.entities].filter(([, { isIssued }]) => !isIssued))
    this.#children = childrenOf(this.#entities)
    this.#linkLists = linkListsOf(this.#entities.values())
  }

  add(kind: string, list: Member, header: Header, parent?: readonly [field: string, parent: Entry]): void {
    const entity = this.#entities.get(kind)
    if (!entity) this.omissions.push({ group: 'lists', name: kind, source: list, parent: parent?.[1] })
    else if (list.value !== null && !Array.isArray(list.value))
      this.#report.add(list, `${kind} must be a list`, 'start each entity with -')
    if (!entity || !Array.isArray(list.value)) return
    for (const item of membersOf(list).values()) {
      if (isObject(item.value)) this.#addEntry(entity, item, header, parent)
      else
        this.#report.add(
          item,
          `each item in ${kind} must be a map of fields, such as "${entity.key ?? 'id'}: …"`,
        )
    }
  }

  #addEntry(
    entity: Entity,
    item: Member,
    header: Header,
    parent?: readonly [field: string, parent: Entry],
  ): void {
    // The first entity over the limit reports the error. Later entities are skipped, so the error appears
    // only once.
    if (this.entries.length > this.#entitiesMax) return
    if (this.entries.length === this.#entitiesMax)
      this.#report.add(item, `more than ${this.#entitiesMax} entities`, importHint)
    const source = this.#withDefaults(entity.name, item, header)
    const { name } = source.value as JsonObject
    const isNamed = entity.variants?.by === 'name' && typeof name === 'string'
    if (isNamed && entity.variants?.shapeOf(name) instanceof Fault) {
      const suggestion = misspelt(name, entity.variants.names ?? [])
      const member = membersOf(source).get('name') ?? source
      const group = entity.name as 'plugins' | 'vaults'
      // `--skip-unknown` must not skip a misspelt plugin, or a typo could remove a route's authentication.
      if (suggestion)
        this.#report.add(member, `there is no plugin named ${name}`, `did you mean ${suggestion}?`)
      else this.omissions.push({ group, name, source, parent: parent?.[1] })
      return
    }
    const fields: Record<string, Json> = {}
    const entry: Entry = { entity, fields, references: new Map(), source, header }
    if (parent) entry.references.set(...parent)
    this.entries.push(entry)
    const children = this.#children.get(entity.name)
    const linkLists = this.#linkLists.get(entity.name)
    membersOf(source).forEach((member, name) => {
      const field = children?.get(name as string)
      const links = linkLists?.get(name as string)
      if (field !== undefined) this.add(name as string, member, header, [field, entry])
      else if (links) this.#addLinks(links, member, entry)
      else if (unsupportedKinds.includes(name as string) && !Object.hasOwn(entity.fields, name))
        this.omissions.push({ group: 'lists', name: name as string, source: member, parent: entry })
      else if (!nonFieldKeys.includes(name as string)) setMember(fields, name as string, member.value)
    })
  }

  /**
   * Adds link rows, such as a consumer's `groups`. Each item only identifies the entity at the other end of
   * the link. decK repeats that entity's fields there, so they are allowed but ignored.
   */
  #addLinks({ entity, ownerField, targetField }: LinkList, list: Member, parent: Entry): void {
    const {
      name: kind,
      key,
      fields,
    } = this.#entities.get(entity.fields[targetField]?.reference as string) as Entity
    if (list.value !== null && !Array.isArray(list.value)) {
      this.#report.add(list, `the ${kind} must be a list`, `start each item with "- ${key}:"`)
      return
    }
    for (const item of membersOf(list).values()) {
      if (isObject(item.value) && (item.value.id ?? item.value[key ?? 'id']) == null) {
        this.#report.add(item, `each item in this list of ${kind} must specify its ${key} or id`)
        continue
      }
      for (const [name, member] of membersOf(item))
        if (!Object.hasOwn(fields, name) && !nonFieldKeys.includes(name as string))
          this.#report.add(
            member,
            `${name} is not allowed here`,
            `this list can only reference ${kind}, by ${key} or id`,
          )
      this.#addEntry(entity, { ...item, ...mapOf(new Map([[targetField, item]])) }, parent.header, [
        ownerField,
        parent,
      ])
    }
  }

  /**
   * Merges in decK's shared fields: `_plugin_configs` by name, then `_info.defaults` by kind. Own fields win.
   */
  #withDefaults(kind: string, own: Member, { defaults, pluginConfigs }: Header): Member {
    const name = membersOf(own).get('_config')
    const config = name && pluginConfigs.get(name.value as string)
    if (name && !config) this.#report.add(name, `_plugin_configs does not contain ${name.value}`)
    const shared = config && mapOf(new Map([['config', config]]))
    let source = own
    for (const base of [shared, defaults.get(kind.replace(/s$/, ''))])
      if (base && isObject(base.value)) source = { ...own, ...merge(source, base, true) }
    return source
  }
}

function childrenOf(entities: ReadonlyMap<string, Entity>): Map<string, Map<string, string>> {
  const children = new Map([...entities.keys()].map((kind) => [kind, new Map<string, string>()]))
  for (const { name, fields } of entities.values())
    for (const [field, { reference }] of Object.entries(fields))
      if (reference !== undefined) children.get(reference)?.set(name, field)
  return children
}
