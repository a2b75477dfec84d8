// Reads the directory of the `fs` vault, within size limits. Nothing outside the directory is opened,
// wherever its symlinks point.
import { constants } from 'node:fs'
import { open, opendir, realpath, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf } from '../errors.ts'
import { tryParseJson } from '../json.ts'
import { decodeText } from '../text-decoding.ts'
import { pathBelow, type VaultFiles } from '../vault-files.ts'

/** docs/reference/vaults.md states these bounds. */
export const vaultLimits = {
  /** The number of files, links and directories. A node rereads all of them regularly. */
  entriesMax: 2000,
  /** The number of directory levels below the vault's own. */
  depthMax: 8,
  /** Kubernetes has the same limit for a Secret. */
  fileBytesMax: 2 ** 20,
  /** Each worker holds a copy of all file contents. */
  bytesMax: 16 * 2 ** 20,
} as const

export interface FolderReading extends VaultFiles {
  /**
   * Errors by relative path, which is empty for the directory itself. A path with an error has no content.
   */
  readonly faults: ReadonlyMap<string, PathError>
}

export interface PathError {
  /** The rest of a message that begins with the path. */
  readonly reason: string
  /**
   * True if the error may be accidental, so that the previous values at and below the path should be kept.
   */
  readonly keepsPrevious: boolean
}

/**
 * Never rejects. A directory that exceeds the limits yields no contents at all, since it would be arbitrary
 * which files were read.
 */
export function readVaultFolder(folder: string): Promise<FolderReading> {
  return new FolderWalk(folder).read()
}

class FolderWalk {
  readonly #folder: string
  readonly #texts = new Map<string, string>()
  readonly #errors = new Map<string, PathError>()
  #realFolder: string
  #entries = 0
  #bytes = 0

  constructor(folder: string) {
    this.#folder = folder
    this.#realFolder = folder
  }

  async read(): Promise<FolderReading> {
    try {
      this.#realFolder = await realpath(this.#folder)
      await this.#readFolder('', [this.#realFolder])
    } catch (error) {
      this.#errors.set('', codeOf(error) === 'ENOENT' ? rejectedPath('does not exist') : pathErrorOf(error))
    }
    const excess = this.#excess
    if (excess) {
      this.#texts.clear()
      this.#errors.clear()
      this.#errors.set('', unusablePath(excess))
    }
    return { folder: this.#folder, realFolder: this.#realFolder, texts: this.#texts, faults: this.#errors }
  }

  get #excess(): string | undefined {
    const { entriesMax, bytesMax } = vaultLimits
    if (this.#entries > entriesMax) return `contains more than ${entriesMax} files, links and directories`
    return this.#bytes > bytesMax ? `contains more than ${bytesMax / 2 ** 20} MiB` : undefined
  }

  /** @param trail  the real paths of the directories from the vault's own down to this one */
  async #readFolder(path: string, trail: readonly string[]): Promise<void> {
    const real = trail.at(-1) as string
    for await (const { name } of await opendir(real)) {
      this.#entries++
      if (this.#excess) return
      // Kubernetes keeps its versions under such names, and links each file to the current one.
      if (name.startsWith('..')) continue
      const below = path === '' ? name : `${path}/${name}`
      const outcome = await this.#readEntry(below, join(real, name), trail).catch((error) =>
        codeOf(error) === 'ENOENT' ? undefined : pathErrorOf(error),
      )
      if (typeof outcome === 'string') this.#texts.set(below, outcome)
      else if (outcome) this.#errors.set(below, outcome)
    }
  }

  async #readEntry(
    path: string,
    entry: string,
    trail: readonly string[],
  ): Promise<string | PathError | undefined> {
    const real = await realpath(entry)
    if (pathBelow(this.#realFolder, real) === undefined)
      return rejectedPath('is a link that points outside the directory')
    const stats = await stat(real)
    if (stats.isFile()) return this.#readFile(path, real)
    if (!stats.isDirectory()) return notRegular
    if (trail.includes(real)) return looping
    if (trail.length > vaultLimits.depthMax)
      return rejectedPath(`is more than ${vaultLimits.depthMax} directories deep`)
    await this.#readFolder(path, [...trail, real])
    return undefined
  }

  async #readFile(path: string, real: string): Promise<string | PathError> {
    // A link or a FIFO can have taken the file's place since it was examined.
    await using file = await open(real, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
    const stats = await file.stat()
    if (!stats.isFile()) return notRegular
    const { fileBytesMax } = vaultLimits
    if (stats.size > fileBytesMax) return unusablePath(`is larger than ${fileBytesMax / 2 ** 20} MiB`)
    this.#bytes += stats.size
    const { buffer, bytesRead } = await file.read(Buffer.alloc(stats.size), 0, stats.size, 0)
    return parseText(path, buffer.subarray(0, bytesRead))
  }
}

const notRegular = rejectedPath('is not a regular file')
const looping = rejectedPath('is a circular link')

function parseText(path: string, bytes: Uint8Array): string | PathError {
  const text = decodeText(bytes)
  // Zero bytes come from UTF-16 without a byte order mark, or from a crash during a write.
  if (text === undefined || text.includes('\0')) return unusablePath('is not UTF-8')
  if (text.trim() === '') return unusablePath('is empty')
  // The HashiCorp Vault agent writes this text for a misspelt name. As a secret, it would let anybody sign a
  // token.
  if (text.trim() === '<no value>') return unusablePath('contains only "<no value>" from a template')
  if (/\.json$/i.test(path) && !isJson(text)) return unusablePath('is not valid JSON')
  return text.replace(/\r?\n$/, '')
}

function isJson(text: string): boolean {
  return tryParseJson(text) !== undefined
}

function pathErrorOf(error: unknown): PathError {
  const code = codeOf(error)
  if (code === 'ENOTDIR') return rejectedPath('is not a directory')
  return code === 'ELOOP' ? looping : unusablePath(`cannot be read (${code})`)
}

function rejectedPath(reason: string): PathError {
  return { reason, keepsPrevious: false }
}

function unusablePath(reason: string): PathError {
  return { reason, keepsPrevious: true }
}
