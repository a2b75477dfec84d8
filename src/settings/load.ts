// Reads a configuration. The environment overrides the file, which overrides Kong's variables and the
// defaults.

import { existsSync } from 'node:fs'
import { access, constants, readFile, realpath } from 'node:fs/promises'
import { codeOf } from '../base/errors.ts'
import { homeDir } from '../base/os/home.ts'
import { readVaultFolder } from '../base/os/vault-folder.ts'
import { decodeText } from '../base/text-decoding.ts'
import { pathBelow } from '../base/vault-files.ts'
import { type ConfigIssue, ConfigurationMissing, ConfigurationUnparsable } from './errors.ts'
import { ignoreVariables, kongVariables, translateVariables } from './kong-env/kong-env.ts'
import { readKongSources } from './kong-env/sources.ts'
import { formatForMessage, maskCredentials, parseEnvironment, parseFile } from './parse.ts'
import { defaultsOf, forRole } from './roles.ts'
import { listSecretFiles, readSecretFiles } from './secret-files.ts'
import type { Setting } from './setting.ts'
import { type SettingName, settings, settingsList, type Values } from './settings.ts'
import type { EmptySetting, ParsedSource, RawSetting } from './source.ts'
import { readTemplateFiles } from './template-files.ts'
import { fillSource, suspiciousSecretWarnings } from './unfilled.ts'
import { type BaseDirs, isDefaultWord, type ParseResult, parseSetting } from './value.ts'

/** By default, the values of this process. */
export interface LoadOptions {
  /** Must be readable. Default: `TROOP_CONFIG`, then the default path if it exists. */
  readonly path?: string | undefined
  readonly env?: Readonly<Record<string, string | undefined>>
  readonly home?: string
  readonly cwd?: string
  /** Limit of open files; undefined for no limit. Default: the limit of this process. */
  readonly openFilesMax?: number | undefined
  /** Default: the limit of this process. */
  readonly memoryLimitBytes?: number
}

/** Each setting is parsed, but not checked against the others yet. */
export interface Loaded {
  readonly values: Values
  /** Sources of settings that are not defaults. */
  readonly origins: ReadonlyMap<SettingName, string>
  /** The errors that prevent startup. */
  readonly faults: readonly ConfigIssue[]
  readonly notices: readonly ConfigIssue[]
  readonly warnings: readonly ConfigIssue[]
  /** Settings whose value comes from a `KONG_` variable or from Kong's default. */
  readonly fromKong: readonly SettingName[]
  readonly expectedPlugins: readonly string[] | undefined
  readonly kongConfPath: string | undefined
  /** The settings that were given with an empty value. */
  readonly blanks: readonly EmptySetting[]
  /** True if `database` was set explicitly, even to `off`, which leaves it without a value. */
  readonly namesDatabase: boolean
}

type Merged = Pick<Loaded, 'values' | 'origins' | 'faults' | 'notices'>

/**
 * @param path  the absolute path of the settings file, or undefined if there is none
 * @throws {ConfigurationMissing} if it can't be read
 * @throws {ConfigurationUnparsable} if it is not YAML
 */
