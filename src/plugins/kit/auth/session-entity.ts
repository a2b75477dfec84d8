import { described, issued, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

export const sessionEntity: Entity = {
  name: 'sessions',
  description:
    'A session of openid-connect, or of the session plugin if its `storage` is `kong`. Deleting it ends the session on all nodes.',
  plainFields: [],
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
    data: described(text(), 'What the plugin knows of the caller.'),
  },
}
