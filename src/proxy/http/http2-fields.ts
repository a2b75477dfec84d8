import type { OutgoingHttpHeaders } from 'node:http2'

/**
 * Converts names and values in turn to the form of node:http2, which sends a field for each element of a list.
 */
export function http2Fields(raw: readonly string[]): OutgoingHttpHeaders {
  const fields: Record<string, string[]> = Object.create(null)
  for (let i = 0; i < raw.length; i += 2) {
    const name = (raw[i] as string).toLowerCase()
    fields[name] ??= []
    fields[name].push(raw[i + 1] as string)
  }
  return fields
}

/** Returns the first value of `name`. @param raw  names and values in turn; HTTP/2 has names in lower case only */
export function findValue(raw: readonly string[], name: string): string | undefined {
  for (let i = 0; i < raw.length; i += 2) if (raw[i] === name) return raw[i + 1]
  return undefined
}
