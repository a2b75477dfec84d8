import { credential, described, required, text } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

export const aclGroups: Entity = {
  name: 'acls',
  description:
    'An entry puts a consumer into a group. The acl plugin allows or refuses callers by their groups.',
  plainFields: [],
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
