// A store that reports the head of the log after each write to the follower.
import type { Stamp } from '../../base/stamp.ts'
import type { Store } from '../../store/store.ts'

export interface HeadObserver {
  applied(): Stamp
  checkHead(sentAt: Stamp, answered: Stamp, path: 'write'): void
}

/**
 * Detects a replaced datastore at the next write instead of the next poll: its head is lower than what this node has
 * applied, or has another digest.
 */
export function observedStore(store: Store, observer: HeadObserver): Store {
  return {
    find: (entity, lookup, keys, source) => store.find(entity, lookup, keys, source),
    scan: (entities, take) => store.scan(entities, take),
    page: (entity, page) => store.page(entity, page),
    read: (entity, where) => store.read(entity, where),
    listById: (entity, page) => store.listById(entity, page),
    list: (entity, where, page) => store.list(entity, where, page),
    count: (entity) => store.count(entity),
    distinct: (entity, column) => store.distinct(entity, column),
    async write(actor, work, options) {
      const sentAt = observer.applied()
      const written = await store.write(actor, work, options)
      observer.checkHead(sentAt, written.stamp, 'write')
      return written
    },
  }
}
