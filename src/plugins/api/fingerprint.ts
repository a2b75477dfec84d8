// Identifies the code of a plugin by a hash of its folder. The hash is part of the URL of its modules, as a
// thread loads a module again only under another URL.
import { createHash } from 'node:crypto'
import type { Dirent } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { dirname, extname, join } from 'node:path'

const sourceExtensions = new Set(['.ts', '.mts', '.cts', '.js', '.mjs', '.cjs', '.json', '.wasm', '.lua'])

/** At most this many directory entries are read, since the folder of a plugin may hold many other files. */
const entriesMaxDefault = 2000
/**
 * A larger file is data rather than code, so its size and modification time are hashed instead of its
 * content.
 */
const bytesMax = 256 * 1024

/**
 * Hashes the sources in the folder of `entry` and below, except hidden folders and `node_modules`. Equal
 * sources have the same hash on every node.
 */
export async function fingerprintOf(entry: string, entriesMax = entriesMaxDefault): Promise<string> {
  const hash = createHash('sha256')
  const { sources } = await findSources(entry, entriesMax)
  for (const path of sources) hash.update(`${path}\0`).update(await contentOf(path))
  return hash.digest('hex').slice(0, 16)
}

/** Returns the folders that `fingerprintOf` covers. */
export async function foldersOf(entry: string): Promise<readonly string[]> {
  return (await findSources(entry, entriesMaxDefault)).folders
}

/** Searches breadth first, starting beside `entry`. */
async function findSources(
  entry: string,
  entriesMax: number,
): Promise<{ sources: string[]; folders: string[] }> {
  const sources = [entry]
  const folders = [dirname(entry)]
  let visited = 0
  for (let i = 0; i < folders.length && visited < entriesMax; i++) {
    for (const dirent of await entriesOf(folders[i] as string)) {
      if (++visited > entriesMax) break
      const path = join(folders[i] as string, dirent.name)
      if (dirent.isDirectory() && !isSkipped(dirent.name)) folders.push(path)
      else if (dirent.isFile() && sourceExtensions.has(extname(dirent.name)) && path !== entry)
        sources.push(path)
    }
  }
  return { sources, folders }
}

function isSkipped(folder: string): boolean {
  return folder === 'node_modules' || folder.startsWith('.')
}

async function entriesOf(folder: string): Promise<Dirent[]> {
  const entries = await readdir(folder, { withFileTypes: true }).catch(() => [])
  return entries.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** An unreadable file counts as empty: importing it reports the error. */
async function contentOf(path: string): Promise<string | Buffer> {
  try {
    const { size, mtimeMs } = await stat(path)
    return size > bytesMax ? `${size} ${mtimeMs}` : await readFile(path)
  } catch {
    return ''
  }
}
