// Selects the account for the embedded server. Postgres refuses to run as root, so root needs an unprivileged
// account that can access the server's files.
import { existsSync } from 'node:fs'
import { readFile, realpath, stat, writeFile } from 'node:fs/promises'
import { userInfo } from 'node:os'
import { dirname, join } from 'node:path'
import { ifExists } from '../../../base/os/if-exists.ts'
import { NoEmbeddedPostgres } from '../errors.ts'

export interface Account {
  readonly name: string
  readonly uid: number
  readonly gid: number
}

/** The relevant part of `stat`. */
export interface Permissions {
  readonly uid: number
  readonly gid: number
  readonly mode: number
}

/** In order of preference: a dedicated account, then one that owns no files. */
const names = ['postgres', '_postgres', 'nobody']

/** Debian's paths for amd64 and arm64, and Red Hat's. */
const nssWrappers = ['/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu', '/usr/lib64'].map((dir) =>
  join(dir, 'libnss_wrapper.so'),
)

/**
 * Returns the server's account, or undefined for the current one.
 * @throws {NoEmbeddedPostgres} if run as root and none of the accounts exists
 */
export async function serverAccount(): Promise<Account | undefined> {
  if (process.getuid?.() !== 0) return undefined
  const account = findAccount(await readFile('/etc/passwd', 'utf8'))
  if (account) return account
  throw new NoEmbeddedPostgres(
    `postgres cannot run as root, and /etc/passwd contains none of the accounts ${names.join(', ')}`,
    'add one (useradd --system postgres), start troop as another user, or set postgres.host',
  )
}

/**
 * Returns the variables that initdb needs to find a name for the current user. If /etc/passwd lacks the user,
 * as is common in containers, they make nss_wrapper(1) supply an entry from files that are written to `dir`.
 * @throws {NoEmbeddedPostgres} if the user has no name and the library is not installed
 */
export async function userNameVariables(dir: string, libraries = nssWrappers): Promise<NodeJS.ProcessEnv> {
  if (hasOwnName()) return {}
  const [uid, gid] = [process.getuid?.(), process.getgid?.()]
  const library = libraries.find((path) => existsSync(path))
  if (!library) {
    throw new NoEmbeddedPostgres(
      `user ${uid} cannot create the embedded Postgres: it has no entry in /etc/passwd`,
      'set postgres.host to use your own Postgres server, add the entry, or install libnss-wrapper',
    )
  }
  const [passwd, group] = [join(dir, 'passwd'), join(dir, 'group')]
  await writeFile(passwd, `troop:x:${uid}:${gid}::/:/bin/false\n`)
  await writeFile(group, `troop:x:${gid}:\n`)
  return { LD_PRELOAD: library, NSS_WRAPPER_PASSWD: passwd, NSS_WRAPPER_GROUP: group }
}

function hasOwnName(): boolean {
  try {
    userInfo()
    return true
  } catch {
    return false
  }
}

/** Finds the account in the text of /etc/passwd (passwd(5)). */
export function findAccount(passwd: string): Account | undefined {
  const lines = passwd.split('\n').map((line) => line.split(':'))
  for (const name of names) {
    const line = lines.find((fields) => fields[0] === name)
    if (line?.[2] && line[3]) return { name, uid: Number(line[2]), gid: Number(line[3]) }
  }
  return undefined
}

/** Returns true if `account` may enter a directory, or run a file. Ignores access control lists. */
export function mayEnter({ uid, gid, mode }: Permissions, account: Account): boolean {
  if (uid === account.uid) return (mode & 0o100) !== 0
  if (gid === account.gid) return (mode & 0o010) !== 0
  return (mode & 0o001) !== 0
}

/**
 * Returns the outermost directory in `path` that `account` may not enter. Missing directories are ignored,
 * since they will be created with the right permissions.
 */
export async function findBlockedDir(path: string, account: Account): Promise<string | undefined> {
  for (const part of pathsTo(await realpathOfExisting(path)))
    if (!mayEnter(await stat(part), account)) return part
  return undefined
}

async function realpathOfExisting(path: string): Promise<string> {
  return (await ifExists(realpath(path))) ?? realpathOfExisting(dirname(path))
}

/** `/a/b` → `/`, `/a`, `/a/b`. */
function pathsTo(path: string): string[] {
  const parent = dirname(path)
  return parent === path ? [path] : [...pathsTo(parent), path]
}
