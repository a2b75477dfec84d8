// Finds and reads configuration files: named files, the files in a directory, or standard input.
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { codeOf } from '../../../base/errors.ts'
import { nearest } from '../../../base/text.ts'
import { decodeText } from '../../../base/text-decoding.ts'
import type { ConfigurationRequest } from '../../../reports/configuration-change.ts'
import { FileInvalid, FileMissing } from '../errors.ts'
import { variablesIn } from './placeholders.ts'

export interface NamedFile {
  /** The path as the user gave it. For a file in a directory, it begins with the directory as given. */
  readonly name: string
  readonly bytes: Uint8Array
}

/**
 * Reads each file once, even if it is named twice.
 * @throws {FileMissing}
 */
export async function readFiles(names: readonly string[], dir: string): Promise<readonly NamedFile[]> {
  const found = (await Promise.all(names.map((name) => findFiles(name, dir)))).flat()
  const named = new Map(found.map((name) => [resolve(dir, name), name]))
  return Promise.all(
    [...named].map(async ([path, name]) =>
      name === '-'
        ? { name: 'stdin', bytes: await buffer(process.stdin) }
        : { name, bytes: await readFile(path) },
    ),
  )
}

/** Wraps the `apply_text` setting as a file, if it is set. */
export function inlineFiles(text: string | undefined): readonly NamedFile[] {
  return text === undefined ? [] : [{ name: 'apply_text', bytes: Buffer.from(text) }]
}

/** Describes the files for a message: `kong.yml` or `3 files`. */
export function describeFiles(files: readonly NamedFile[]): string {
  return files.length === 1 ? (files[0] as NamedFile).name : `${files.length} files`
}

/**
 * Returns the contents of the files and the environment variables that they use. Other variables are not sent
 * to the gateway.
 * @param env  whether `$X` also counts as a variable
 * @throws {FileInvalid} if a file is neither UTF-8 nor UTF-16
 */
export function contentsOf(
  files: readonly NamedFile[],
  env: boolean,
): Pick<ConfigurationRequest, 'files' | 'env' | 'environment'> {
  const texts = files.map(({ name, bytes }) => ({ name, text: textOf(name, bytes) }))
  const names = new Set(texts.flatMap(({ text }) => variablesIn(text, env)))
  const set = [...names].flatMap((name) => {
    const value = Object.hasOwn(process.env, name) ? process.env[name] : undefined
    return value === undefined ? [] : [[name, value] as const]
  })
  return { files: texts, env, environment: Object.fromEntries(set) }
}

function textOf(name: string, bytes: Uint8Array): string {
  const text = decodeText(bytes)
  if (text === undefined) throw new FileInvalid(`${name} is neither UTF-8 nor UTF-16`, { file: name })
  return text
}

/**
 * Expands a directory to the YAML and JSON files below it, sorted by name. Hidden files and directories are
 * skipped.
 */
async function findFiles(name: string, dir: string): Promise<string[]> {
  if (name === '-') return [name]
  const path = resolve(dir, name)
  try {
    if (!(await stat(path)).isDirectory()) return [name]
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error
    const siblings = await readdir(dirname(path)).catch(() => [])
    const suggestion = nearest(basename(path), siblings.filter(isConfigFile))
    throw new FileMissing(
      `${name} does not exist`,
      suggestion && `did you mean ${join(dirname(name), suggestion)}?`,
    )
  }
  const inside = (await readdir(path, { recursive: true })).sort()
  const wanted = inside.filter(isConfigFile)
  if (wanted.length === 0) throw new FileMissing(`${name} contains no .yml, .yaml or .json files`)
  return wanted.map((file) => join(name, file))
}

function isConfigFile(file: string): boolean {
  return /\.(ya?ml|json)$/i.test(file) && !/(^|[\\/])\./.test(file)
}
