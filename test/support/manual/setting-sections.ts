// Generates the part of docs/reference/configuration.md that has a section for each setting.
import type { Setting } from '../../../src/settings/setting.ts'
import { environmentName, settingsList } from '../../../src/settings/settings.ts'
import { inCode } from './field-table.ts'

const typeNames: Readonly<Record<Setting['type'], string>> = {
  text: 'string',
  number: 'integer',
  boolean: '`true` or `false`',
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
  'postgres.url': '`troop reload` if only the user or password changes, otherwise restart the node',
  'postgres.read_url': '`troop reload` if only the user or password changes, otherwise restart the node',
  'cluster.encrypt': '`troop reload`, but restart the node when you set the first key or remove the last one',
}

export function settingSections(): string {
  const groups = Map.groupBy(
    settingsList.filter(([, { type }]) => type !== 'ignored'),
    ([name]) => (name.includes('.') ? `\`${name.split('.')[0]}.*\`` : 'Node and listeners'),
  )
  return [...groups].map(([title, own]) => `## ${title}\n\n${own.map(sectionOf).join('\n')}`).join('\n')
}

function sectionOf([name, setting]: (typeof settingsList)[number]): string {
  return `### \`${name}\`

${setting.help}

- **Type:** ${typeOf(setting)}${setting.secret ? '; secret, masked in all output' : ''}
- **Default:** ${defaultOf(setting)}${setting.defaultWord ? ` (\`${setting.defaultWord}\` means the default)` : ''}
- **Variable:** \`${environmentName(name)}\`
- **To apply a change:** ${partlyReloaded[name] ?? (setting.reload ? '`troop reload`' : 'restart the node')}
`
}

function typeOf(setting: Setting): string {
  if (setting.type === 'text' && setting.choices)
    return `${setting.choices.length > 1 ? 'one of' : 'only'} ${inCode(setting.choices)}`
  if (setting.type !== 'number') return typeNames[setting.type]
  const { fractional, unit, minimum, maximum } = setting
  const range = maximum === undefined ? `at least ${minimum}` : `from ${minimum} to ${maximum}`
  return `${fractional ? 'number' : typeNames.number}${unit ? ` (${unit})` : ''}, ${range}`
}

function defaultOf(setting: Setting): string {
  if (!('default' in setting) || setting.default === undefined) return setting.defaultText ?? 'none'
  if (Array.isArray(setting.default)) return `\`[${setting.default.join(', ')}]\``
  return `\`${setting.default}\`${'unit' in setting ? ` ${setting.unit}` : ''}`
}
