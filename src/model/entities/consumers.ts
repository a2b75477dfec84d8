import { described, identity, text } from '../fields.ts'
import type { Entity } from '../schema.ts'

export const consumers = {
  name: 'consumers',
  description:
    'A consumer is a person or a program that sends requests. Credentials, groups and plugin configurations can belong to it.',
  plainFields: [],
  key: 'username',
  lookups: ['id', 'username', 'custom_id'],
  fields: {
    ...identity,
    username: described(
      text({ unique: true }),
      'The name of the consumer, which services get as `X-Consumer-Username`. A consumer needs this or `custom_id`.',
    ),
    custom_id: described(
      text({ unique: true }),
      'The id of the consumer in your own systems, which services get as `X-Consumer-Custom-ID`.',
    ),
  },
  entity_checks: [{ at_least_one_of: ['custom_id', 'username'] }],
} satisfies Entity
