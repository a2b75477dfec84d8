// Where commands write a configuration, which has all secrets.
import { rename, rm, writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { Flags } from '@oclif/core'
import { systemRandom } from '../../base/random.ts'
import { FileNotWritten } from '../errors.ts'

export const outputFlag = Flags.string({
  char: 'o',
  helpValue: '<file>',
  description: 'a file that only you can read; default: standard output',
})

/** Writes all of it or nothing. */
export async function writeConfig(text: string, output: string | undefined, dir: string): Promise<void> {
  if (output === undefined) {
    process.stdout.write(text)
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
