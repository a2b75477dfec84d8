// The plugin's patterns can have repetition counts above RE2's limit of 1,000, as in `.{1200,}`, which limits
// a prompt's length.
import { withSmallCounts } from '../../../model/regex/regex-counts.ts'
import { compilePattern, type Pattern } from '../../kit/pattern.ts'

export function compilePromptPattern(source: string): Pattern {
  return compilePattern(source, (text) => (/[{,]\d{4}/.test(text) ? withSmallCounts(text, Infinity) : text))
}
