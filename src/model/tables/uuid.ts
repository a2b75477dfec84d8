/** Lower case only: Kong 0.8 treats a UUID in upper case as a name. */
export const uuidPattern = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

export function isUuid(value: unknown): value is string {
  return typeof value === 'string' && uuidPattern.test(value)
}

export function notUuid(value: unknown): string {
  return `${typeof value === 'string' ? value : JSON.stringify(value)} is not a valid uuid`
}
