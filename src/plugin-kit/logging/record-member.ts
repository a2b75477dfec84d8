import { isObject, type Json } from '../../base/json.ts'

/** Returns the member of a log record at `path`, e.g. `response`, `status`. */
export function recordMember(record: Json | undefined, ...path: readonly string[]): Json | undefined {
  return path.reduce(
    (inner, name) => (isObject(inner) && Object.hasOwn(inner, name) ? inner[name] : undefined),
    record,
  )
}
