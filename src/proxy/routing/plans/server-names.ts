// The names that certificates are for (Kong's SNIs).

import type { Row } from '../../../base/json.ts'
import { normalizeHostName } from '../../../base/net/host-name.ts'
import { tableLimits } from '../router/table-limits.ts'
import { GroupedRows } from './grouped-rows.ts'

/** Groups rows by their lowercase name, since stored names can differ only in case. */
export class ServerNames extends GroupedRows {
  constructor() {
    super(({ name }) => normalizeHostName(String(name)), tableLimits.mapMax)
  }

  /** Returns the most exact row for a name. A `*` matches one label. */
  find(serverName: string): { readonly row: Row; readonly exactness: number } | undefined {
    const name = normalizeHostName(serverName)
    const wildcards = [name.replace(/^[^.]*/, '*'), name.replace(/[^.]*$/, '*')]
    for (const [i, candidate] of [name, ...wildcards, '*'].entries()) {
      // Sort by id, so that all nodes choose the same row regardless of insertion order.
      const [row] = this.list(candidate).toSorted((a, b) => (String(a.id) < String(b.id) ? -1 : 1))
      if (row) return { row, exactness: [2, 1, 1, 0][i] as number }
    }
    return undefined
  }
}
