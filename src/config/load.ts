// Reads a configuration. The environment overrides the file, which overrides the defaults.
import { access, constants, readFile } from 'node:fs/promises'
import { codeOf } from '../base/errors.ts'
import { homeDir } from '../base/os/home.ts'
import { decodeText } from '../base/text.ts'
import { type ConfigIssue, ConfigurationMissing, ConfigurationUnparsable } from './errors.ts'
import { type ParsedSource, parseEnvironment, parseFile, shown, withoutLogin } from './parse.ts'
import { listSecretFiles, readSecretFiles } from './secret-files.ts'
import { type Setting, type SettingName, settings, settingsList, type Values } from './settings.ts'
import { type BaseDirs, type ParseResult, parseSetting } from './value.ts'

/** By default, the values of this process. */
export interface LoadOptions {
  /** Must be readable. Default: `TROOP_CONFIG`, then the default path if it exists. */
  readonly path?: string | undefined
  readonly env?: Readonly<Record<string, string | undefined>>
  readonly home?: string
  readonly cwd?: string
  /** Limit of open files; undefined for no limit. Default: the limit of this process. */
  readonly openFilesMax?: number | undefined
}

/** Each setting is parsed, but not checked against the others yet. */
export interface Loaded {
  readonly values: Values
  /** Sources of settings that are not defaults. */
  readonly places: ReadonlyMap<SettingName, string>
  readonly faults: readonly ConfigIssue[]
  readonly notices: readonly ConfigIssue[]
}

/**
 * @param path  of the file, absolute; undefined without one
 * @throws {ConfigurationMissing} if it can't be read
 * @throws {ConfigurationUnparsable} if it is not YAML
 */
export async function load(path: string | undefined, options: LoadOptions): Promise<Loaded> {
  const { env = process.env, home = homeDir(), cwd = process.cwd() } = options
  const fromFile = path === undefined ? nothing : parseFile(await read(path), path)
  const merged = await withSecretFiles(merge(fromFile, parseEnvironment(env), { home, cwd }))
  return { ...merged, faults: [...merged.faults, ...(await unreadableFiles(merged))] }
}

const nothing: ParsedSource = { given: [], faults: [], notices: [] }

async function read(path: string): Promise<string> {
  const bytes = await readFile(path).catch((error) => {
    throw codeOf(error) === 'ENOENT' ? new ConfigurationMissing(path) : new ConfigurationMissing(path, error)
  })
  const text = decodeText(bytes)
  if (text === undefined) throw new ConfigurationUnparsable(path, 'save it as UTF-8')
  return text
}

function merge(fromFile: ParsedSource, fromEnvironment: ParsedSource, bases: BaseDirs): Loaded {
  const faults = [...fromFile.faults, ...fromEnvironment.faults]
  const notices = [...fromFile.notices, ...fromEnvironment.notices]
  const places = new Map<SettingName, string>()
  const values: Record<string, unknown> = {}
  for (const [name, setting] of settingsList) values[name] = defaultValue(setting, bases)
  for (const { name, raw, place } of [...fromFile.given, ...fromEnvironment.given]) {
    const setting: Setting = settings[name]
    const outcome = parseSetting(setting, raw, bases)
    if ('reason' in outcome) {
      // The reason for a secret repeats nothing of it, and may have an example.
      const reason = setting.secret ? outcome.reason : withoutLogin(outcome.reason)
      faults.push({ property: name, ...outcome, reason, place, value: valueFor(outcome, setting, raw) })
    } else if (setting.type === 'ignored') {
      notices.push({ property: name, place, reason: setting.noEffectReason })
    } else if (outcome.value !== undefined) {
      values[name] = outcome.value
      places.set(name, place)
    }
  }
  return { values: values as Values, places, faults, notices }
}

/** A secret that is given twice is refused, since a rotation of the unused one would go unnoticed. */
async function withSecretFiles(loaded: Loaded): Promise<Loaded> {
  const read = await readSecretFiles(loaded.values)
  const faults = [...read.faults]
  const places = new Map(loaded.places)
  for (const { property, holds } of listSecretFiles(loaded.values)) {
    const other = places.get(holds)
    if (other)
      faults.push({ property, reason: `${holds} is given too (${other})`, remedy: 'keep one of them' })
    places.set(holds, places.get(property) as string)
  }
  const placed = faults.map((fault) => ({ ...fault, place: places.get(fault.property as SettingName) }))
  const values = { ...loaded.values, ...read.values }
  return { ...loaded, values, places, faults: [...loaded.faults, ...placed] }
}

function defaultValue(setting: Setting, bases: BaseDirs): unknown {
  if (!('default' in setting) || setting.default === undefined) return undefined
  const outcome = parseSetting(setting, setting.default, bases)
  if ('reason' in outcome) throw new TypeError(`a default is not valid: ${outcome.reason}`)
  return outcome.value
}

/** The value as shown in a message; undefined if the reason contains it. */
function valueFor(
  outcome: ParseResult & { reason: string },
  setting: Setting,
  raw: unknown,
): string | undefined {
  if (setting.secret) return '******'
  return typeof raw === 'string' && outcome.reason.includes(raw) ? undefined : shown(raw)
}

async function unreadableFiles({ values, places }: Loaded): Promise<ConfigIssue[]> {
  const faults: ConfigIssue[] = []
  for (const [name, setting] of settingsList) {
    const path = values[name]
    if (setting.type !== 'file' || path === undefined) continue
    await access(path as string, constants.R_OK).catch((error) => {
      const reason = codeOf(error) === 'ENOENT' ? 'there is no such file' : 'the file cannot be read'
      faults.push({ property: name, reason, value: path as string, place: places.get(name) })
    })
  }
  return faults
}
