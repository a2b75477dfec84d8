// Summarizes a logged change in a few words, for the Admin UI.

import type { Row } from '../../../base/json.ts'
import type { Change, ShownEvent } from '../../../reports/cluster-activity.ts'
import { automaticActors } from '../../../reports/users.ts'
import { type Kind, kindOfTable, nounOfEntity, plugins, referencedKinds } from '../kinds.ts'
import { nameOf } from '../state/names.ts'
import { differencesOf } from './differences.ts'
import { nodeName } from './node-name.ts'
import { counted } from './numbers.ts'
import { bareName, changedUser, userDifferences, usersTable } from './user-change.ts'

export interface ChangeSummary {
  /** `orders-write`, `cors on search`. */
  readonly subject: string
  /** `route`, `plugin`. */
  readonly noun: string
  /** `created`, `methods, tags`. */
  readonly detail: string
  readonly sentence: string
}

export const verbs: Readonly<Record<string, string>> = {
  create: 'created',
  update: 'changed',
  delete: 'deleted',
}

export function summarize({ event, first, position }: Change): ChangeSummary {
  const summary = summarizeEvent(event)
  if (first === position) return summary
  const others = counted(position - first, 'other entity')
  return {
    ...summary,
    detail: `${summary.detail}, and ${others}`,
    sentence: `${summary.sentence} and ${others}`,
  }
}

/** For narrow columns: a row that belongs to another row is shown under its owner's name. */
export function summarizeBriefly(change: Change): Pick<ChangeSummary, 'subject' | 'detail'> {
  const { entity, operation, old, new: next } = change.event
  const [summary, kind, row] = [summarize(change), kindOfTable(entity), next ?? old ?? {}]
  const scope = kind ? ownersOf(kind, row) : ''
  if (!kind || change.first < change.position) return summary
  const part = kind === plugins && scope ? String(row.name) : summary.noun
  const details: Readonly<Record<string, string>> = { create: `new ${part}`, delete: `${part} deleted` }
  return { subject: scope || summary.subject, detail: details[operation] ?? summary.detail }
}

export function summarizeEvent(event: ShownEvent): ChangeSummary {
  const { entity, operation, old, new: next, changed } = event
  const row = next ?? old ?? {}
  if (entity === 'nodes') return authorlessSummary(nodeName(String(row.name)), 'node', nodeVerb(event))
  if (operation === 'reset' && next) return summarizeActivation(event)
  if (operation === 'check')
    return authorlessSummary(`The table ${row.table}`, 'Postgres', 'was compared on all nodes')
  if (!(operation in verbs))
    return authorlessSummary(
      'The database',
      'Postgres',
      operation === 'genesis' ? 'was set up' : 'was migrated or restored',
    )
  if (entity === usersTable) return summarizeUser(event)
  const noun = nounOfTable(entity)
  const subject = subjectOf(entity, row)
  const fields = differencesOf(old, next, changed).map(({ label }) => label.toLowerCase())
  const verb = verbs[operation] as string
  const detail = operation === 'update' ? fields.join(', ') || 'saved without changes' : verb
  return { subject, noun, detail, sentence: `${actorOf(event)} ${verb} ${subject}` }
}

function summarizeActivation(event: ShownEvent): ChangeSummary {
  const key = event.new?.key
  const act = key ? `activated the key ${key}` : 'disabled the keyring'
  const detail = key ? `key ${key} activated` : 'disabled'
  return { subject: 'The keyring', noun: 'keyring', detail, sentence: `${actorOf(event)} ${act}` }
}

function summarizeUser(event: ShownEvent): ChangeSummary {
  const { operation, actor } = event
  const [user, verb] = [changedUser(event), verbs[operation] as string]
  const isAutomatic = automaticActors.includes(actor ?? '')
  if (!user && isAutomatic)
    return authorlessSummary('A user', 'user', operation === 'create' ? 'signed in' : 'left')
  if (!user)
    return { subject: 'A user', noun: 'user', detail: verb, sentence: `${actorOf(event)} ${verb} a user` }
  const noun = user.isSignIn ? 'sign-in' : 'user'
  const subject = user.isSignIn ? `sign-in for ${user.name}` : `user ${user.name}`
  if (actor === 'expiry')
    return { ...authorlessSummary(`The ${subject}`, noun, 'expired'), subject: user.name }
  if (isAutomatic)
    return authorlessSummary(user.name, noun, operation === 'create' ? 'signed in' : 'signed out')
  const fields = userDifferences(event).map(({ label }) => label.toLowerCase())
  const detail = operation === 'update' ? fields.join(', ') || 'saved without changes' : verb
  return { subject: user.name, noun, detail, sentence: `${actorOf(event)} ${verb} the ${subject}` }
}

export function nounOfTable(table: string): string {
  if (table === usersTable) return 'user'
  return kindOfTable(table)?.noun ?? nounOfEntity(table.replace(/^gateway_/, ''))
}

/** Without a named token, the author is the address of the client. */
export function authorOf({ actor }: Pick<ShownEvent, 'actor'>): string | undefined {
  return actor ? bareName(actor).replace(/^admin-api (::ffff:)?/, '') : undefined
}

/** An address as the subject of a sentence would read like a target. */
function actorOf(event: ShownEvent): string {
  const author = authorOf(event) ?? 'Someone'
  return /^(\d+(\.\d+){3}|[\da-f]*:[\da-f:]+)$/.test(author) ? `Someone at ${author}` : author
}

/** Returns what a plugin is for, such as `orders and bob`; empty if it is for all requests. */
function scopeOf(row: Row): string {
  const names = Object.entries(referencedKinds).map(([field, kind]) => nameOf(kind, row[field]))
  return names.filter((name) => name).join(' and ')
}

function subjectOf(entity: string, row: Row): string {
  const kind = kindOfTable(entity)
  const name = kind?.nameOf(row) ?? String(row.name ?? row.username ?? String(row.id).slice(0, 8))
  const scope = kind ? ownersOf(kind, row) : ''
  return scope === '' ? name : `${name} ${kind === plugins ? 'on' : 'of'} ${scope}`
}

function ownersOf(kind: Kind, row: Row): string {
  return kind.owner || kind === plugins ? scopeOf(row) : ''
}

function nodeVerb({ old, new: row }: ShownEvent): string {
  if (!row) return 'expired'
  const arrival = old?.status === 'alive' ? 'rejoined' : 'joined'
  return { left: 'left', leaving: 'started leaving' }[String(row.status)] ?? arrival
}

function authorlessSummary(subject: string, noun: string, verb: string): ChangeSummary {
  return { subject, noun, detail: verb, sentence: `${subject} ${verb}` }
}
