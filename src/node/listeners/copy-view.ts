// The local copy as the Admin APIs read it.
import type { CopyView } from '../../admin/server/copy-reads.ts'
import { CopyStore } from '../../catalog/local-copy/copy-store.ts'
import type { Agent } from '../agent/agent.ts'

export function copyViewOf(agent: Agent): CopyView | undefined {
  const { copy } = agent
  return (
    copy && {
      store: new CopyStore((entity, read) => copy.read(entity, read)),
      position: () => copy.position,
      isDatastoreUnreachable: () => agent.isUnreachable(),
    }
  )
}
