// Writes the YAML of an export. The library takes many minutes for a million consumers, so values that need
// no escapes are written here, with the same bytes.

import { isObject, type Json } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { loadYaml } from '../../../base/packages.ts'

// Version 1.1 quotes strings such as `on` and `1:30`, which YAML 1.1 parsers would read as a boolean and a
// number.
const documentOptions = { version: '1.1', aliasDuplicateObjects: false } as const

const placeholderStart = '${{'

/** Has no character that YAML treats specially where it stands. A longer key would need a `?`. */
const simpleText = /^[\w$+/](?:[\w$+/=.,@:-]{0,1000}[\w$+/=.,@-])?$/

/** Returns the patterns of strings that a parser would read as another type. */
const otherTypesOf = memoize(({ Document }: ReturnType<typeof loadYaml>) =>
  new Document(null, documentOptions).schema.tags.flatMap((tag) => (tag.default && tag.test) || []),
)

/** @param marked  strings that get the tag `!!str`, which declares that they are meant literally */
export function yamlOf(value: Json, marked: ReadonlySet<unknown> = new Set()): string {
  if (marked.size === 0 && isSimple(value)) return `${simpleYamlOf(value, '\n', otherTypesOf(loadYaml()))}\n`
  const { Document, visit } = loadYaml()
  const document = new Document(value, documentOptions)
  visit(document, {
    Scalar(_, scalar) {
      if (String(scalar.value).includes(placeholderStart)) scalar.type = 'QUOTE_DOUBLE'
      if (marked.has(scalar.value)) scalar.tag = 'tag:yaml.org,2002:str'
    },
  })
  // Placeholders are found before the YAML is parsed, so escaping the `$` keeps a literal `${{` from being
  // filled.
  return document.toString({ lineWidth: 0 }).replaceAll(placeholderStart, '\\x24{{')
}

function isSimple(value: Json | undefined): boolean {
  if (typeof value === 'string') return simpleText.test(value)
  if (typeof value === 'number') return Number.isSafeInteger(value) && value > 0
  if (typeof value !== 'object' || value === null) return value !== undefined
  const members = isObject(value) ? [...Object.keys(value), ...Object.values(value)] : value
  return members.length > 0 && members.every(isSimple)
}

/** @param newLine  with the indentation of the value */
function simpleYamlOf(value: Json, newLine: string, otherTypes: readonly RegExp[]): string {
  if (typeof value === 'string') return otherTypes.some((type) => type.test(value)) ? `"${value}"` : value
  if (typeof value !== 'object' || value === null) return String(value)
  const inner = `${newLine}  `
  const write = (member: Json) => simpleYamlOf(member, inner, otherTypes)
  if (!isObject(value)) return value.map((element) => `- ${write(element)}`).join(newLine)
  const lines = Object.entries(value).map(
    ([name, member = null]) =>
      `${write(name)}:${member && typeof member === 'object' ? inner : ' '}${write(member)}`,
  )
  return lines.join(newLine)
}
