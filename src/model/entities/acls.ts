import { credential, described, required, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

/** Groups that consumers are in. */
export const acls: Entity = {
  name: 'acls',
  keyWithin: 'group',
  uniqueTogether: [['consumer', 'group']],
  lookups: ['consumer'],
  fields: {
    ...credential,
    group: described(
      text(required),
      'The name of the group, as `allow` and `deny` of the acl plugin have it.',
    ),
  },
}
