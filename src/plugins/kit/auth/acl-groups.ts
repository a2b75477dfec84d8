// The entity of the acl plugin, which assigns consumers to groups.

import { credential, described, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

export const aclGroups: Entity = {
  name: 'acls',
  description:
    'An ACL entry adds a consumer to a group. The acl plugin allows or rejects callers based on their groups.',
  plainFields: [],
  keyWithin: 'group',
  uniqueTogether: [['consumer', 'group']],
  lookups: ['consumer'],
  fields: {
    ...credential,
    group: described(
      text(required),
      "The name of the group, as used in the acl plugin's `allow` and `deny` lists.",
    ),
  },
}
