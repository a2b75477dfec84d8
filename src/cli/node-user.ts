// Keeps root from taking over a node that belongs to another user, as with `sudo troop restart`.
import { access, constants, stat } from 'node:fs/promises'
import { type UserInfo, userInfo } from 'node:os'
import { ifExists } from '../base/os/if-exists.ts'
import { workingDirAt } from '../node/host/working-dir.ts'

/** Returns a warning if root is about to start a node in another user's directory. */
export async function warningForRoot(workingDir: string): Promise<string | undefined> {
  const owner = process.getuid?.() === 0 ? await ifExists(stat(workingDir)) : undefined
  if (!owner || owner.uid === 0) return undefined
  return (
    `${workingDir} belongs to another user, who would not be able to open files that root creates ` +
    'there: start Troop as that user, or through its supervisor'
  )
}

/**
 * If this process runs as root, switches it to the user whose node runs in `workingDir`, with that user's
 * groups and home.
 * @returns  the user's id; undefined if nothing has changed
 * @throws if that user may not run this program
 */
export async function becomeNodeUser(workingDir: string): Promise<number | undefined> {
  if (process.getuid?.() !== 0) return undefined
  const { uid, gid } = await stat(workingDirAt(workingDir).pidFile)
  if (uid === 0) return undefined
  const account = findAccount(uid)
  if (account) initGroups(account.username, gid)
  else process.setgroups?.([gid])
  process.setgid?.(gid)
  process.setuid?.(uid)
  // The default working directory depends on HOME, so it is pinned with TROOP_WORKING_DIR.
  if (account) Object.assign(process.env, { HOME: account.homedir, TROOP_WORKING_DIR: workingDir })
  await access(process.execPath, constants.X_OK)
  await access(process.argv[1] as string, constants.R_OK)
  return uid
}

/** Returns undefined for an id that /etc/passwd lacks, as in containers. */
function findAccount(uid: number): UserInfo<string> | undefined {
  // Node only returns the account of the effective user.
  process.seteuid?.(uid)
  try {
    return userInfo()
  } catch {
    return undefined
  } finally {
    process.seteuid?.(0)
  }
}

/** Node's type declarations lack this public function. */
function initGroups(user: string, gid: number): void {
  ;(process as unknown as { initgroups(user: string, gid: number): void }).initgroups(user, gid)
}
