import { counterTable } from '../../kit/limits/counter-table.ts'
import { periodCountsTable } from '../../kit/limits/period-limit.ts'

/**
 * The counter table of both the plugin for routes and the plugin for legacy Kong 0.8 APIs. Its migration
 * belongs to the latter, with which it was released.
 */
export const countsTable = counterTable(periodCountsTable)
