// The file with the address and token of a node's control port. Read access to it permits all commands.
// It also holds the id of the node's local copy, in which case the file remains after the node stops: see
// `CopyIdStore` in catalog/local-copy/receipt-file.ts.
import { createHash, timingSafeEqual } from 'node:crypto'
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { z } from 'zod'
import { ifExists } from '../../base/os/if-exists.ts'
import type { Random } from '../../base/random.ts'
import { ControlRefused } from './errors.ts'

export interface ControlAccess {
  /** Bound `host:port`. */
  readonly address: string
  /** 32 random bytes in hex, new after each start. */
  readonly token: string
}

const controlAccess = z.object({ address: z.string(), token: z.string().regex(/^[0-9a-f]{64}$/) })

const withCopyId = z.object({ copy: z.string() })

export function generateToken(random: Random): string {
  return random.hex(32)
}

/** Replaces the file atomically. Only its owner can read it. */
export async function writeControlAccess(
  path: string,
  access: Partial<ControlAccess & { copy: string }>,
  random: Random,
): Promise<void> {
  const temporary = `${path}.${random.hex(4)}`
  try {
    await writeFile(temporary, `${JSON.stringify(access)}\n`, { flag: 'wx', mode: 0o600, flush: true })
    await rename(temporary, path)
  } catch (error) {
    await rm(temporary, { force: true })
    throw error
  }
}

/**
 * Returns undefined if the file does not exist or holds only the id of a copy: the node does not accept
 * commands yet.
 * @throws {ControlRefused} if this user may not read the file, or its content is invalid
 */
export async function readControlAccess(path: string): Promise<ControlAccess | undefined> {
  const text = await ifExists(readFile(path, 'utf8')).catch(() => {
    throw new ControlRefused(`the control token in ${path} cannot be read by this user`)
  })
  if (text === undefined) return undefined
  try {
    const contents: unknown = JSON.parse(text)
    return withCopyId.strict().safeParse(contents).success ? undefined : controlAccess.parse(contents)
  } catch {
    throw new ControlRefused(`${path} does not contain a control token`)
  }
}

/** Returns undefined if the file has no id of a copy, or cannot be read. */
export async function readCopyId(path: string): Promise<string | undefined> {
  try {
    return withCopyId.parse(JSON.parse(await readFile(path, 'utf8'))).copy
  } catch {
    return undefined
  }
}

/** Constant-time comparison. */
export function sameToken(a: string, b: string): boolean {
  const digest = (text: string) => createHash('sha256').update(text).digest()
  return timingSafeEqual(digest(a), digest(b))
}
