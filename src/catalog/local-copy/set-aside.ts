// Keeps a local copy that the node is replacing although it has changes that Postgres lacks. It may be their
// last backup.
import { copyFileSync, existsSync, linkSync, mkdirSync, readdirSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { flushSync } from '../../base/os/sync-folder.ts'

/**
 * The maximum number of copies that are kept. Each has the full size, and a datastore that is restored every
 * night adds one each time.
 */
const copiesKept = 10

const folderName = /^\d{4}-.+Z$/

/**
 * Puts the files of a closed copy into `copy-set-aside/<time>/`, beside their folder. The originals stay
 * until the caller replaces or deletes them. It blocks.
 * @param path  of SQLite's main file
 * @returns the new folder
 */
export function setAside(path: string, nowMs: number): string {
  const parent = `${dirname(path)}-set-aside`
  const folder = join(parent, new Date(nowMs).toISOString().replaceAll(':', ''))
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  try {
    // The main file comes last: without its write-ahead log it could look intact while lacking commits.
    for (const file of [`${path}-wal`, path].filter(existsSync)) duplicate(file, join(folder, basename(file)))
    for (const created of [folder, parent]) flushSync(created)
  } catch (error) {
    rmSync(folder, { recursive: true, force: true })
    throw error
  }
  const names = readdirSync(parent).filter((name) => folderName.test(name) && name !== basename(folder))
  for (const name of names.sort().slice(0, 1 - copiesKept)) rmSync(join(parent, name), { recursive: true })
  return folder
}

/** A hard link needs no disk space, but not every file system supports it. */
function duplicate(from: string, to: string): void {
  try {
    linkSync(from, to)
  } catch {
    copyFileSync(from, to)
    flushSync(to)
  }
}
