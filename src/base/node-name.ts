// The parts of a node's name, which is `<host>_<advertised address>_<id>` or `<host>_data-plane_<id>`.

/** The host can contain `_`, so it is found from the end. */
export function hostOf(name: string): string {
  return name.replace(/_[^_]*_[^_]*$/, '')
}

/**
 * Returns the second half of the id, which stays the same for all nodes that are started in one working
 * directory. Undefined for a name without an id.
 */
export function lineageOf(name: string): string | undefined {
  return /_[\da-f]{16}([\da-f]{16})$/.exec(name)?.[1]
}

/** Shortens each name (`<host>_<address>_<id>`) to the shortest form that is still unique. */
export function shortNames(members: readonly { readonly name: string }[]): ReadonlyMap<string, string> {
  const names = members.map(({ name }) => name)
  const shorteners = [hostOf, shortNodeName].map((cut) => ({
    cut,
    groups: Map.groupBy(names, cut),
  }))
  const shorten = (name: string) =>
    shorteners.find(({ cut, groups }) => groups.get(cut(name))?.length === 1)?.cut(name)
  return new Map(names.map((name) => [name, shorten(name) ?? name]))
}

/** Leaves out the id. A data plane has no address in its name, so the start of its id stays. */
export function shortNodeName(name: string): string {
  return /^.+_data-plane_[\da-f]{6}/.exec(name)?.[0] ?? name.replace(/(_[^_]*)_[^_]*$/, '$1')
}
