// Parses JSON that will be written again, without changing the digits of its numbers.
import { type Json, tryParseJson } from '../json.ts'
import { endOfString } from '../json-strings.ts'

type RawJson = JSON & {
  rawJSON(text: string): Json
  isRawJSON(value: unknown): value is { rawJSON: string }
}

/** The numbers whose text may have to be kept. */
export interface KeptNumbers {
  /** Matches if a JSON text may contain such a number. */
  readonly hint: RegExp
  /** Matches the start of a string, or a valid number of this kind from its first character to its last. */
  readonly token: RegExp
}

/** The start of a number with more digits than a double has, or with an exponent beyond its range. */
export const longNumberStart = String.raw`-?(?:[\d.]{16}|[\d.]+e[+-]?\d{3})`

/** @param start  a regular expression that includes `longNumberStart` */
export function keptNumbers(start: string): KeptNumbers {
  const number = String.raw`-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?`
  return {
    hint: new RegExp(String.raw`[:,[]\s*(?:${start})`, 'i'),
    token: new RegExp(String.raw`"|(?<![\w.+-])(?=${start})${number}(?![\w.+-])`, 'gi'),
  }
}

const longNumbers = keptNumbers(longNumberStart)

/** A multiple of this is the placeholder for a long number. Any number that is not long is far smaller. */
const placeholderUnit = 1e200

/**
 * Like `tryParseJson`, but a number that a double would change, such as a 64-bit id, becomes an object from
 * which `JSON.stringify` writes the original digits. A reviver could do that too, but it triples the memory
 * of the parse, and overflows the stack at a few thousand levels.
 */
export function tryParseExact(text: string, kept = longNumbers): Json | undefined {
  if (!kept.hint.test(text)) return tryParseJson(text)
  const sources: string[] = []
  let marked = ''
  let copied = 0
  for (const { 0: source, index } of keptNumbersIn(text, kept)) {
    marked += `${text.slice(copied, index)}${sources.push(source)}e200`
    copied = index + source.length
  }
  const value = tryParseJson(marked + text.slice(copied))
  if (value !== undefined && sources.length > 0) restoreNumbers(value, sources)
  return value
}

/** Returns the digits of a number that `tryParseExact` has kept, and undefined for any other value. */
export function exactDigitsOf(value: Json | undefined): string | undefined {
  return (JSON as RawJson).isRawJSON(value) ? value.rawJSON : undefined
}

/** The memory that `tryParseExact` needs beyond that of `JSON.parse`. */
export function exactNumbersCost(text: string, kept = longNumbers): number {
  const count = kept.hint.test(text) ? keptNumbersIn(text, kept).reduce((sum) => sum + 1, 0) : 0
  return count === 0 ? 0 : 2 * text.length + count * 260
}

/** Yields the numbers that a double would change, or that could be mistaken for a placeholder. */
function* keptNumbersIn(text: string, kept: KeptNumbers): Generator<RegExpExecArray> {
  const token = new RegExp(kept.token)
  for (let found = token.exec(text); found; found = token.exec(text)) {
    const [source] = found
    if (source === '"') token.lastIndex = endOfString(text, found.index) + 1
    else if (isAlteredByDouble(source) || Number(source) > placeholderUnit / 2) yield found
  }
}

function restoreNumbers(root: Json, sources: readonly string[]): void {
  const pending = [root]
  while (pending.length > 0) {
    const container = pending.pop() as Record<string, Json>
    for (const key of Array.isArray(container) ? container.keys() : Object.keys(container)) {
      const value = container[key]
      if (typeof value === 'object' && value !== null) pending.push(value)
      if (typeof value !== 'number' || value <= placeholderUnit / 2) continue
      const source = sources[Math.round(value / placeholderUnit) - 1] as string
      container[key] = isAlteredByDouble(source) ? (JSON as RawJson).rawJSON(source) : Number(source)
    }
  }
}

function isAlteredByDouble(source: string): boolean {
  return String(Number(source)) !== source
}
