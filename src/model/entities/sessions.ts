import { described, issued, required, text } from '../fields.ts'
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
    session_id: described(
      text({ ...required, unique: true }),
      'The id that the cookies of the session carry.',
    ),
    expires: described({ type: 'integer' }, 'When the session ends, in seconds since 1970.'),
    data: described(text(), 'What the session plugin knows of the caller.'),
  },
}
