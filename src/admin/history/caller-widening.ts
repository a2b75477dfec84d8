// Finds the parts of an undo that may admit more callers by changing rows that security plugins read:
// consumers, credentials, groups, CA certificates, keys and vaults.
import type { Json, Row } from '../../base/json.ts'
import { joinWithAnd } from '../../base/list.ts'
import type { ConsumerRow, PluginRow, Unchecked } from '../../model/entity-rows.ts'
import { hasExpired } from '../../model/stored.ts'
import {
  aclGroupsListed,
  groupDependenciesOf,
  lowercaseStringsIn,
  type SecurityPluginIndex,
} from '../declarative/guards/guards.ts'
import { type ChangeOf, rowsOf } from '../declarative/guards/typed-rows.ts'
import type { StoredRows } from '../declarative/planning/matching.ts'
import type { Change } from '../declarative/planning/plan.ts'

export interface CallerOptions {
  readonly stored: StoredRows
  readonly final: StoredRows
  readonly current: SecurityPluginIndex
  readonly planned: SecurityPluginIndex
  readonly nowMs: number
}

type Id = Json | undefined

/**
 * Each public `effectOf…` method describes the effect of a change as a phrase that follows the entity's
 * label, or returns undefined if the change admits no additional caller.
 */
export class CallerOpenings {
  readonly #options: CallerOptions
  /** The name of a plugin with an unknown role, which may read any row. */
  readonly #unknownRolePlugin: string | undefined
  /** The name of a plugin that can identify a consumer without a credential. */
  readonly #consumerFinderPlugin: string | undefined
  /**
   * Maps each string in a security plugin's config, in lower case, to that plugin's name. Used to find the
   * plugins that refer to a consumer.
   */
  readonly #pluginNameByConfigString: ReadonlyMap<string, string>
  readonly #deniedAclGroups: ReadonlySet<Id>
  /** The consumers that have their own security plugin, or are in a denied group. */
  readonly #restrictedConsumers: ReadonlySet<Id>
  /**
   * Whether some callers have more access than others, through an allowed group or their own configuration of
   * a security plugin.
   */
  readonly #hasPrivilegedCallers: boolean
  /** The consumers that security plugins refer to in their config, such as the `anonymous` consumer. */
  readonly #fallbackConsumers: readonly ConsumerRow[]
  readonly #hasPrivilegedFallback: boolean
  /** Maps a consumer group's id to the name of a security plugin that depends on the group. */
  readonly #pluginNameByGroup: ReadonlyMap<Id, string>

