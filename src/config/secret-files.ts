// Reads secrets from the files that settings such as `postgres.password_file` name.
import { readFile } from 'node:fs/promises'
import { describeError } from '../base/errors.ts'
import { decodeText } from '../base/text.ts'
import type { ConfigIssue } from './errors.ts'
import { type Setting, type SettingName, settings, settingsList, type Values } from './settings.ts'
import { type ParseResult, parseSetting } from './value.ts'

export interface SecretFiles {
  /** By the name of the secret's own setting. */
  readonly values: Partial<Values>
  readonly faults: readonly ConfigIssue[]
}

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
export async function readSecretFiles(settingValues: Values): Promise<SecretFiles> {
  const values: Record<string, unknown> = {}
  const faults: ConfigIssue[] = []
  for (const { property, holds, path } of listSecretFiles(settingValues)) {
    const outcome = await readFile(path).then(
      (bytes) => parseSecret(settings[holds], decodeText(bytes)),
      (error): ParseResult => ({ reason: `the file cannot be read: ${describeError(error)}` }),
    )
    if ('reason' in outcome) faults.push({ property, ...outcome, value: path })
    else values[holds] = outcome.value
  }
  return { values, faults }
}

/** An empty file is refused: it may be half written, and an empty list of tokens would open the Admin API. */
function parseSecret(setting: Setting, text: string | undefined): ParseResult {
  if (text === undefined) return { reason: 'the file is not UTF-8' }
  const items = text.split(/[\s,]+/).filter(Boolean)
  if (items.length === 0) return { reason: 'the file is empty' }
  const raw = setting.type === 'list' ? items : text.replace(/[\r\n]+$/, '')
  const outcome = parseSetting(setting, raw, { home: '', cwd: '' })
  return 'reason' in outcome ? { ...outcome, reason: `its content ${outcome.reason}` } : outcome
}
