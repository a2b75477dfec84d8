// Counts, over all seeds, the situations that a simulation run should cover. They are detected from the
// outside: in the nodes' logs, counters and responses. A soak run that misses one of them reports that and
// fails.
import { faultKinds } from './faults.ts'

export const situations: readonly string[] = [
  ...faultKinds.map((kind) => `fault: ${kind}`),
  ...['start', 'other-history', 'pruned', 'too-big'].map((reason) => `load: ${reason}`),
  ...['write', 'push', 'notify', 'pull', 'peer'].map((path) => `came by: ${path}`),
  'fill: below its minimum position',
  'entry: evicted',
  'copy: read by a worker',
  'member: accused',
  'member: refuted',
  'commit: shared',
  'commit: a write of its batch runs alone',
  'push: single',
  'push: shared',
  'push: missed',
  'renewed: forced-out',
  'renewed: taken',
  'request: 503',
  'request: refused by a node that cannot register',
  'request: refused for a missing plugin',
  'activation: activation-refused',
  'said: key of the keyring activated',
  'said: this node is counted again',
  'request: met several positions',
  'request: waited for a position',
  'request: to a target',
  'start: name-taken',
  'write: complete',
  'write: incomplete',
  'write: not even applied here',
  'write: outcome-unknown',
  'write: datastore-away',
  'write: datastore-error',
  'write: somebody forced out need not know any more',
  'said: local copy discarded',
  'said: local copy set aside',
  'said: the datastore cannot be used',
  'said: the datastore has lost changes',
  'said: started from the local copy',
  'said: the start from the local copy is completed',
  'said: the receipt of the local copy cannot be written',
  'said: no leave is announced, since the datastore does not answer',
  'said: no leave is announced, since the disk does not record it',
  'start: waited for other nodes',
  'start: refused by the copy',
  'said: member back',
  'said: not listening to the datastore',
  'said: requests answered 503: the datastore is unreachable',
  'said: requests answered 503: this node may be missing changes',
  'said: requests answered 503: their minimum position is not applied',
  'said: heartbeat not written',
  'said: the row of this node was gone and is put back',
  'said: node registration ended',
  'said: node was considered failed by other members',
  'said: this node may be missing changes',
  'said: node name taken over: previous owner does not answer',
]

/** Fewer seeds cannot be expected to cover all situations. */
export const soakSeedsMin = 1000

export class SituationCounts {
  readonly counts = new Map<string, number>()

  note(situation: string, times: number | undefined = 1): void {
    if (times > 0) this.counts.set(situation, (this.counts.get(situation) ?? 0) + times)
  }

  add(other: ReadonlyMap<string, number>): void {
    for (const [situation, times] of other) this.note(situation, times)
  }

  get unreached(): readonly string[] {
    return situations.filter((situation) => !this.counts.has(situation))
  }
}
