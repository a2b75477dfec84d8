// The sentences of `troop keyring`.
import { joinWithAnd } from '../../base/list.ts'
import { shortNodeName } from '../../base/node-name.ts'
import type { ActivationReport, KeyReport, KeyringReport } from '../../reports/keyring.ts'
import { type Column, tableLines } from '../table.ts'

export function keyLines(report: KeyringReport): string[] {
  const { active, keys, activation } = report
  const columns: readonly Column<KeyReport>[] = [
    { title: 'id', cell: ({ id }) => id },
    { title: 'state', cell: ({ id, needed_until }) => stateOf(id === active, needed_until) },
    { title: 'nodes', cell: ({ nodes }) => `${nodes.length}/${report.nodes.length}` },
  ]
  const notes = keys.flatMap(({ id, needed_until }) => {
    const lacking = nodesWithout(report, id)
    return [
      ...(lacking === '' ? [] : [`${id} is ${lacking}.`]),
      ...(needed_until === null ? [] : [`The log needs ${id} up to change ${needed_until}.`]),
    ]
  })
  return [
    ...(keys.length === 0 ? [] : [...tableLines(keys, columns), '']),
    ...notes,
    ...(activation ? [`An activation is running. ${describeProgress(activation)}.`] : []),
    active === null
      ? 'No key is active, so secrets are stored in clear.'
      : `Secrets are sealed with ${active}.`,
  ]
}

function stateOf(isActive: boolean, neededUntil: number | null): string {
  if (isActive) return 'active'
  return neededUntil === null ? 'unused' : 'needed'
}

/** Continues `the key … is`. The text is empty if all registered nodes have the key. */
export function nodesWithout({ keys, nodes, unanswered }: KeyringReport, id: string): string {
  const holders = keys.find((key) => key.id === id)?.nodes ?? []
  const lacking = nodes.filter((name) => !holders.includes(name) && !unanswered.includes(name))
  const named = (start: string, names: readonly string[]) =>
    names.length === 0 ? [] : [`${start} ${joinWithAnd(names.map(shortNodeName))}`]
  return [...named('missing on', lacking), ...named('not confirmed by', unanswered)].join(', and ')
}

export function describeProgress({ done, rows }: ActivationReport): string {
  return rows === null ? 'Waiting for open writes' : `Rewriting, ${done} of ${rows} entities`
}

/** The lines before the question. */
export function planLines({ rows }: KeyringReport, id: string | null): string[] {
  const subject = `the secrets of ${rows} ${rows === 1 ? 'entity' : 'entities'}`
  return [
    id === null ? `This stores ${subject} in clear.` : `This seals ${subject} with the key ${id}.`,
    'Requests are served meanwhile. Writes, new OAuth tokens and stored sessions wait, or get 503.',
    'No undo takes the activation back. Earlier changes can still be undone, revocations too.',
    ...(id === null ? [] : ['A lost key is a lost configuration: keep a copy, apart from your backups.']),
  ]
}

/**
 * Says what an activation has left as it was.
 * @param former  the key that was active before
 */
export function remainderLines(
  former: string | null,
  id: string | null,
  {
    position,
    cluster_key_replaced,
  }: { readonly position: number; readonly cluster_key_replaced: boolean | null },
): string[] {
  const keepsFormer = former !== null && former !== id
  const clusterKey = cluster_key_replaced === null ? 'may not have been' : 'was not'
  return [
    '',
    headingOf(former, id),
    `  - the events of the log before change ${position}, and the files of Postgres`,
    '  - copy-set-aside/ in the working_dir of each node',
    '  - older dumps, backups and archives of the WAL',
    'To get rid of them, follow docs/reference/erasure.md. That deletes the history.',
    ...(keepsFormer
      ? [`Until then, keep ${former} in keyring_keys, and keep a copy as long as those dumps.`]
      : []),
    ...(cluster_key_replaced
      ? []
      : [`The cluster key ${clusterKey} replaced: run "troop cluster rotate-key".`]),
  ]
}

function headingOf(former: string | null, id: string | null): string {
  if (former === null) return 'Earlier secrets remain in clear in:'
  if (former === id) return 'Secrets that SQL has written remain in clear in:'
  return `Earlier secrets remain under the key ${former} in:`
}
