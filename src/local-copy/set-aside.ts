// Keeps a copy that the node gives up although it has changes that Postgres lacks. It may be their last backup.
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** Each is as large as the copy, and a datastore that is restored every night causes one each time. */
const copiesKept = 10

const folderName = /^\d{4}-.+Z$/

/**
 * Moves the files of a closed copy to `copy-set-aside/<time>/`, beside their folder. It blocks.
 * @param path  of SQLite's main file
 * @returns the new folder
 */
export function setAside(path: string, nowMs: number): string {
  const parent = `${dirname(path)}-set-aside`
  const folder = join(parent, new Date(nowMs).toISOString().replaceAll(':', ''))
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  // The main file goes first: without its log it could look whole, and lack commits.
  for (const file of [path, `${path}-wal`])
    if (existsSync(file)) renameSync(file, join(folder, basename(file)))
  const names = readdirSync(parent).filter((name) => folderName.test(name) && name !== basename(folder))
  for (const name of names.sort().slice(0, 1 - copiesKept)) rmSync(join(parent, name), { recursive: true })
  return folder
}
