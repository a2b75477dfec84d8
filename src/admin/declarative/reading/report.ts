// Collects the errors and warnings of configuration files with their line numbers, so that one run reports
// all of them.
import { isObject, type Json } from '../../../base/json.ts'
import { splitList } from '../../../base/list.ts'
import { longerForm, nearest } from '../../../base/text.ts'
import { printPath, type Warning } from '../../../model/checks/warnings.ts'
import { faultMessage } from '../../../model/errors.ts'
import { Fault, type FaultRule, type Faults, RecordFaults } from '../../../model/fault.ts'
import type { Field, Fields } from '../../../model/schema.ts'
import { mask } from '../../../model/tables/masks.ts'
import { type FileFault, FileInvalid, ValueDoubtful } from '../errors.ts'
import { findMember, locationOf, type Member } from '../yaml/source-locations.ts'
import { parsePlain } from './scalar-types.ts'

type Path = readonly (string | number)[]

/**
 * The messages of these rules omit the value, so the report appends it. Secrets are not exposed, since they
 * are strings without such a rule.
 */
const rulesWithoutValue: readonly FaultRule[] = [
  ...(['type', 'one-of', 'between', 'greater-than', 'starts-with', 'route-path-start'] as const),
]

/** Messages are truncated, because they quote values and an alias can expand to megabytes. */
const maxMessageLength = 500

/**
 * The fields that `url` is split into. Their errors are reported at `url`, which is the key that the file
 * has.
 */
export const urlParts: readonly (string | number | undefined)[] = ['protocol', 'host', 'port', 'path']

export class Report {
  readonly #issues: FileFault[] = []

  /**
   * The errors and warnings, sorted by file and line. Duplicates, such as those from an anchor with many
   * aliases, appear once. If an entire file is rejected, its other issues are dropped.
   */
  get issues(): readonly FileFault[] {
    const found = this.#issues
    const rejectedFiles = found
      .filter(({ place: location }) => location.line === undefined)
      .map(({ place: location }) => location.file)
    const reported = found.filter(
      ({ place: location }) => location.line === undefined || !rejectedFiles.includes(location.file),
    )
    const all = new Map(reported.map((issue) => [String(issue), issue]))
    const files = [...new Set(reported.map(({ place: location }) => location.file))]
    const order = ({ place: { file, line = 0 } }: FileFault) => files.indexOf(file) * 1e9 + line
    return [...all.values()].sort((a, b) => order(a) - order(b))
  }

  addIssue(issue: FileFault): void {
    this.#issues.push(issue)
  }

  add(at: Pick<Member, 'file' | 'offset'>, message: string, hint?: string): void {
    this.addIssue(new FileInvalid(message, locationOf(at), hint))
  }

  addWarnings(warnings: readonly Warning[], source: Member, entity: string): void {
    for (const { path, message } of warnings) {
      const location = { ...locationOf(findMember(source, path) ?? source), entity, field: printPath(path) }
      this.addIssue(new ValueDoubtful(message, location))
    }
  }

  /**
   * Reports each validation error of a record at the line of its field.
   * @param fields  the record's fields, from which hints for misspelt names are taken
   * @param names   other keys that the record may have, such as nested lists
   */
  addValidationErrors(
    errors: RecordFaults,
    fields: Fields,
    source: Member,
    entity?: string,
    names: readonly string[] = [],
  ): void {
    for (const [path, issue] of leavesOf(errors)) {
      const url = urlParts.includes(path[0]) && findMember(source, ['url'])
      if (url) {
        const location = { ...locationOf(url), ...(entity && { entity }), field: 'url' }
        const hint = hintFor(issue, path, valueForHints(url, url.value), [])
        this.addIssue(new FileInvalid('must have the form http://host:port/path', location, hint))
        continue
      }
      const member = findMember(source, path) ?? source
      const value = valueAt(source.value, path)
      const showsValue = rulesWithoutValue.includes(issue.rule) && value !== undefined
      const text = faultMessage(issue) + (showsValue ? `, got ${JSON.stringify(value)}` : '')
      const known =
        path.length === 1 ? [...Object.keys(fields), ...names] : fieldNames(fields, path.slice(0, -1))
      const location = { ...locationOf(member), ...(entity && { entity }), field: printPath(path) }
      const secret = member.isFilled && typeof member.value === 'string' ? member.value : ''
      const message = secret === '' ? text : text.replaceAll(secret, mask)
      const hint = hintFor(issue, path, valueForHints(member, value), known)
      this.addIssue(new FileInvalid(shorten(message), location, hint && shorten(hint)))
    }
  }
}

/**
 * Masks a string that came from the environment, because hints quote parts of the value. Numbers and booleans
 * are kept, since the hint about quotes needs them.
 */
function valueForHints({ isFilled }: Member, value: Json | undefined): Json | undefined {
  return isFilled && typeof value === 'string' && typeof parsePlain(value) === 'string' ? mask : value
}

function hintFor(
  issue: Fault,
  path: Path,
  value: Json | undefined,
  known: readonly string[],
): string | undefined {
  if (issue.rule === 'unknown-field') {
    const typed = String(path.at(-1))
    const name = nearest(typed, known) ?? longerForm(typed, known)
    return name && `did you mean ${name}?`
  }
  if (path[0] === '_format_version') return 'write _format_version: "3.0"'
  const variable = typeof value === 'string' && /\$(?:\w+|\{\w+\})/.exec(value)?.[0]
  if (variable) return `use --env to substitute ${variable} from the environment`
  if (issue.rule === 'route-path-start') return `write /${value}`
  return issue.rule === 'type' && typeof value === 'string' ? typeHint(issue, value) : undefined
}

function shorten(text: string): string {
  return text.length > maxMessageLength ? `${text.slice(0, maxMessageLength).toWellFormed()}…` : text
}

/**
 * Returns a hint for two common type errors: a list written as one value, and a number or boolean in quotes.
 */
function typeHint(issue: Fault, text: string): string | undefined {
  const [expected] = issue.values
  if (expected === 'array' || expected === 'set')
    return `write ${JSON.stringify(/[^\w.*, -]/.test(text) ? [text] : splitList(text))}`
  return typeof parsePlain(text) === 'string' ? undefined : 'remove the quotes'
}

function* leavesOf(errors: Faults | null, path: Path = []): Iterable<[Path, Fault]> {
  if (errors === null) return
  if (errors instanceof Fault) yield [path, errors]
  else if (errors instanceof RecordFaults) {
    for (const issue of errors.whole) yield [path, issue]
    for (const [name, inner] of errors.fields) yield* leavesOf(inner, [...path, name])
  } else for (const [at, inner] of errors.entries()) yield* leavesOf(inner, [...path, at])
}

function fieldNames(fields: Fields, path: Path): string[] {
  const inner = path.reduce<Field | undefined>(
    (field, step) => (typeof step === 'number' ? field?.elements : (field?.fields?.[step] ?? field?.values)),
    { type: 'record', fields },
  )
  return Object.keys(inner?.fields ?? {})
}

function valueAt(value: Json | undefined, path: Path): Json | undefined {
  return path.reduce<Json | undefined>((inner, step) => {
    if (Array.isArray(inner)) return inner[step as number]
    return isObject(inner) && Object.hasOwn(inner, step) ? inner[step] : undefined
  }, value)
}
