import { identity, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

/** Who sends requests: people and programs that credentials belong to. */
export const consumers: Entity = {
  name: 'consumers',
  key: 'username',
  lookups: ['id', 'username'],
  fields: {
    ...identity,
    username: text({ unique: true }),
    custom_id: text({ unique: true }),
  },
  entity_checks: [{ at_least_one_of: ['custom_id', 'username'] }],
}
