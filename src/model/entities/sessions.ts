import { issued, required, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

/** Sessions that the session plugin stores, by the id in the caller's cookie. */
export const sessions: Entity = {
  name: 'sessions',
  key: 'session_id',
  isIssued: true,
  expires: true,
  secrets: ['session_id', 'data'],
  lookups: ['session_id'],
  fields: {
    ...issued,
    session_id: text({ ...required, unique: true }),
    expires: { type: 'integer' },
    data: text(),
  },
}
