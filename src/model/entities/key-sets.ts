import { identity, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

/** Groups of keys. */
export const keySets: Entity = {
  name: 'key_sets',
  key: 'name',
  paths: { all: 'key-sets', owned: 'key-sets' },
  fields: { ...identity, name: text({ unique: true, required: false }) },
}
