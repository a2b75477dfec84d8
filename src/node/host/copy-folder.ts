// The folder of the local copy. It holds credentials, private keys and the cluster's secret.
import { existsSync } from 'node:fs'
import { chmod, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { CleanupStack } from '../../base/cleanup-stack.ts'
import type { Clock } from '../../base/clock.ts'
import type { Keyring } from '../../base/keyring.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { CopyStorage } from '../../catalog/local-copy/copy-storage.ts'
import type { ReceiptStorage } from '../../catalog/local-copy/receipt.ts'
import { type CopyIdStore, ReceiptFile } from '../../catalog/local-copy/receipt-file.ts'
import { setAside } from '../../catalog/local-copy/set-aside.ts'
import { SqliteStorage } from '../../catalog/local-copy/sqlite-storage.ts'
import type { Config } from '../../settings/config.ts'
import { keepsCopy } from './applicant.ts'
import type { SystemServices } from './datastore.ts'
import { workingDirAt } from './working-dir.ts'

export interface CopyFolder {
  readonly storage: CopyStorage
  readonly receipts: ReceiptStorage
}

/**
 * Returns undefined, and deletes the folder, if the node keeps no copy. A broken folder never prevents
 * startup.
 */
export async function openCopyFolder(
  config: Config,
  seal: CopyIdStore,
  keyring: Keyring,
  { clock, logger }: SystemServices,
  resources: CleanupStack,
): Promise<CopyFolder | undefined> {
  const { copyDir: path, receiptFile } = workingDirAt(config.working_dir)
  const warn = (message: string) => (error: unknown) => logger.scope('node').warn(message, { path, error })
  if (!keepsCopy(config)) {
    // This run acknowledges changes without writing receipts (the records that permit a start from the copy),
    // so an earlier run's receipt must be invalidated, even if its file stays.
    if (seal.copyId !== undefined) await seal.setCopyId(undefined)
    // The settings for Postgres may be missing by mistake, and then the copy may be the last backup.
    if (config['cluster.start_without_postgres'] !== 'never')
      await setCopyAside(path, clock, logger).catch(warn('the local copy cannot be set aside'))
    await rm(path, { recursive: true, force: true }).catch(warn('the local copy cannot be deleted'))
    return undefined
  }
  await mkdir(path, { recursive: true, mode: 0o700 })
    .then(() => chmod(path, 0o700))
    .catch(warn('the folder of the local copy cannot be prepared'))
  return {
    storage: resources.use('copy storage', new SqliteStorage(path, clock, keyring)),
    receipts: resources.use('receipt file', new ReceiptFile(receiptFile, seal, keyring)),
  }
}

async function setCopyAside(path: string, clock: Clock, logger: Logger): Promise<void> {
  const file = join(path, 'rows.db')
  if (existsSync(file))
    logger.scope('node').warn('local copy set aside', { folder: setAside(file, clock.now()) })
}
