// Suggests an existing command or flag for a mistyped one.
import { nearest } from '../base/text.ts'

/**
 * A command of that name in another topic is likelier than a typing mistake.
 * @param topic  such as `config:`; empty for the first word
 * @param ids    of all commands, such as `config:apply`
 */
export function suggestCommands(word: string, topic: string, ids: readonly string[]): string[] {
  const elsewhere = ids.filter((id) => id.split(':').at(-1) === word)
  if (elsewhere.length > 0) return elsewhere.map((id) => `troop ${id.replace(':', ' ')}`)
  const names = ids
    .filter((id) => id.startsWith(topic))
    .map((id) => id.slice(topic.length).replace(/:.*/, ''))
  return nearestNames(word, names)
}

/**
 * Returns advice to append to the error, or an empty string.
 * @param unknown  as they were typed, such as `--dryrun` or `--tag=shop`
 * @param flags    of the command, by name
 */
export function adviceOnFlags(unknown: readonly string[], flags: object): string {
  const typed = unknown.flatMap((flag) => /^--?([^=]{3,})/.exec(flag)?.[1] ?? [])
  if (typed.includes('admin') && !('admin' in flags))
    return ". This command does not use the Admin API: for another node, run it on that node's machine."
  const [suggestion] = typed.flatMap((name) => nearestNames(name, Object.keys(flags)))
  return didYouMean(suggestion ? [`--${suggestion}`] : [])
}

/**
 * Like `adviceOnFlags`, for a file that is passed the way that another program expects it.
 * @param unexpected  the flags and arguments that the command does not take
 */
export function adviceOnFiles(
  unexpected: readonly unknown[],
  { flags = {}, args = {} }: { readonly flags?: object; readonly args?: object },
): string {
  const words = unexpected.filter((word) => typeof word === 'string')
  const takesFiles = Object.keys(args).some((name) => /^files?$/.test(name))
  if (takesFiles && words.some((word) => /^(-f|--file|-s|--state)(=|$)/.test(word)))
    return '. Pass the file without a flag.'
  const file = words.find((word) => /^[^-].*\.(ya?ml|json|conf)$/i.test(word))
  if (file === undefined || !('config' in flags)) return ''
  const forEntities = 'apply' in flags ? `, or "--apply ${file}" for services and routes` : ''
  return `. Use "--config ${file}" for a node's settings${forEntities}.`
}

/** Returns a "Did you mean" suggestion to append to an error; it is empty without names. */
export function didYouMean(names: readonly string[]): string {
  return names.length === 0 ? '' : `. Did you mean "${names.join('" or "')}"?`
}

function nearestNames(word: string, names: readonly string[]): string[] {
  // Swapped letters count as two edits. Among equals, a name of the same length is the likelier one.
  const name = nearest(word, [...names.filter(({ length }) => length === word.length), ...names])
  return name ? [name] : []
}
