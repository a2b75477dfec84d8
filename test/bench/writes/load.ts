// One kind of writes, which is a row of the results.
import type { Cluster } from './clusters.ts'

export interface Load {
  /** The name for `--only`. */
  readonly id: string
  readonly name: string
  /** The load is left out unless this program is installed. */
  readonly program?: string
  /**
   * If true, each measurement ("turn") applies one file, whose entities count as writes. Other turns last for
   * a fixed time.
   */
  readonly isFile?: true
  /** Resolves with undefined if the cluster cannot take this load. */
  prepare(cluster: Cluster, releases: AsyncDisposableStack): Promise<Writers | undefined>
}

export interface Writers {
  warmUp(writes: number): Promise<unknown>
  /** Makes `writes` writes, or fewer if `limitMs` passes first, and resolves with their number. */
  write(writes: number, limitMs?: number): Promise<number>
  /** Follows each `write`, and is not measured. */
  clear?(writes: number): Promise<void>
}
