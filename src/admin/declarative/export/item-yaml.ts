// Writes the YAML of an export. The `yaml` library takes many minutes for a million consumers, so values that
// need no escaping are serialized by hand, with identical output.

import { isObject, type Json } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { loadYaml } from '../../../base/packages.ts'

// Version 1.1 quotes strings such as `on` and `1:30`, which YAML 1.1 parsers would read as a boolean and a
// number.
const documentOptions = { version: '1.1', aliasDuplicateObjects: false } as const

const placeholderStart = '${{'

/**
 * Matches strings that YAML can write without escaping. The length is limited because a longer key would need
 * YAML's explicit `?` syntax.
 */
const plainScalarPattern = /^[\w$+/](?:[\w$+/=.,@:-]{0,1000}[\w$+/=.,@-])?$/

/** Returns the patterns of strings that a parser would read as another type. */
const nonStringPatternsOf = memoize(({ Document }: ReturnType<typeof loadYaml>) =>
  new Document(null, documentOptions).schema.tags.flatMap((tag) => (tag.default && tag.test) || []),
)

/** @param literalStrings  strings that get the tag `!!str`, which declares that they are meant literally */
export function yamlOf(value: Json, literalStrings: ReadonlySet<unknown> = new Set()): string {
  if (literalStrings.size === 0 && isSimple(value))
    return `${simpleYamlOf(value, '\n', nonStringPatternsOf(loadYaml()))}\n`
  const { Document, visit } = loadYaml()
  const document = new Document(value, documentOptions)
  visit(document, {
    Scalar(_, scalar) {
      if (String(scalar.value).includes(placeholderStart)) scalar.type = 'QUOTE_DOUBLE'
      if (literalStrings.has(scalar.value)) scalar.tag = 'tag:yaml.org,2002:str'
    },
  })
  // Placeholders are found before the YAML is parsed, so escaping the `$` keeps a literal `${{` from being
  // filled.
  return document.toString({ lineWidth: 0 }).replaceAll(placeholderStart, '\\x24{{')
}

function isSimple(value: Json | undefined): boolean {
  if (typeof value === 'string') return plainScalarPattern.test(value)
  if (typeof value === 'number') return Number.isSafeInteger(value) && value > 0
  if (typeof value !== 'object' || value === null) return value !== undefined
  const members = isObject(value) ? [...Object.keys(value), ...Object.values(value)] : value
  return members.length > 0 && members.every(isSimple)
}

/** @param newLine  a line break followed by the indentation of the value */
function simpleYamlOf(value: Json, newLine: string, nonStringPatterns: readonly RegExp[]): string {
  if (typeof value === 'string')
    return nonStringPatterns.some((type) => type.test(value)) ? `"${value}"` : value
  if (typeof value !== 'object' || value === null) return String(value)
  const inner = `${newLine}  `
  const write = (member: Json) => simpleYamlOf(member, inner, nonStringPatterns)
  if (!isObject(value)) return value.map((element) => `- ${write(element)}`).join(newLine)
  const lines = Object.entries(value).map(
    ([name, member = null]) =>
      `${write(name)}:${member && typeof member === 'object' ? inner : ' '}${write(member)}`,
  )
  return lines.join(newLine)
}
