// Finds users in the node's catalog (its cache of stored entities), like the credentials of requests. So they
// work while Postgres is unreachable.
import { usersUnknown } from '../../admin/server/errors.ts'
import type { UserSource } from '../../admin/server/user-request.ts'
import type { UserRow } from '../../model/entities/users.ts'
import { usersTable } from '../../model/stored.ts'
import { lookupBy } from '../../model/tables/define.ts'
import type { Agent } from '../../node/agent/agent.ts'

/** @param isStale  true while the node rejects traffic, as it may have missed a revocation */
export function userSourceOf(agent: Pick<Agent, 'catalog' | 'events'>, isStale: () => boolean): UserSource {
  const byToken = lookupBy(usersTable, 'token_hash')
  return {
    async find(tokenHash) {
      if (isStale()) throw usersUnknown()
      const { value } = await agent.catalog.find(usersTable, byToken, [tokenHash]).catch(() => {
        throw usersUnknown()
      })
      return value as UserRow | null
    },
    watch: (watcher) => agent.events.watch(watcher),
  }
}
