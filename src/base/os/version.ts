import { readFileSync } from 'node:fs'
import { packageFile } from '../package-file.ts'

/** Tools test for this version of Kong's API. */
export const kongVersion = '3.9.3'

/** Troop's version, e.g. `0.11.0`. */
export function packageVersion(): string {
  return JSON.parse(readFileSync(packageFile('package.json'), 'utf8')).version
}
