// Formats the changes in a plan, with one line for each changed field, and the plan's summary line.

import type { Json } from '../../base/json.ts'
import type {
  ConfigurationReport,
  ReportedChange,
  ReportedField,
} from '../../reports/configuration-change.ts'
import { formatSize } from '../../reports/schema-documents.ts'
import { describeStreamConditions } from '../../reports/stream-conditions.ts'
import type { Paint } from '../printer.ts'
import { pairLines } from '../table.ts'

const textMax = 60

/** Matches masks that follow each other, as in a URL whose host, port and path come from a variable. */
const adjacentMasks = /(\*{6})(?::?\*{6})+/g

/** Lists deletions separately, after the other changes. */
export function planLines({ changes }: Pick<ConfigurationReport, 'changes'>, paint: Paint): string[] {
  const deleted = changes.filter(({ action }) => action === 'delete')
  const others = changes.filter(({ action }) => action !== 'delete')
  const pairs = others.flatMap(pairsOf)
  const deletions = deleted.map(({ label }) => paint('red', `- ${label}`))
  return [...pairLines(pairs), ...(pairs.length > 0 && deletions.length > 0 ? [''] : []), ...deletions]
}

export function changesIn(plan: ConfigurationReport): number {
  return plan.create + plan.update + plan.delete
}

/** `2 to create, 3 to update, 2 to delete, 412 unchanged.` */
export function summaryLine(report: ConfigurationReport): string {
  const parts = (['create', 'update', 'delete'] as const)
    .filter((action) => report[action] > 0)
    .map((action) => `${report[action]} to ${action}`)
  if (report.keep > 0) parts.push(`${report.keep} unchanged`)
  return `${parts.join(', ')}.`
}

function pairsOf(change: ReportedChange): [string, string][] {
  if (change.action === 'create') return [createdPair(change)]
  const pairs = updatedPairs(change)
  return pairs.length > 0 ? pairs : [[`~ ${change.label}`, 'saved as it was']]
}

function createdPair({ label, entity, fields }: ReportedChange): [string, string] {
  const value = (name: string) => fields[name]?.new ?? ''
  const list = (name: string) => (value(name) || []) as readonly string[]
  const port = value('port') && `:${value('port')}`
  const target = value('service') && `, to ${value('service')}`
  const conditions =
    value('expression') || `${list('methods').join('|')} ${list('hosts')[0] ?? ''}${list('paths')[0] ?? ''}`
  const row = Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, field.new]))
  const descriptions: Readonly<Record<string, string>> = {
    services: `${value('protocol') || 'http'}://${value('host')}${port}${value('path')}`,
    routes: `${describeStreamConditions(row) ?? conditions}${target}`.trim(),
  }
  return [`+ ${label}`, (descriptions[entity] ?? '').replace(adjacentMasks, '$1')]
}

function updatedPairs({ label, fields }: ReportedChange): [string, string][] {
  return Object.entries(fields).map(([name, field]) => [`~ ${label}`, `${name} ${describeField(field)}`])
}

/** Adds the names of headers whose masked values look the same before and after. */
function describeField({ old, new: next, changed = [], old_bytes, new_bytes }: ReportedField): string {
  if (old_bytes || new_bytes) return `changes, ${showSize(old_bytes)} -> ${showSize(new_bytes)}`
  const shown = difference(old, next)
  const names = changed.filter((name) => !shown.includes(` ${name}:`)).join(', ')
  if (names === '') return shown
  return old === next ? `changes: ${names}` : `${shown}, changes: ${names}`
}

function difference(old: Json, next: Json): string {
  if (old === next) return 'changes'
  const [before, after] = [old ?? [], next ?? []]
  if (!isStringList(before) || !isStringList(after)) return `${show(old)} -> ${show(next)}`
  const added = after.filter((value) => !before.includes(value)).map((value) => `+ ${value}`)
  const removed = before.filter((value) => !after.includes(value)).map((value) => `- ${value}`)
  return [...added, ...removed].join(' ') || 'in another order'
}

function isStringList(value: Json): value is readonly string[] {
  return Array.isArray(value) && value.every((element) => typeof element === 'string')
}

function showSize(bytes: number | undefined): string {
  return bytes === undefined ? 'none' : formatSize(bytes)
}

function show(value: Json): string {
  if (value === null) return 'none'
  const text = typeof value === 'string' && /^[^\s]+$/.test(value) ? value : JSON.stringify(value)
  return text.length > textMax ? `${text.slice(0, textMax)}…` : text
}
