// Resolves `{vault://env/name}`, `{vault://env/name/key}` and `{vault://fs/path}` in the values of settings.
import { splitList } from '../base/list.ts'
import { findFileValue, memberOf, type VaultFiles } from '../base/vault-files.ts'
import type { SettingRejection } from './source.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export interface ReferenceSources {
  readonly env: Environment
  /** This prefix is put before the name of a variable. */
  readonly envPrefix: string
  /** Undefined without `vault_fs_prefix`. */
  readonly files: VaultFiles | undefined
}

export function isReference(text: string): boolean {
  return /^\s*\{vault:/.test(text)
}

function isFileReference(text: string): boolean {
  return /^\{vault:\/\/fs\/[^?#{}]+\}$/.test(text.trim())
}

/** @param vaults  the value of `KONG_VAULTS` */
export function allowsFileVault(vaults: string | undefined): boolean {
  return splitList(vaults || 'bundled').some((name) => name === 'bundled' || name === 'fs')
}

function resolveFileReference(reference: string, files: VaultFiles | undefined): string | SettingRejection {
  const found = findFileValue(files, reference)
  if (found.value !== undefined) return found.value.trim()
  return { reason: `refers to a file, but ${found.cause}`, remedy: 'see docs/reference/vaults.md' }
}

/** Returns the value of a reference. A reference that cannot be resolved is never used as a value. */
export function resolveReference(
  reference: string,
  { env, envPrefix, files }: ReferenceSources,
): string | SettingRejection {
  if (isFileReference(reference)) return resolveFileReference(reference, files)
  const [, name, key] = /^\{vault:\/\/env\/([\w-]+)(?:\/([^/?#{}]+))?\}$/.exec(reference) ?? []
  if (name === undefined) {
    return {
      reason: 'has a reference that Troop cannot resolve',
      remedy: 'use the value itself, or a single reference such as {vault://env/my-secret}',
    }
  }
  const variable = `${envPrefix}${name}`.replaceAll('-', '_').toUpperCase()
  const text = key === undefined ? env[variable] : memberOf(env[variable] ?? '', key)
  const problem = key === undefined ? 'is not set' : `is not a JSON object with the string ${key}`
  return text?.trim() || { reason: `refers to ${variable}, which ${problem}`, remedy: `set ${variable}` }
}
