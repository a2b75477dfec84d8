// The text of the search field while it filters a list: `tag:shop service:orders errors:>1 word`.

export interface Filter {
  readonly words: string
  /** The values by name. */
  readonly named: Readonly<Record<string, readonly string[]>>
}

/**
 * @param names  the known filter names; any other `name:value` counts as a search word, since addresses
 *   contain a colon too
 */
export function parseFilter(text: string, names: readonly string[]): Filter {
  const named: Record<string, string[]> = {}
  const words = text.replace(/(?<=^|\s)(\w+):("[^"]*"?|\S*)/g, (all, typed: string, value: string) => {
    const [name, bare] = [typed.toLowerCase(), value.replace(/^"|"$/g, '')]
    if (!names.includes(name)) return all
    if (bare !== '') named[name] = [...(named[name] ?? []), bare]
    return ''
  })
  return { words: words.trim(), named }
}

export function filterTerm(name: string, value: string): string {
  return `${name}:${/\s/.test(value) ? `"${value}"` : value}`
}
