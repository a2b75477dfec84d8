// Kong's JSON parser, lua-cjson, accepts line breaks and tabs inside strings.
import { type Json, tryParseExact } from '../../base/json.ts'

/** Like `tryParseExact`, but accepts line breaks and tabs inside strings. */
export function tryParseLenient(text: string): Json | undefined {
  return tryParseExact(text) ?? tryParseExact(withEscapedBreaks(text))
}

export function withEscapedBreaks(json: string): string {
  let isInString = false
  return json.replace(/\\.|["\t\n\r]/gs, (token) => {
    if (token === '"') isInString = !isInString
    return isInString && token < ' ' ? JSON.stringify(token).slice(1, -1) : token
  })
}
