// The names that libraries declare, for looking up a path such as `kong.request.get_header`.
import { type LuaLibrary, namesOf } from '../runtime/library.ts'

export class NameTree {
  readonly #members = new Map<string, NameTree>()

  /** The tree of the globals, and one for each module. */
  static of(libraries: readonly LuaLibrary<never>[]): { globals: NameTree; modules: NameTree } {
    const [globals, modules] = [new NameTree(), new NameTree()]
    for (const library of libraries) {
      const { kind, name } = library
      const table =
        kind === 'module' ? modules.add([name]) : globals.add(name === '_G' ? [] : name.split('.'))
      for (const member of namesOf(library)) table.add(member.split(/[.:]/).filter((part) => part !== ''))
    }
    return { globals, modules }
  }

  get(name: string): NameTree | undefined {
    return this.#members.get(name)
  }

  add([name, ...rest]: readonly string[]): NameTree {
    if (name === undefined) return this
    const member = this.#members.get(name) ?? new NameTree()
    this.#members.set(name, member)
    return member.add(rest)
  }

  /**
   * Returns the path up to its first name that does not exist. A value without declared members, such as
   * `ngx.ctx`, may have any.
   */
  findMissing([name, ...rest]: readonly string[]): string[] | undefined {
    if (name === undefined || this.#members.size === 0) return undefined
    const member = this.#members.get(name) ?? this.#familyOf(name)
    const missing = member ? member.findMissing(rest) : []
    return missing && [name, ...missing]
  }

  /** A member such as `http_*` matches all names with that prefix. */
  #familyOf(name: string): NameTree | undefined {
    return [...this.#members].find(([key]) => key.endsWith('*') && name.startsWith(key.slice(0, -1)))?.[1]
  }
}
