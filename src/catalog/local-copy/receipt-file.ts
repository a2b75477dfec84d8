// The receipt on a disk: one line with a checksum, overwritten in place, so that a flush writes a single
// block. With an active key, the cluster's secret in it is sealed.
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
export interface Seal {
  readonly copyId: string | undefined
  /** Resolves once the id is durable. */
  setCopyId(id: string | undefined): Promise<void>
}

/** The file keeps its size, since a new size costs the file system a second write. */
const blockBytes = 4096

const secretPlace = { table: '$receipt', column: 'secret' }

export class ReceiptFile implements ReceiptStorage {
  readonly #path: string
  readonly #seal: Seal
  readonly #keyring: Keyring
  #file: FileHandle | undefined

  constructor(path: string, seal: Seal, keyring: Keyring) {
    this.#path = path
    this.#seal = seal
    this.#keyring = keyring
  }

  read(): Promise<Receipt | undefined> {
    return readReceipt(this.#path, this.#seal.copyId, this.#keyring)
  }

  async write(receipt: Receipt | undefined): Promise<void> {
    if (!receipt) return this.#remove().catch(() => this.#seal.setCopyId(undefined))
    this.#file ??= await this.#create()
    const bytes = encode(sealSecret(receipt, this.#keyring))
    const { bytesWritten } = await this.#file.write(bytes, 0, bytes.length, 0)
    if (bytesWritten < bytes.length) throw new Error(`${this.#path} was only partially written`)
    if (this.#seal.copyId !== receipt.copyId) await this.#seal.setCopyId(receipt.copyId)
  }

  /** Does not wait, since a write may hang on a stalled disk. */
  stop(): void {
    this.#file?.close().catch(() => undefined)
    this.#file = undefined
  }

  async #create(): Promise<FileHandle> {
    const { O_CREAT, O_WRONLY, O_DSYNC } = constants
    const file = await open(this.#path, O_CREAT | O_WRONLY | O_DSYNC, 0o600)
    // If the file is lost with the power, the receipt is void, which is safe.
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

/** Returns undefined if the receipt is missing, damaged, or not of the copy that the seal names. */
export async function readReceipt(
  path: string,
  sealedId: string | undefined,
  keyring: Keyring,
): Promise<Receipt | undefined> {
  const [line = ''] = (await ifExists(readFile(path, 'utf8')))?.split('\n') ?? []
  const text = line.slice(line.indexOf(' ') + 1)
  if (line !== withChecksum(text)) return undefined
  const { data } = receiptSchema.safeParse(JSON.parse(text))
  return data && data.copyId === sealedId ? openSecret(data, keyring) : undefined
}

/** A receipt that could not be opened is written back as it is. */
function sealSecret(receipt: Receipt, { active }: Keyring): Receipt {
  const { secret } = receipt.registration.credentials
  return active && !keyIdOf(secret) ? withSecret(receipt, active.seal(secretPlace, secret)) : receipt
}

/** Without its key, a receipt still says which cluster and which changes the node has had. */
function openSecret(receipt: Receipt, keyring: Keyring): Receipt | undefined {
  const { secret } = receipt.registration.credentials
  const key = keyring.find(keyIdOf(secret))
  if (!key) return receipt
  const opened = key.decrypt(secretPlace, secret)
  return opened === undefined ? undefined : withSecret(receipt, opened)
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
