import { described, issued, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

export const sessionEntity: Entity = {
  name: 'sessions',
  description:
    'A session created by openid-connect, or by the session plugin if its `storage` is `kong`. Deleting it ends the session on all nodes. Both plugins also record logouts here, and deleting such a record undoes them.',
  plainFields: [],
  key: 'session_id',
  isIssued: true,
  expires: true,
  secrets: ['session_id', 'data'],
  lookups: ['session_id'],
  fields: {
    ...issued,
    session_id: described(text({ ...required, unique: true }), "The id stored in the session's cookies."),
    expires: described({ type: 'integer' }, 'When the session expires, as Unix time in seconds.'),
    data: described(text(), 'The data that the plugin stores about the caller.'),
  },
}
