// The warnings of a write: values that are stored, but will not do what their author intends.

/**
 * Browsers join the lines of a header with commas, which warnings contain too. So split only where the next
 * warning begins, with the path of its field.
 */
export function parseWarnings(headers: Headers): readonly string[] {
  const lines = headers.get('X-Troop-Warning')?.split(/, (?=[\w.[\]-]+: )/) ?? []
  return lines.map((line) =>
    line.replace(/\\u([\da-f]{4})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 16))),
  )
}
