// Finds the authors for `troop undo --by`. A part of a name suits a search, but `ci` must not undo `lucia`.
import type { ChangeLog } from './change-log.ts'
import { listActors } from './change-search.ts'

export interface AuthorSources {
  readonly changeLog: ChangeLog
  /** The names of this node's admin tokens, which may have written nothing. */
  readonly tokenNames: readonly string[]
}

/** The kind before a name, as in `user:mira` and `admin-api 10.0.4.7`. */
const kindPrefix = /^(?:admin-api (?:::ffff:)?|[a-z]+:)/i

/** The log records the names of tokens without their kind. */
const tokenPrefix = /^token:/i

/**
 * Returns the authors whose whole name is `given`, or undefined if nobody has that name. It reads the whole
 * log, so that the meaning of a name does not depend on the range of the undo.
 */
export async function findAuthors(
  { changeLog, tokenNames }: AuthorSources,
  given: string,
): Promise<readonly string[] | undefined> {
  const name = given.replace(tokenPrefix, '')
  if (name === '') return undefined
  if (tokenNames.includes(name)) return [name]
  const known = [...new Set([...tokenNames, ...(await listActors(changeLog, name))])]
  if (known.includes(name)) return [name]
  const authors = known.filter((author) =>
    spellingsOf(author).some((spelling) => spelling.toLowerCase() === given.toLowerCase()),
  )
  return authors.length > 0 ? authors : undefined
}

function spellingsOf(author: string): string[] {
  return [author, kindPrefix.test(author) ? author.replace(kindPrefix, '') : `token:${author}`]
}
