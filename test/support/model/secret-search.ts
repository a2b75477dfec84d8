// Searches files for secrets.
import { readdir, readFile } from 'node:fs/promises'
import { join, relative } from 'node:path'

export async function readFiles(dir: string, isRead = (_path: string) => true): Promise<Buffer[]> {
  const entries = await readdir(dir, { recursive: true, withFileTypes: true })
  const paths = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
  const files: Buffer[] = []
  for (const path of paths.filter((one) => isRead(relative(dir, one))))
    files.push(await readFile(path).catch(emptyIfDeleted))
  return files
}

/** A running program may replace or delete a file during the search. */
function emptyIfDeleted(error: NodeJS.ErrnoException): Buffer {
  if (error.code !== 'ENOENT') throw error
  return Buffer.alloc(0)
}

export function secretsIn(files: readonly Buffer[], secrets: readonly string[]): string[] {
  // Most bytes are zeros, and searching only the runs of text is much faster.
  const texts = files.flatMap((file) => file.toString('latin1').match(/[ -~]{8,}/g) ?? [])
  const text = [...new Set(texts)].join('\n')
  return secrets.filter((secret) => spellings(secret).some((spelling) => text.includes(spelling)))
}

/** In base64, the characters of a secret depend on its offset, and those at its ends on its neighbours. */
function spellings(secret: string): string[] {
  const bytes = Buffer.from(secret)
  const groups = [0, 1, 2].map((from) => bytes.subarray(from, bytes.length - ((bytes.length - from) % 3)))
  const inBase64 = groups.flatMap((group) => [group.toString('base64'), group.toString('base64url')])
  return [secret, bytes.toString('hex'), bytes.toString('hex').toUpperCase(), ...inBase64]
}
