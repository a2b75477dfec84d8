import { credential, described, identity, required, text, to } from '../fields.ts'
import type { Entity } from '../schema.ts'

export const consumerGroups: Entity = {
  name: 'consumer_groups',
  description:
    'A consumer group represents a plan or tier, such as free or gold. Its plugin configurations apply to all of its members.',
  plainFields: [],
  key: 'name',
  whole: true,
  fields: {
    ...identity,
    name: described(
      text({ ...required, unique: true }),
      "The name of the group. If two of a consumer's groups configure the same plugin, the group whose name sorts first takes precedence.",
    ),
  },
}

export const memberships: Entity = {
  name: 'consumer_group_consumers',
  description: 'A membership adds a consumer to a consumer group.',
  plainFields: [],
  uniqueTogether: [['consumer', 'consumer_group']],
  lookups: ['consumer'],
  needs: consumerGroups.name,
  links: {
    consumer: { list: 'groups', other: 'consumer_group' },
    consumer_group: { list: 'consumers', other: 'consumer' },
  },
  fields: {
    ...credential,
    consumer_group: described(
      to('consumer_groups', { ...required, on_delete: 'cascade' }),
      'The group that the consumer belongs to. Changing it moves the consumer in a single step.',
    ),
  },
}
