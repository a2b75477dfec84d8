// Stores the receipt, the record of the highest log position that this node may have acknowledged (see
// receipt.ts). The file is one line with a checksum, overwritten in place, so that a flush writes a single
// block. With an active keyring key, the cluster secret in it is sealed (encrypted).
import { hash } from 'node:crypto'
import { constants, type FileHandle, open, readFile, unlink } from 'node:fs/promises'
import { dirname } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { type Keyring, keyIdOf } from '../../base/keyring.ts'
import { ifExists } from '../../base/os/if-exists.ts'
import { syncFolder } from '../../base/os/sync-folder.ts'
import { type Receipt, type ReceiptStorage, receiptSchema } from './receipt.ts'

/**
 * Stores the copy's id a second time, outside the receipt, which is valid only if both ids match. Older
 * versions, which acknowledge without writing receipts, delete this id when they start.
 */
export interface CopyIdStore {
  readonly copyId: string | undefined
  /** Resolves once the id is durable. */
  setCopyId(id: string | undefined): Promise<void>
}

/** The file keeps its size, since a new size costs the file system a second write. */
const blockBytes = 4096

const secretLocation = { table: '$receipt', column: 'secret' }

export class ReceiptFile implements ReceiptStorage {
  readonly #path: string
  readonly #copyIdStore: CopyIdStore
  readonly #keyring: Keyring
  #file: FileHandle | undefined

  constructor(path: string, copyIdStore: CopyIdStore, keyring: Keyring) {
    this.#path = path
    this.#copyIdStore = copyIdStore
    this.#keyring = keyring
  }

  read(): Promise<Receipt | undefined> {
    return readReceipt(this.#path, this.#copyIdStore.copyId, this.#keyring)
  }

  async write(receipt: Receipt | undefined): Promise<void> {
    if (!receipt) return this.#remove().catch(() => this.#copyIdStore.setCopyId(undefined))
    this.#file ??= await this.#create()
    const bytes = encode(sealSecret(receipt, this.#keyring))
    const { bytesWritten } = await this.#file.write(bytes, 0, bytes.length, 0)
    if (bytesWritten < bytes.length) throw new Error(`${this.#path} was only partially written`)
    if (this.#copyIdStore.copyId !== receipt.copyId) await this.#copyIdStore.setCopyId(receipt.copyId)
  }

  /** Does not wait, since a write may hang on a stalled disk. */
  stop(): void {
    this.#file?.close().catch(() => undefined)
    this.#file = undefined
  }

  async #create(): Promise<FileHandle> {
    const { O_CREAT, O_WRONLY, O_DSYNC } = constants
    const file = await open(this.#path, O_CREAT | O_WRONLY | O_DSYNC, 0o600)
    // If a power failure loses the file, there is no valid receipt, which is safe.
    await syncFolder(dirname(this.#path)).catch(() => undefined)
    return file
  }

  async #remove(): Promise<void> {
    this.stop()
    await unlink(this.#path).catch((error) => {
      if (codeOf(error) !== 'ENOENT') throw error
    })
    await syncFolder(dirname(this.#path))
  }
}

/** Returns undefined if the receipt is missing, damaged, or belongs to a copy other than `expectedCopyId`. */
export async function readReceipt(
  path: string,
  expectedCopyId: string | undefined,
  keyring: Keyring,
): Promise<Receipt | undefined> {
  const [line = ''] = (await ifExists(readFile(path, 'utf8')))?.split('\n') ?? []
  const text = line.slice(line.indexOf(' ') + 1)
  if (line !== withChecksum(text)) return undefined
  const { data } = receiptSchema.safeParse(JSON.parse(text))
  return data && data.copyId === expectedCopyId ? decryptSecret(data, keyring) : undefined
}

/** A receipt that could not be decrypted is written back as it is. */
function sealSecret(receipt: Receipt, { active }: Keyring): Receipt {
  const { secret } = receipt.registration.credentials
  return active && !keyIdOf(secret) ? withSecret(receipt, active.seal(secretLocation, secret)) : receipt
}

/**
 * Even without its key, a receipt still shows the node's cluster and the changes that it has acknowledged.
 */
function decryptSecret(receipt: Receipt, keyring: Keyring): Receipt | undefined {
  const { secret } = receipt.registration.credentials
  const key = keyring.find(keyIdOf(secret))
  if (!key) return receipt
  const decrypted = key.decrypt(secretLocation, secret)
  return decrypted === undefined ? undefined : withSecret(receipt, decrypted)
}

function withSecret(receipt: Receipt, secret: string): Receipt {
  const { registration } = receipt
  return {
    ...receipt,
    registration: { ...registration, credentials: { ...registration.credentials, secret } },
  }
}

function encode(receipt: Receipt): Buffer {
  const line = withChecksum(JSON.stringify(receipt))
  const bytes = Buffer.alloc(Math.ceil((Buffer.byteLength(line) + 1) / blockBytes) * blockBytes, '\n')
  bytes.write(line)
  return bytes
}

function withChecksum(text: string): string {
  return `${hash('sha256', text)} ${text}`
}