export async function load(path: string | undefined, options: LoadOptions): Promise<Loaded> {
  const { env = process.env, home = homeDir(), cwd = process.cwd() } = options
  const fromFile = path === undefined ? emptySource : parseFile(await read(path), path)
  const troopSources = [fromFile, parseEnvironment(env)]
  const { kong_env: readsKong, working_dir: workingDir } = merge(troopSources, { home, cwd }).values
  const { variables, faults, confPath } = readsKong
    ? await readKongSources(env, cwd)
    : { variables: kongVariables(env), faults: [], confPath: undefined }
  const inputs = { own: troopSources.flatMap(({ given }) => given), workingDir, env, exists: existsSync }
  let kongSource = readsKong ? translateVariables(variables, inputs) : ignoreVariables(variables)
  // Kong's variables can set up the vaults, so the vaults' settings are known only now.
  const { vault_fs_prefix: folder, vault_env_prefix: envPrefix = '' } = merge([kongSource, ...troopSources], {
    home,
    cwd,
  }).values
  const refersToFiles = JSON.stringify([inputs.own, variables]).includes('{vault://fs/')
  const files = refersToFiles && folder !== undefined ? await readVaultFolder(folder) : undefined
  if (readsKong && files) kongSource = translateVariables(variables, { ...inputs, vaultFiles: files })
  const { role } = merge([kongSource, ...troopSources], { home, cwd }).values
  const filled = [kongSource, ...troopSources.map((source) => forRole(role, source))].map((source) =>
    fillSource(source, { env, envPrefix, files }),
  )
  const sources = [defaultsOf(role), chartDefaults(env), ...filled]
  const merged = await withSecretFiles(merge(sources, { home, cwd }))
  const hidden = kongSource.given.filter(({ isSecret }) => isSecret).map(({ name }) => name)
  const fromKong = kongSource.given.map(({ name }) => name)
  const templates = await checkTemplates(merged, fromKong)
  return {
    ...merged,
    faults: [
      ...faults,
      ...merged.faults,
      ...(await unreadableFiles(merged, hidden)),
      ...(await misplacedKeyring(merged)),
      ...templates.faults,
    ],
    warnings: [
      ...kongSource.warnings,
      ...merged.warnings,
      ...templates.warnings,
      ...suspiciousSecretWarnings(merged.values),
    ],
    blanks: [kongSource, ...troopSources].flatMap(({ blanks = [] }) => blanks),
    namesDatabase:
      inputs.own.some(({ name }) => name === 'database') ||
      (readsKong && variables.some(({ variable, text }) => variable === 'KONG_DATABASE' && text !== '')),
    fromKong,
    expectedPlugins: kongSource.expectedPlugins,
    kongConfPath: confPath,
  }
}

const emptySource: ParsedSource = { given: [], faults: [], notices: [] }

/** The chart cannot tell an image's version, and older ones reject an unknown `TROOP_` variable. */
function chartDefaults({ POD_STOP_TIMEOUT: raw }: NonNullable<LoadOptions['env']>): ParsedSource {
  return { ...emptySource, given: raw ? [{ name: 'stop_timeout', raw, origin: 'POD_STOP_TIMEOUT' }] : [] }
}

async function read(path: string): Promise<string> {
  const bytes = await readFile(path).catch((error) => {
    throw codeOf(error) === 'ENOENT' ? new ConfigurationMissing(path) : new ConfigurationMissing(path, error)
  })
  const text = decodeText(bytes)
  if (text === undefined) throw new ConfigurationUnparsable(path, 'save it as UTF-8')
  return text
}

/** A later source overrides an earlier one. */
function merge(sources: readonly ParsedSource[], bases: BaseDirs): Merged {
  const faults = sources.flatMap((source) => source.faults)
  const notices = sources.flatMap((source) => source.notices)
  const origins = new Map<SettingName, string>()
  const values: Record<string, unknown> = {}
  for (const [name, setting] of settingsList) values[name] = defaultValue(setting, bases)
  const all = sources.flatMap((source) => source.given)
  for (const given of all) {
    const { name, raw, origin, refusal: rejection } = given
    // A placeholder in the file does no harm if a variable overrides it.
    if (rejection && all.findLast((other) => other.name === name) !== given) continue
    const setting: Setting = settings[name]
    const outcome = rejection ?? parseSetting(setting, raw, bases)
    if (isDefaultWord(setting, raw)) {
      values[name] = defaultValue(setting, bases)
      origins.delete(name)
    } else if ('reason' in outcome) {
      faults.push(toConfigIssue(given, outcome))
    } else if (setting.type === 'ignored') {
      notices.push({ property: name, place: origin, reason: setting.noEffectReason })
    } else if (outcome.value !== undefined) {
      values[name] = outcome.value
      origins.set(name, origin)
    }
  }
  return { values: values as Values, origins, faults, notices }
}

