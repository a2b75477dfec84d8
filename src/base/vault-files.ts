// An in-memory snapshot of the files of the `fs` vault, and the lookup of vault references in it. No file is
// read here.
import { isAbsolute, relative, resolve, sep } from 'node:path'
import { memberAt, tryParseJson } from './json.ts'

export interface VaultFiles {
  /** The setting `vault_fs_prefix`. */
  readonly folder: string
  /** The same folder, with its links resolved. */
  readonly realFolder: string
  /** The file contents, by path relative to the folder. */
  readonly texts: ReadonlyMap<string, string>
  /**
   * The previous certificate and key, which stay in use while the current pair is unusable. Keyed by the
   * `pairKey` of the unusable pair.
   */
  readonly previousPairs?: ReadonlyMap<string, PemPair>
  /** By path, the reason why a file or directory could not be read. */
  readonly faults?: ReadonlyMap<string, { readonly reason: string }>
}

export type PemPair = readonly [certificate: string, key: string]

export type FileValue =
  | { readonly value: string; readonly file: string }
  /** `cause` is a clause for an error message. It never quotes file contents. */
  | { readonly value: undefined; readonly cause: string }

export function pairKey(pair: PemPair): string {
  return pair.join('\0')
}

/**
 * Resolves a vault reference. If its path is a file, the value is the file's content. Otherwise the last
 * segment is a member of a JSON file.
 * @param reference  such as `{vault://fs/db/shop.json/password}`
 * @param prefix     the folder where the path starts: absolute, or relative to the vault's folder
 */
export function findFileValue(files: VaultFiles | undefined, reference: string, prefix = ''): FileValue {
  if (!files) return missingValue('vault_fs_prefix is not set')
  const [start, segments] = [pathInVault(files, prefix), segmentsOf(reference)]
  if (start === undefined || segments.includes('..'))
    return missingValue('the path points outside its directory')
  const path = [...start.split(sep), ...segments].filter((segment) => segment !== '' && segment !== '.')
  const text = files.texts.get(path.join('/'))
  if (text !== undefined) return { value: text, file: path.join('/') }
  const [file, member = ''] = [path.slice(0, -1).join('/'), path.at(-1)]
  const json = files.texts.get(file)
  if (json === undefined) return missingValue(whyNoFile(files, path.join('/')))
  const value = memberOf(json, member)
  return value
    ? { value, file }
    : missingValue(`${resolve(files.folder, file)} is not a JSON file with a string named ${member}`)
}

/** Returns the path from the vault's folder to `prefix`, or undefined if `prefix` lies outside. */
export function pathInVault({ folder, realFolder }: VaultFiles, prefix: string): string | undefined {
  const path = resolve(folder, prefix)
  return pathBelow(folder, path) ?? pathBelow(realFolder, path)
}

/**
 * Returns `path` relative to `folder`, or undefined if it lies outside. Follows no symlinks. Returns an empty
 * string for the folder itself.
 */
export function pathBelow(folder: string, path: string): string | undefined {
  const below = relative(folder, path)
  return below.split(sep)[0] === '..' || isAbsolute(below) ? undefined : below
}

/** Returns undefined unless `json` is an object in which that member is a string. */
export function memberOf(json: string, name: string): string | undefined {
  const member = memberAt(tryParseJson(json), [name])
  return typeof member === 'string' ? member : undefined
}

function whyNoFile({ folder, faults }: VaultFiles, path: string): string {
  for (const [failedPath, { reason }] of faults ?? [])
    if (pathBelow(failedPath, path) !== undefined) return `${resolve(folder, failedPath)} ${reason}`
  return `${resolve(folder, path)} is missing or empty`
}

function missingValue(cause: string): FileValue {
  return { value: undefined, cause }
}

/** `URL` is of no use here, since it silently drops a `..` that leaves the folder. */
function segmentsOf(reference: string): string[] {
  const [, path = ''] = /^\{vault:\/\/[^/?#]*([^?#]*).*\}$/s.exec(reference) ?? []
  try {
    return decodeURIComponent(path).split('/')
  } catch {
    return path.split('/')
  }
}
