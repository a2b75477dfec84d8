// Collects the faults of files with their lines, so that one run reports all of them.
import { isObject, type Json } from '../../../base/json.ts'
import { splitList } from '../../../base/list.ts'
import { longerForm, nearest } from '../../../base/text.ts'
import { printPath, type Warning } from '../../../model/checks/warnings.ts'
import { faultMessage } from '../../../model/errors.ts'
import { Fault, type FaultRule, type Faults, RecordFaults } from '../../../model/fault.ts'
import type { Field, Fields } from '../../../model/schema.ts'
import { mask } from '../../../model/tables/masks.ts'
import { type FileFault, FileInvalid, ValueDoubtful } from '../errors.ts'
import { findMember, type Member, placeOf } from '../yaml/source-locations.ts'
import { parsePlain } from './texts.ts'

type Path = readonly (string | number)[]

/**
 * The messages of these rules omit the value, so the report appends it. Secrets are strings without such a
 * rule.
 */
const rulesWithoutValue: readonly FaultRule[] = [
  ...(['type', 'one-of', 'between', 'greater-than', 'starts-with', 'route-path-start'] as const),
]

/** Messages are truncated, because they quote values and an alias can expand to megabytes. */
const messageCharactersMax = 500

/**
 * The fields that `url` is split into. Their faults are reported at `url`, which is the key that the file
 * has.
 */
export const urlParts: readonly (string | number | undefined)[] = ['protocol', 'host', 'port', 'path']

export class Report {
  readonly #faults: FileFault[] = []

  /**
   * The faults, sorted by file and line. Repeated faults, as from an anchor with many aliases, appear once.
   * If a file is refused as a whole, its other faults are dropped.
   */
  get faults(): readonly FileFault[] {
    const found = this.#faults
    const refused = found.filter(({ place }) => place.line === undefined).map(({ place }) => place.file)
    const told = found.filter(({ place }) => place.line === undefined || !refused.includes(place.file))
    const all = new Map(told.map((fault) => [String(fault), fault]))
    const files = [...new Set(told.map(({ place }) => place.file))]
    const order = ({ place: { file, line = 0 } }: FileFault) => files.indexOf(file) * 1e9 + line
    return [...all.values()].sort((a, b) => order(a) - order(b))
  }

  addFault(fault: FileFault): void {
    this.#faults.push(fault)
  }

  add(at: Pick<Member, 'file' | 'offset'>, message: string, hint?: string): void {
    this.addFault(new FileInvalid(message, placeOf(at), hint))
  }

  addWarnings(warnings: readonly Warning[], source: Member, entity: string): void {
    for (const { path, message } of warnings) {
      const place = { ...placeOf(findMember(source, path) ?? source), entity, field: printPath(path) }
      this.addFault(new ValueDoubtful(message, place))
    }
  }

  /**
   * Reports each fault of a record at the line of its field.
   * @param fields  the record's fields, from which hints for misspelt names are taken
   * @param names   other keys that the record may have, such as nested lists
   */
  addFaults(
    faults: RecordFaults,
    fields: Fields,
    source: Member,
    entity?: string,
    names: readonly string[] = [],
  ): void {
    for (const [path, fault] of leavesOf(faults)) {
      const url = urlParts.includes(path[0]) && findMember(source, ['url'])
      if (url) {
        const place = { ...placeOf(url), ...(entity && { entity }), field: 'url' }
        const hint = hintFor(fault, path, valueForHints(url, url.value), [])
        this.addFault(new FileInvalid('must have the form http://host:port/path', place, hint))
        continue
      }
      const member = findMember(source, path) ?? source
      const value = valueAt(source.value, path)
      const got = rulesWithoutValue.includes(fault.rule) && value !== undefined
      const text = faultMessage(fault) + (got ? `, got ${JSON.stringify(value)}` : '')
      const known =
        path.length === 1 ? [...Object.keys(fields), ...names] : fieldNames(fields, path.slice(0, -1))
      const place = { ...placeOf(member), ...(entity && { entity }), field: printPath(path) }
      const secret = member.isFilled && typeof member.value === 'string' ? member.value : ''
      const message = secret === '' ? text : text.replaceAll(secret, mask)
      const hint = hintFor(fault, path, valueForHints(member, value), known)
      this.addFault(new FileInvalid(shorten(message), place, hint && shorten(hint)))
    }
  }
}

/** Hints repeat parts of a value. A number or a boolean is needed for the hint about quotes. */
function valueForHints({ isFilled }: Member, value: Json | undefined): Json | undefined {
  return isFilled && typeof value === 'string' && typeof parsePlain(value) === 'string' ? mask : value
}

function hintFor(
  fault: Fault,
  path: Path,
  value: Json | undefined,
  known: readonly string[],
): string | undefined {
  if (fault.rule === 'unknown-field') {
    const typed = String(path.at(-1))
    const name = nearest(typed, known) ?? longerForm(typed, known)
    return name && `did you mean ${name}?`
  }
  if (path[0] === '_format_version') return 'write _format_version: "3.0"'
  const variable = typeof value === 'string' && /\$(?:\w+|\{\w+\})/.exec(value)?.[0]
  if (variable) return `use --env to substitute ${variable} from the environment`
  if (fault.rule === 'route-path-start') return `write /${value}`
  return fault.rule === 'type' && typeof value === 'string' ? typeHint(fault, value) : undefined
}

function shorten(text: string): string {
  return text.length > messageCharactersMax ? `${text.slice(0, messageCharactersMax).toWellFormed()}…` : text
}

/**
 * Returns a hint for two common type errors: a list written as one value, and a number or boolean in quotes.
 */
function typeHint(fault: Fault, text: string): string | undefined {
  const [expected] = fault.values
  if (expected === 'array' || expected === 'set')
    return `write ${JSON.stringify(/[^\w.*, -]/.test(text) ? [text] : splitList(text))}`
  return typeof parsePlain(text) === 'string' ? undefined : 'remove the quotes'
}

function* leavesOf(faults: Faults | null, path: Path = []): Iterable<[Path, Fault]> {
  if (faults === null) return
  if (faults instanceof Fault) yield [path, faults]
  else if (faults instanceof RecordFaults) {
    for (const fault of faults.whole) yield [path, fault]
    for (const [name, inner] of faults.fields) yield* leavesOf(inner, [...path, name])
  } else for (const [at, inner] of faults.entries()) yield* leavesOf(inner, [...path, at])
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
