// Reads secrets from the files that settings such as `postgres.password_file` name.
import { readFile } from 'node:fs/promises'
import { codeOf, describeError } from '../base/errors.ts'
import { decodeText } from '../base/text.ts'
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
  /** About files that gave no value. */
  readonly faults: readonly ConfigIssue[]
  /** About files of admin tokens, which give a value despite their mistakes. */
  readonly warnings: readonly ConfigIssue[]
}

/** A node that starts or reloads can refuse a file. The watcher of a running node has to go on without it. */
type Occasion = 'load' | 'watch'

/** These errors come from an overloaded node, and say nothing about the file. */
const shortages: readonly string[] = ['EMFILE', 'ENFILE', 'ENOMEM']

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

/** Opens each file by its path, so a link that Kubernetes has swapped leads to the new content. */
export async function readSecretFiles(settingValues: Values, occasion: Occasion): Promise<SecretFiles> {
  const values: Record<string, unknown> = {}
  const faults: ConfigIssue[] = []
  const warnings: ConfigIssue[] = []
  for (const { property, holds, path } of listSecretFiles(settingValues)) {
    const outcome = await readFile(path).then(
      (bytes) => parseSecretFile(holds, bytes),
      (error) => outcomeOfUnreadable(holds, error, occasion),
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

/** Deleting a file of admin tokens takes its tokens away. */
function outcomeOfUnreadable(
  holds: SettingName,
  error: unknown,
  occasion: Occasion,
): ParseResult | TokenFile {
  const reason = `cannot be read: ${describeError(error)}`
  if (occasion === 'watch' && isTokenSetting(holds) && !shortages.includes(codeOf(error) ?? ''))
    return withoutTokens(holds, `it ${reason}`)
  return { reason: `the file ${reason}` }
}

/** One bad line refuses the file: a node that went on with a part of the keys could lose its cluster. */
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
