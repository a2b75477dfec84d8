// Writes an exported configuration, which contains all secrets, to a file or to stdout.
import { rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, resolve } from 'node:path'
import { Flags } from '@oclif/core'
import { Spool } from '../../base/os/spool.ts'
import { systemRandom } from '../../base/random.ts'
import { FileNotWritten } from '../errors.ts'
import type { Printer } from '../printer.ts'

export const outputFlag = Flags.string({
  char: 'o',
  helpValue: '<file>',
  description: 'write to this file, readable only by you, instead of stdout',
})

/**
 * Collects an export, and writes it once it is complete, since a truncated file can be valid YAML.
 * @param run  passes whole lines to `write`
 */
export async function writeExport(
  run: (write: (text: string) => Promise<void>) => Promise<unknown>,
  output: string | undefined,
  dir: string,
  printer: Printer,
): Promise<void> {
  await using file = new Spool(output === undefined ? tmpdir() : dirname(resolve(dir, output)))
  let isEmpty = true
  await run((text) => {
    isEmpty &&= !hasEntities(text)
    return file.add(text)
  })
  if (isEmpty) printer.line('warn', 'The file has no entities.')
  await writeConfig(file, output, dir)
}

/** Writes an output file atomically. */
export async function writeConfig(
  file: string | Spool,
  output: string | undefined,
  dir: string,
): Promise<void> {
  const text = typeof file === 'string' ? [file] : file.read()
  if (output === undefined) {
    for await (const part of text) await new Promise((resolve) => process.stdout.write(part, resolve))
    return
  }
  const path = resolve(dir, output)
  const part = `${path}.${systemRandom.uuid()}`
  try {
    await writeFile(part, text, { mode: 0o600, flag: 'wx' })
    await rename(part, path)
  } catch (error) {
    await rm(part, { force: true })
    throw new FileNotWritten(path, error)
  }
}

export function hasEntities(config: string): boolean {
  return /^\w+:$/m.test(config)
}
