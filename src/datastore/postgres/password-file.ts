// Reads libpq's password file (https://www.postgresql.org/docs/current/libpq-pgpass.html). pg has a reader
// too, but prints a notice that it will be removed.
import { readFile, stat } from 'node:fs/promises'
import { LoginRefused } from './errors.ts'

export interface Login {
  readonly host: string
  readonly port: number
  readonly database: string
  readonly user: string
}

/**
 * Returns the password of the first matching line. Returns undefined if no line matches, or the file cannot
 * be read.
 * @throws {LoginRefused} if a line matches, but users other than the owner have access to the file
 */
export async function readPasswordFile(path: string, login: Login): Promise<string | undefined> {
  const password = findPassword(await readFile(path, 'utf8').catch(() => ''), login)
  if (password === undefined || ((await stat(path)).mode & 0o077) === 0) return password
  throw new LoginRefused(
    undefined,
    `the password in ${path} is ignored because other users can access the file: run chmod 600 on it`,
  )
}

function findPassword(text: string, { host, port, database, user }: Login): string | undefined {
  const wanted = [host, String(port), database, user]
  for (const line of text.split(/\r?\n/)) {
    const fields = entry.exec(line)?.slice(1) ?? []
    const matches = wanted.every((value, i) => fields[i] === '*' || unescaped(fields[i]) === value)
    if (matches) return unescaped(fields[4])
  }
  return undefined
}

/** `host:port:database:user:password`. A backslash escapes `:` and itself. */
const entry = new RegExp(`^(?!#)${String.raw`((?:\\.|[^:\\])*):`.repeat(4)}(.+)$`)

function unescaped(field: string | undefined): string | undefined {
  return field?.replace(/\\([:\\])/g, '$1')
}
