// Reads all rows of a local copy at one position, whether its node is running, has stopped or was killed.
//
// A running node holds an exclusive lock, and SQLite changes a file when it recovers it. So the files are
// duplicated, and only the duplicate is opened. The main file is duplicated first, and the write-ahead log
// (WAL) after it. If the node changes a page of the main file meanwhile, the WAL has that page too, unless
// SQLite has restarted the WAL. Its header shows a restart, and the files are then duplicated again.
import { copyFile, mkdtemp, open, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Clock } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import type { Row } from '../../base/json.ts'
import { Keyring } from '../../base/keyring.ts'
import { ifExists } from '../../base/os/if-exists.ts'
import { readPages } from './copied-rows.ts'
import type { StoredCopy } from './copy-storage.ts'
import { CopyUnusable } from './errors.ts'
import type { Receipt } from './receipt.ts'
import { readReceipt } from './receipt-file.ts'
import { rowsFile, SqliteStorage } from './sqlite-storage.ts'

export interface CopySnapshot {
  readonly state: StoredCopy
  /** Undefined if the folder has no receipt (the record of what the node has acknowledged) for this copy. */
  readonly receipt: Receipt | undefined
}

const walFile = `${rowsFile}-wal`
const receiptFile = 'receipt'
const walHeaderBytes = 32

/** SQLite restarts its WAL after 4 MB of changes, so only a very busy node spoils several attempts. */
const attemptsMax = 10

/**
 * @param take  called with each page of each table, and at least once for each table
 * @throws {CopyUnusable} if the copy is missing, incomplete or damaged, or if its key is missing
 */
export async function readSnapshot(
  folder: string,
  clock: Clock,
  keyring: Keyring,
  take: (table: string, rows: readonly Row[]) => unknown,
): Promise<CopySnapshot> {
  // A container may have no other writable folder than the working directory.
  const scratch = await createScratchDirectory(tmpdir()).catch(() => createScratchDirectory(dirname(folder)))
  const storage = new SqliteStorage(scratch, clock, keyring)
  try {
    await duplicate(folder, scratch)
    const state = requireComplete(await storage.readState())
    for (const { name } of state.entities)
      for await (const rows of readPages(storage, name)) await take(name, rows)
    // Readers of a snapshot do not need the cluster's secret, so it stays sealed.
    const receipt = await readReceipt(join(scratch, receiptFile), state.id, new Keyring([]))
    return { state, receipt }
  } catch (error) {
    if (codeOf(error) === 'spool-failed') throw error
    const reason = describeError(error).replace(scratch, folder)
    throw new CopyUnusable(`the local copy in ${folder} cannot be used: ${reason}`)
  } finally {
    await storage.stop()
    await rm(scratch, { recursive: true, force: true })
  }
}

/** Only the owner can enter the folder. */
function createScratchDirectory(parent: string): Promise<string> {
  return mkdtemp(join(parent, 'troop-snapshot-'))
}

async function duplicate(folder: string, scratch: string): Promise<void> {
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const before = await filesVersionOf(folder)
    // The receipt comes first: a later one could cover changes that the node made after the rows were read.
    for (const name of [receiptFile, rowsFile, walFile]) {
      await rm(join(scratch, name), { force: true })
      await ifExists(copyFile(join(folder, name), join(scratch, name)))
    }
    if (before === (await filesVersionOf(folder))) return
  }
  throw new CopyUnusable('it changes faster than it can be read')
}

/** Returns a string that changes when the main file gets a page that the current WAL does not have. */
async function filesVersionOf(folder: string): Promise<string> {
  await using log = await ifExists(open(join(folder, walFile)))
  const header = await log?.read(Buffer.alloc(walHeaderBytes), 0, walHeaderBytes, 0)
  const main = await ifExists(stat(join(folder, rowsFile)))
  if (!main) throw new CopyUnusable(`${rowsFile} does not exist`)
  return `${main.ino} ${header?.bytesRead ? header.buffer.toString('hex') : main.mtimeMs}`
}

function requireComplete(state: StoredCopy | undefined): StoredCopy {
  if (!state?.entities.length) throw new CopyUnusable('it is empty')
  const [first, ...others] = state.entities.filter(({ isComplete }) => !isComplete)
  if (!first) return state
  const more = others.length > 0 ? ` and ${others.length} more tables` : ''
  throw new CopyUnusable(`it is incomplete and may be missing entities from ${first.name}${more}`)
}
