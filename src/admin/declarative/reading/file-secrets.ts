// Keeps the secrets of configuration files out of plans and messages. Any environment variable may hold a
// secret, whichever field it is substituted into.
import { isObject, type Json, stringsIn } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { pieceReplacer, replaceSecrets, secretCharsMin, spellingsOf } from '../../../base/secret-text.ts'
import { maskRow } from '../../../model/secrets/masked-row.ts'
import { mask } from '../../../model/tables/masks.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import type { ReportedError } from '../../../reports/configuration-change.ts'
import { type Entry, labelOf } from '../entry.ts'
import { findMember, membersOf, textOf } from '../yaml/source-locations.ts'
import type { Placeholders } from './placeholders.ts'
import { urlParts } from './report.ts'
import { parsePlain } from './scalar-types.ts'

/**
 * Matches text that a parser echoes in an error message because the value was not quoted. YAML reads a
 * password that starts with `*`, `!`, `|` or `>` as an alias, a tag or a block header.
 */
const echoedValuePattern =
  /(?<=^\*(?!\.)|^the tag !|(?:characters|resolve tag): [!|>])\S{7,}|(?<=unfinished string near '["']).+(?='$)/

export class FileSecrets {
  readonly #entries: readonly Entry[]
  readonly #substitutedStrings: ReadonlySet<string>
  /** The forms in which the values of variables can appear in a message. */
  readonly #spellings: readonly string[]
  readonly #spellingsInNames: readonly string[]
  #entriesByLabel: ReadonlyMap<string | null, readonly Entry[]> | undefined
  #maskPieces: ((text: string) => string) | undefined

  constructor({ filledTexts, usedValues }: Placeholders, entries: readonly Entry[]) {
    this.#entries = entries
    this.#substitutedStrings = filledTexts
    // Do not mask short numbers and booleans, which appear in messages for many other reasons.
    const values = [...usedValues].filter(
      (value) => value.length >= secretCharsMin || typeof parsePlain(value) === 'string',
    )
    const names = values.length > 0 ? entries.flatMap(filledNameOf) : []
    // A value that comes from a file often ends with a newline, which messages drop.
    this.#spellings = spellingsOf([...values, ...values.map((value) => value.trim())])
    this.#spellingsInNames = spellingsOf(values.filter((value) => names.some((name) => name.includes(value))))
  }

  /**
   * Returns true if a variable may have filled a field, even with an empty value.
   * @param path  the dot-separated path of the field
   */
  isFilled(entry: Entry | undefined, path: string, value: Json): boolean {
    if (!entry || this.#substitutedStrings.size === 0) return false
    const url = urlParts.includes(path) ? membersOf(entry.source).get('url') : undefined
    return (url ?? findMember(entry.source, path.split('.')))?.isFilled === true || this.#hasVariable(value)
  }

  /** Finds variables inside lists and maps, and in values that the file has under another name. */
  #hasVariable(value: Json): boolean {
    if (value === null) return false
    if (typeof value === 'object')
      return Object.entries(value).some(
        ([name, member]) => (isObject(value) && this.#hasVariable(name)) || this.#hasVariable(member as Json),
      )
    const text = String(value)
    return this.#substitutedStrings.has(text) || this.maskText(text) !== text
  }

  maskText(text: string): string {
    return replaceSecrets(text, this.#spellings, mask)
  }

  /** Masks only variables that fill a name, since a service often has the name of its host. */
  maskLabel(label: string): string {
    return replaceSecrets(label, this.#spellingsInNames, mask)
  }

  /** Masks the values of variables in an error, and also secrets that are written directly in the file. */
  maskError(error: ReportedError): ReportedError {
    const { message, hint, entity, field } = error
    this.#entriesByLabel ??= Map.groupBy(this.#entries, labelOf)
    const written = spellingsOf(this.#entriesByLabel.get(entity)?.flatMap(secretsOf) ?? [])
    this.#maskPieces ??= pieceReplacer(this.#spellings, mask)
    const maskPieces = this.#maskPieces
    const maskAny = (text: string) => {
      const masked = maskPieces(this.maskText(replaceSecrets(text, written, mask)))
      // Only truncated messages are searched for fragments of the written secrets. Other messages keep them,
      // e.g. the name of a function in Lua code.
      return masked.endsWith('…') ? pieceReplacer(written, mask)(masked) : masked
    }
    return {
      ...error,
      message: maskAny(message.replace(echoedValuePattern, mask)),
      hint: hint && maskAny(hint),
      entity: entity && this.maskLabel(entity),
      field: field && this.maskText(field),
    }
  }
}

function filledNameOf({ entity, source }: Entry): string[] {
  const name = membersOf(source).get(entity.key ?? entity.keyWithin ?? 'id')
  return name?.isFilled && !entity.secrets?.includes(entity.key ?? '') ? [textOf(name) ?? ''] : []
}

/**
 * Returns the strings of an entry that the history would mask. For `name:value` pairs, also returns the value
 * alone.
 */
const secretsOf = memoize(({ entity, fields }: Entry): string[] => {
  const shown = new Set(stringsIn(maskRow(entity, fields)))
  return stringsIn(fields)
    .filter((text) => !shown.has(text))
    .flatMap((text) => [text, text.slice(text.indexOf(':') + 1).trim()])
    .filter((text) => text.length >= secretCharsMin && !isMeantAsReference(text))
})
