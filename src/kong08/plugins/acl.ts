// Allows or rejects consumers by their groups.

import { lookupBy } from '../../model/tables/define.ts'
import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { checkGroups, explainGroups, namesOf } from '../../plugins/shipped/acl/groups.ts'
import { acl as group } from './acl-group.ts'
import { consumerTable } from './consumer-table.ts'

export const acl = defineShippedPlugin({
  name: 'acl',
  priority: 950,
  traits: { plainFields: ['whitelist', 'blacklist'] },
  foresees: true,
  perConsumer: false,
  config: {
    whitelist: { type: 'array', help: 'groups that are allowed; all other consumers are rejected' },
    blacklist: { type: 'array', help: 'groups that are rejected' },
  },
  example: { whitelist: ['staff'] },
  checkConfig({ whitelist, blacklist }) {
    const [white, black] = [whitelist, blacklist].map((list) => Array.isArray(list) && list.length > 0)
    if (white && black) return 'You cannot set both a whitelist and a blacklist'
    return white || black ? undefined : 'You must set at least a whitelist or blacklist'
  },
  entities: [group],
  migrations: {
    '0001_groups': consumerTable(
      'acls',
      '"group" text not null, constraint acls_consumer_group unique (consumer_id, "group")',
      [],
    ),
  },
  phases: {
    access({ consumer, headers }, { whitelist, blacklist }, { catalog, explain }) {
      if (!consumer) {
        throw new Refusal(
          403,
          'Cannot identify the consumer, add an authentication plugin to use the ACL plugin',
        )
      }
      return andThen(catalog.many(group, byConsumer, consumer.id as string), (rows) => {
        explain?.(explainGroups(consumer, namesOf(rows), whitelist, blacklist))
        headers.set('X-Consumer-Groups', checkGroups(namesOf(rows), whitelist, blacklist))
        return undefined
      })
    },
  },
})

const byConsumer = lookupBy(group, 'consumer_id')
