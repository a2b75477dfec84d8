import { credential, required, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

/** Groups that consumers are in. */
export const acls: Entity = {
  name: 'acls',
  keyWithin: 'group',
  uniqueTogether: [['consumer', 'group']],
  lookups: ['consumer'],
  fields: { ...credential, group: text(required) },
}
