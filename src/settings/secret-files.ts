// Reads secrets from the files that settings such as `postgres.password_file` point to.
import { readFile } from 'node:fs/promises'
import { codeOf, describeError } from '../base/errors.ts'
import { decodeText } from '../base/text-decoding.ts'
import { isTokenSetting, parseTokenFile, type TokenFile, withoutTokens } from './admin-tokens.ts'
import type { ConfigIssue } from './errors.ts'
import { parseListFile } from './list-file.ts'
import type { Setting } from './setting.ts'
import { type SettingName, settings, settingsList, type Values } from './settings.ts'
import { fillValue } from './unfilled.ts'
import { type ParseResult, parseSetting } from './value.ts'

export interface SecretFiles {
  /** By the name of the secret's own setting. */
  readonly values: Partial<Values>
  /** Errors for the files that yielded no value. */
  readonly faults: readonly ConfigIssue[]
  /** Warnings for admin token files, which yield a value despite invalid lines. */
  readonly warnings: readonly ConfigIssue[]
}

/**
 * A node that starts or reloads can reject a file (`load`). The file watcher of a running node has to
 * continue without it (`watch`).
 */
type ReadMode = 'load' | 'watch'

/** These errors come from an overloaded node, and do not mean that the file is bad. */
const resourceErrorCodes: readonly string[] = ['EMFILE', 'ENFILE', 'ENOMEM']

const noDirs = { home: '', cwd: '' }

const fileSettings = settingsList.flatMap(([property, setting]) =>
  setting.type === 'secret-file' ? [{ property, holds: setting.holds as SettingName }] : [],
)

/** Lists the files that are set, with the setting that each one fills. */
export function listSecretFiles(
  values: Values,
): { property: SettingName; holds: SettingName; path: string }[] {
  return fileSettings.flatMap(({ property, holds }) => {
    const path = values[property] as string | undefined
    return path === undefined ? [] : [{ property, holds, path }]
  })
}

/** Opens each file by its path, so a symlink that Kubernetes has swapped leads to the new content. */
export async function readSecretFiles(settingValues: Values, mode: ReadMode): Promise<SecretFiles> {
  const values: Record<string, unknown> = {}
  const faults: ConfigIssue[] = []
  const warnings: ConfigIssue[] = []
  for (const { property, holds, path } of listSecretFiles(settingValues)) {
    const outcome = await readFile(path).then(
      (bytes) => parseSecretFile(holds, bytes),
      (error) => outcomeOfUnreadable(holds, error, mode),
    )
    if ('reason' in outcome) faults.push({ property, ...outcome, value: path })
    else values[holds] = outcome.value
    if ('warnings' in outcome)
      warnings.push(...outcome.warnings.map((reason) => ({ property, reason, place: path })))
  }
  return { values, faults, warnings }
}

function parseSecretFile(holds: SettingName, bytes: Buffer): ParseResult | TokenFile {
  if (isTokenSetting(holds)) return parseTokenFile(holds, bytes)
  const setting: Setting = settings[holds]
  return setting.type === 'list' ? parseKeys(setting, bytes) : parseSecret(holds, decodeText(bytes))
}

/** Deleting a file of admin tokens revokes its tokens. */
function outcomeOfUnreadable(holds: SettingName, error: unknown, mode: ReadMode): ParseResult | TokenFile {
  const reason = `cannot be read: ${describeError(error)}`
  if (mode === 'watch' && isTokenSetting(holds) && !resourceErrorCodes.includes(codeOf(error) ?? ''))
    return withoutTokens(holds, `it ${reason}`)
  return { reason: `the file ${reason}` }
}

/**
 * One invalid line rejects the entire file: a node that continued with only some of the keys could be cut off
 * from its cluster.
 */
function parseKeys(setting: Setting, bytes: Buffer): ParseResult {
  const keys: string[] = []
  for (const { number, text } of parseListFile(bytes)) {
    const words = text.split(/[\s,]+/).filter(Boolean)
    for (const word of words) {
      const outcome = parseSetting(setting, word, noDirs)
      if ('reason' in outcome) return { reason: `line ${number} ${outcome.reason}` }
    }
    keys.push(...words)
  }
  return keys.length === 0 ? { reason: 'the file is empty' } : { value: keys }
}

/** A password can have any character, so its file has no comments. */
function parseSecret(name: SettingName, text: string | undefined): ParseResult {
  if (text === undefined) return { reason: 'the file is not UTF-8' }
  if (text.trim() === '') return { reason: 'the file is empty' }
  const filled = fillValue(name, text.replace(/[\r\n]+$/, ''))
  const outcome =
    'raw' in filled ? parseSetting(settings[name], filled.raw, noDirs) : { reason: filled.reason }
  return 'reason' in outcome ? { ...outcome, reason: `its content ${outcome.reason}` } : outcome
}
