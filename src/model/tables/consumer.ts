import { coreFields, defineEntity } from './define.ts'

/** A person or program that calls APIs, identified by credentials. */
export const consumer = defineEntity({
  name: 'consumers',
  alias: 'username',
  fields: {
    ...coreFields,
    username: { type: 'string', unique: true, help: 'unique; may stand for the id in a path' },
    custom_id: {
      type: 'string',
      unique: true,
      help: 'unique; the id that your own system has for this consumer',
    },
  },
  lookups: [{ prefix: 'consumers', by: ['id'] }],
  atLeastOneOf: ['custom_id', 'username'],
})
