import { readFileSync } from 'node:fs'

/** Tools test for this version of Kong's API. */
export const kongVersion = '3.9.3'

/** Troop's version, e.g. `0.1.0`. */
export function packageVersion(): string {
  return JSON.parse(readFileSync(packageFile('package.json'), 'utf8')).version
}

/** @param path  from the root of the checkout or the package */
export function packageFile(path: string): URL {
  // This file is in src/base/os in a checkout, and in dist/src/base/os in the package.
  return new URL(`${import.meta.url.endsWith('.ts') ? '../../..' : '../../../..'}/${path}`, import.meta.url)
}
