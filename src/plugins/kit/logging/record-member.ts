import { type Json, memberAt } from '../../../base/json.ts'

/** Returns the member of a log record at `path`, e.g. `response`, `status`. */
export function recordMember(record: Json | undefined, ...path: readonly string[]): Json | undefined {
  return memberAt(record, path)
}

/** Returns the status of a response, or of the session of a connection. */
export function recordStatus(record: Json): Json | undefined {
  return recordMember(record, 'response', 'status') ?? recordMember(record, 'session', 'status')
}
