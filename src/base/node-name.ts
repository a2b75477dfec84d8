// The parts of a node's name, which is `<host>_<advertised address>_<id>` or `<host>_data-plane_<id>`.

/** The host can contain `_`, so it is found from the end. */
export function hostOf(name: string): string {
  return name.replace(/_[^_]*_[^_]*$/, '')
}

/**
 * Returns the second half of the id, which each new name in a working directory takes from the one before.
 * Undefined for a name without an id.
 */
export function lineageOf(name: string): string | undefined {
  return /_[\da-f]{16}([\da-f]{16})$/.exec(name)?.[1]
}
