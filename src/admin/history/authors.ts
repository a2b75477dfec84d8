// Resolves the author name given to `troop undo --by`. A substring match suits a search, but `--by ci` must
// not undo the changes of `lucia`, so exact matches take priority.
import type { RowReader } from '../../datastore/rows/store.ts'
import { usersTable } from '../../model/stored.ts'
import { actorOfUser, signInPrefix } from '../../reports/users.ts'
import type { ChangeLog } from './change-log.ts'
import { listActors } from './change-search.ts'

export interface AuthorSources {
  readonly changeLog: ChangeLog
  readonly store: Pick<RowReader, 'distinct'>
  /** The names of this node's admin tokens, which may have written nothing. */
  readonly tokenNames: readonly string[]
}

/** The prefix that gives an author's type, as in `user:mira` and `admin-api 10.0.4.7`. */
const kindPrefix = /^(?:admin-api (?:::ffff:)?|[a-z]+:)/i

/** The log records the names of tokens without this prefix. */
const tokenPrefix = /^token:/i

/**
 * Returns the authors whose full name is `given`, or undefined if there are none. Reads the entire log, so
 * that the meaning of a name does not depend on the range of the undo.
 */
export async function findAuthors(
  { changeLog, store, tokenNames }: AuthorSources,
  given: string,
): Promise<readonly string[] | undefined> {
  const name = given.replace(tokenPrefix, '')
  if (name === '') return undefined
  // Include users, who may not appear in the log either.
  const users = (await store.distinct(usersTable, 'name')).map(actorOfUser)
  const known = [...new Set([...tokenNames, ...users, ...(await listActors(changeLog, name))])]
  // A person whose token has become a user is one author under both names.
  const names = name === given ? [name, actorOfUser(name), signInPrefix + name] : [name]
  const exact = known.filter((author) => names.includes(author))
  if (exact.length > 0) return exact
  const authors = known.filter((author) =>
    spellingsOf(author).some((spelling) => spelling.toLowerCase() === given.toLowerCase()),
  )
  return authors.length > 0 ? authors : undefined
}

function spellingsOf(author: string): string[] {
  return [author, kindPrefix.test(author) ? author.replace(kindPrefix, '') : `token:${author}`]
}
