// Generates the part of docs/reference/configuration.md that has a section for each setting.
import type { Setting } from '../../../src/settings/setting.ts'
import { environmentName, settingsList } from '../../../src/settings/settings.ts'
import { inCode } from './field-table.ts'

const typeNames: Readonly<Record<Setting['type'], string>> = {
  text: 'string',
  number: 'integer',
  boolean: 'boolean',
  duration: 'duration',
  listeners: 'list of addresses',
  'ip-address': 'IP address and port',
  path: 'path',
  paths: 'list of paths',
  output: 'path or `off`',
  file: 'file',
  'secret-file': 'file',
  list: 'list',
  'sign-in': 'mapping',
  zones: 'mapping',
  servers: 'mapping',
  ignored: 'any',
}

/**
 * `isReloadable` in src/settings/config.ts decides from the old and new values whether these settings can be
 * reloaded.
 */
const partlyReloaded: Readonly<Record<string, string>> = {
  'postgres.url': 'reload for a new user or password, otherwise restart',
  'postgres.read_url': 'reload for a new user or password, otherwise restart',
  'cluster.encrypt': 'reload, but restart to set the first key or remove the last',
}

export function settingSections(): string {
  const groups = Map.groupBy(
    settingsList.filter(([, { type }]) => type !== 'ignored'),
    ([name]) => (name.includes('.') ? `\`${name.split('.')[0]}.*\`` : 'Node and listeners'),
  )
  return [...groups].map(([title, own]) => `## ${title}\n\n${own.map(sectionOf).join('\n')}`).join('\n')
}

function sectionOf([name, setting]: (typeof settingsList)[number]): string {
  const type = `${setting.secret ? 'secret ' : ''}${typeOf(setting)}`
  const usual = defaultOf(setting)
  const facts = [
    type.replace(/^\w/, (letter) => letter.toUpperCase()),
    usual && `default${setting.defaultWord ? ` (\`${setting.defaultWord}\`)` : ''}: ${usual}`,
    partlyReloaded[name] ?? (setting.reload ? 'reload' : 'restart'),
  ]
  return `### \`${name}\`

${setting.help}

*${facts.filter(Boolean).join('; ')}.* \`${environmentName(name)}\`
`
}

function typeOf(setting: Setting): string {
  if (setting.type === 'text' && setting.choices)
    return `${setting.choices.length > 1 ? 'one of' : 'only'} ${inCode(setting.choices)}`
  if (setting.type !== 'number') return typeNames[setting.type]
  const { fractional, unit, minimum, maximum } = setting
  const type = `${fractional ? 'number' : typeNames.number}${unit ? ` (${unit})` : ''}`
  if (maximum !== undefined) return `${type}, ${minimum}–${maximum}`
  return minimum === 0 ? type : `${type}, at least ${minimum}`
}

/** Returns undefined if the setting is unset or empty by default. */
function defaultOf(setting: Setting): string | undefined {
  if (!('default' in setting) || setting.default === undefined)
    return setting.defaultText === 'none' ? undefined : setting.defaultText
  if (!Array.isArray(setting.default)) return `\`${setting.default}\``
  return setting.default.length > 0 || setting.defaultWord ? `\`[${setting.default.join(', ')}]\`` : undefined
}