  constructor(options: CallerOptions) {
    const { stored, final, current, planned: afterwards } = options
    const { roleOf } = current.roles
    const nameWith = (role: string) => afterwards.all.find((plugin) => roleOf(plugin) === role)?.name
    const identifying = afterwards.all.filter((plugin) => roleOf(plugin) !== 'refuses')
    this.#options = options
    this.#unknownRolePlugin = nameWith('unknown')
    this.#consumerFinderPlugin = nameWith('finds-consumers') ?? this.#unknownRolePlugin
    this.#pluginNameByConfigString = new Map(
      identifying.flatMap(({ name, config }) => lowercaseStringsIn(config).map((text) => [text, name])),
    )
    this.#fallbackConsumers = rowsOf(final, 'consumers').filter((consumer) =>
      this.#pluginReferringTo(consumer),
    )

    this.#pluginNameByGroup = new Map([
      ...groupDependenciesOf(stored, current),
      ...groupDependenciesOf(final, afterwards),
    ])
    // Membership in a consumer group can either grant or restrict access.
    const groupMemberships =
      stored
        .get('consumer_group_consumers')
        ?.filter(({ consumer_group }) => this.#pluginNameByGroup.has(consumer_group)) ?? []
    const allowed = aclGroupsListed(current, 'allow')
    const membersOf = (groups: ReadonlySet<Id>) =>
      stored.get('acls')?.filter(({ group }) => groups.has(group)) ?? []
    const consumerScoped = current.all.filter(({ consumer }) => consumer)
    const general = new Set(current.all.filter(({ consumer }) => !consumer).map(({ name }) => name))
    const privileged = ownersOf([
      ...groupMemberships,
      ...membersOf(allowed),
      ...consumerScoped.filter(({ name }) => general.has(name)),
    ])
    this.#deniedAclGroups = aclGroupsListed(current, 'deny')
    this.#restrictedConsumers = ownersOf([
      ...groupMemberships,
      ...consumerScoped,
      ...membersOf(this.#deniedAclGroups),
    ])
    this.#hasPrivilegedCallers = allowed.size > 0 || privileged.size > 0
    this.#hasPrivilegedFallback = this.#fallbackConsumers.some(({ id }) => privileged.has(id))
  }

  isDenied(group: Id): boolean {
    return this.#deniedAclGroups.has(group) || this.#pluginNameByGroup.has(group)
  }

  effectOfConsumer(change: ChangeOf<'consumers'>): string | undefined {
    const { before, after } = change
    if (!after) return this.#effectOfLostIdentity(before?.id)
    const pluginName = this.#pluginReferringTo(after) ?? this.#consumerFinderPlugin
    return pluginName && `${describeAction(change)}, and ${pluginName} may identify callers as this consumer`
  }

  /** Without its credential, a caller is either rejected or admitted as the `anonymous` consumer. */
  effectOfCredential(change: Change): string | undefined {
    const { before, after } = change
    if (after && !hasExpired(after, this.#options.nowMs)) return describeValidity(change)
    const [fallbackConsumer] = this.#fallbackConsumers
    if (!before || !fallbackConsumer || !this.#canGainAccess(before.consumer, this.#hasPrivilegedFallback))
      return undefined
    return `${after ? 'expires' : 'is deleted'}, and its callers may be admitted as ${fallbackConsumer.username ?? fallbackConsumer.id}`
  }

  /**
   * For an mtls-auth credential, which maps a certificate to a consumer. Without it, the certificate is
   * matched against the names of all consumers.
   */
  effectOfMtlsMapping(change: Change): string | undefined {
    return this.effectOfCredential(change) ?? this.#effectOfLostIdentity(change.before?.consumer)
  }

  /**
   * @param isOwnerDeleted  true if the consumer is deleted too; the changes to it and its credentials then
   *   cover the effect
   */
  effectOfAclGroup(change: Change, isOwnerDeleted: boolean): string | undefined {
    if (change.after) return describeValidity(change)
    if (isOwnerDeleted) return undefined
    if (this.isDenied(change.before?.group)) return 'is deleted, and an acl plugin denies this group'
    return this.#unknownRolePlugin && `is deleted, and ${this.#unknownRolePlugin} may read it`
  }

  /**
   * For a consumer group or a membership in one.
   * @param isOwnerDeleted  as for `effectOfAclGroup`
   */
  effectOfConsumerGroup(change: Change, isOwnerDeleted: boolean): string | undefined {
    const { before, after } = change
    if (isOwnerDeleted && !after) return undefined
    const pluginNames = [before, after].map((row) =>
      this.#pluginNameByGroup.get(row?.consumer_group ?? row?.id),
    )
    const pluginName = pluginNames.find(Boolean) ?? this.#unknownRolePlugin
    return pluginName && `${describeAction(change)}, and ${pluginName} may depend on the group`
  }

  /** For a CA certificate, a key or a key set. */
  effectOfTrustMaterial(change: Change): string | undefined {
    const pluginName =
      this.#pluginReferringTo((change.before ?? change.after) as Row) ?? this.#unknownRolePlugin
    return pluginName && `${describeAction(change)}, and ${pluginName} may read it`
  }

  /**
   * Deleting a vault matters because a rate limit with `fault_tolerant` lets requests through if its secret
   * is missing.
   */
  effectOfVault({ before, after }: Change): string | undefined {
    if (after) return 'reverts to its previous secrets'
    const isReference = (text: string) => text.includes(`vault://${before?.prefix}/`)
    const pluginName = this.#options.planned.all.find(({ config }) =>
      lowercaseStringsIn(config).some(isReference),
    )
    return pluginName && `is deleted, and ${pluginName.name} refers to it`
  }

  #effectOfLostIdentity(consumer: Id): string | undefined {
    if (!this.#consumerFinderPlugin || !this.#canGainAccess(consumer, this.#hasPrivilegedCallers))
      return undefined
    return `is deleted, and ${this.#consumerFinderPlugin} may identify its callers as someone else`
  }

  /** Whether a consumer's callers could gain access by being identified as another consumer. */
  #canGainAccess(consumer: Id, isOtherPrivileged: boolean): boolean {
    return (
      isOtherPrivileged || this.#restrictedConsumers.has(consumer) || this.#unknownRolePlugin !== undefined
    )
  }

  #pluginReferringTo({ id, username }: Unchecked<ConsumerRow>): string | undefined {
    return lowercaseStringsIn([id ?? null, username ?? null])
      .map((text) => this.#pluginNameByConfigString.get(text))
      .find(Boolean)
  }
}

/** Returns `is restored`, `is deleted`, or e.g. `reverts to its previous key`. */
export function describeAction({ before, after, fields }: Change): string {
  if (!after) return 'is deleted'
  return before ? `reverts to its previous ${joinWithAnd(fields)}` : 'is restored'
}

function describeValidity({ before, fields }: Change): string {
  return before ? `is valid with its previous ${joinWithAnd(fields)}` : 'is valid again'
}

function ownersOf(rows: readonly Unchecked<Pick<PluginRow, 'consumer'>>[]): ReadonlySet<Id> {
  return new Set(rows.map(({ consumer }) => consumer))
}
