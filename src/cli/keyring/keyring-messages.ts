// The output messages of `troop keyring`.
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

/** Returns the end of the message `the key … is`. It is empty if all registered nodes have the key. */
export function nodesWithout({ keys, nodes, unanswered }: KeyringReport, id: string): string {
  const holders = keys.find((key) => key.id === id)?.nodes ?? []
  const lacking = nodes.filter((name) => !holders.includes(name) && !unanswered.includes(name))
  const named = (start: string, names: readonly string[]) =>
    names.length === 0 ? [] : [`${start} ${joinWithAnd(names.map(shortNodeName))}`]
  return [...named('missing on', lacking), ...named('not confirmed by', unanswered)].join(', and ')
}

export function describeProgress({ done, rows }: ActivationReport): string {
  return rows === null ? 'Waiting for writes in progress' : `Rewriting, ${done} of ${rows} entities`
}

/** The lines before the confirmation prompt. */
export function planLines({ rows }: KeyringReport, id: string | null): string[] {
  const subject = `the secrets of ${rows} ${rows === 1 ? 'entity' : 'entities'}`
  return [
    id === null ? `This stores ${subject} in plaintext.` : `This encrypts ${subject} with the key ${id}.`,
    'Traffic is still served in the meantime. Writes, new OAuth tokens and stored sessions wait or get ' +
      'a 503.',
    '"troop undo" cannot revert the activation. Earlier changes, including revocations, can still be undone.',
    ...(id === null
      ? []
      : ['If you lose the key, you lose the configuration: keep a copy, separate from your backups.']),
  ]
}

/**
 * Lists the places where an activation has left secrets in their earlier form.
 * @param previous  the key that was active before
 */
export function remainderLines(
  previous: string | null,
  id: string | null,
  {
    position,
    cluster_key_replaced,
  }: { readonly position: number; readonly cluster_key_replaced: boolean | null },
): string[] {
  const keepsPrevious = previous !== null && previous !== id
  const clusterKey = cluster_key_replaced === null ? 'may not have been' : 'was not'
  return [
    '',
    headingOf(previous, id),
    `  - change log events before change ${position}, and the Postgres data files`,
    '  - copy-set-aside/ in the working_dir of each node',
    '  - older dumps, backups and WAL archives',
    'To erase them, follow docs/reference/erasure.md. This deletes the history.',
    ...(keepsPrevious
      ? [`Until then, keep ${previous} in keyring_keys, and keep a copy for as long as you keep those dumps.`]
      : []),
    ...(cluster_key_replaced
      ? []
      : [`The cluster key ${clusterKey} replaced: run "troop cluster rotate-key".`]),
  ]
}

function headingOf(previous: string | null, id: string | null): string {
  if (previous === null) return 'Earlier secrets remain in plaintext in:'
  if (previous === id) return 'Secrets that were written with SQL remain in plaintext in:'
  return `Earlier secrets remain encrypted with the key ${previous} in:`
}