function toConfigIssue(
  { name, raw, origin, isSecret }: RawSetting,
  outcome: ParseResult & { reason: string },
): ConfigIssue {
  const setting: Setting = settings[name]
  const subject = { property: name, place: origin }
  // The reason for a secret setting never quotes the value, so it is safe to show.
  if (setting.secret) return { ...subject, ...outcome, value: '******' }
  if (isSecret) return { ...subject, reason: 'is not valid', value: '******' }
  const isQuoted = typeof raw === 'string' && outcome.reason.includes(raw)
  return {
    ...subject,
    ...outcome,
    reason: maskCredentials(outcome.reason),
    value: isQuoted ? undefined : formatForMessage(raw),
  }
}

/** A secret that is given twice is rejected, since a rotation of the unused copy would go unnoticed. */
async function withSecretFiles(loaded: Merged): Promise<Merged & Pick<Loaded, 'warnings'>> {
  const read = await readSecretFiles(loaded.values, 'load')
  const faults = [...read.faults]
  const origins = new Map(loaded.origins)
  for (const { property, holds } of listSecretFiles(loaded.values)) {
    const other = origins.get(holds)
    if (other)
      faults.push({ property, reason: `${holds} is also set (${other})`, remedy: 'keep one of them' })
    origins.set(holds, origins.get(property) as string)
  }
  const located = faults.map((issue) => ({ ...issue, place: origins.get(issue.property as SettingName) }))
  const values = { ...loaded.values, ...read.values }
  return { ...loaded, values, origins, faults: [...loaded.faults, ...located], warnings: read.warnings }
}

/**
 * Kong starts with a template that it cannot use, so an unusable file from a Kong variable only causes a
 * warning.
 */
async function checkTemplates(
  { values, origins }: Merged,
  fromKong: readonly SettingName[],
): Promise<Pick<Loaded, 'faults' | 'warnings'>> {
  const [faults, warnings]: [ConfigIssue[], ConfigIssue[]] = [[], []]
  for (const { property, reason } of (await readTemplateFiles(values)).faults) {
    const subject = { property, place: origins.get(property) }
    if (fromKong.includes(property)) warnings.push({ ...subject, reason: `is not used: ${reason}` })
    else faults.push({ ...subject, reason, value: values[property] })
  }
  return { faults, warnings }
}

function defaultValue(setting: Setting, bases: BaseDirs): unknown {
  if (!('default' in setting) || setting.default === undefined) return undefined
  const outcome = parseSetting(setting, setting.default, bases)
  if ('reason' in outcome) throw new TypeError(`a default is not valid: ${outcome.reason}`)
  return outcome.value
}

/**
 * The directories that must not contain the keyring's key file, each with the reason for the error message.
 */
const unsafeKeyDirs = [
  ['vault_fs_prefix', 'where references can read it'],
  ['working_dir', 'next to the local copy that it protects'],
] as const

async function misplacedKeyring({ values, origins }: Merged): Promise<ConfigIssue[]> {
  const property = 'keyring_keys_file'
  const file = values[property]
  if (file === undefined) return []
  const real = (path: string) => realpath(path).catch(() => path)
  for (const [name, danger] of unsafeKeyDirs) {
    const folder = values[name]
    if (folder === undefined) continue
    if ((pathBelow(folder, file) ?? pathBelow(await real(folder), await real(file))) === undefined) continue
    const reason = `the file is in ${name}, ${danger}`
    return [
      { property, reason, value: file, place: origins.get(property), remedy: 'move it to another directory' },
    ]
  }
  return []
}

/** @param hidden  the settings whose value comes from a secret, and must be masked */
async function unreadableFiles(
  { values, origins }: Merged,
  hidden: readonly SettingName[],
): Promise<ConfigIssue[]> {
  const faults: ConfigIssue[] = []
  for (const [name, setting] of settingsList) {
    const path = values[name]
    if (setting.type !== 'file' || path === undefined) continue
    await access(path as string, constants.R_OK).catch((error) => {
      const reason = codeOf(error) === 'ENOENT' ? 'there is no such file' : 'the file cannot be read'
      const value = hidden.includes(name) ? '******' : (path as string)
      faults.push({ property: name, reason, value, place: origins.get(name) })
    })
  }
  return faults
}
