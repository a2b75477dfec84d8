// Collects the parts of exports and snapshots, for tests whose results fit into memory.
import { tmpdir } from 'node:os'
import type { RowBatchHandler } from '../../../src/admin/declarative/configuration-reader.ts'
import {
  type ExportOptions,
  exportGateway,
  type WriteText,
} from '../../../src/admin/declarative/export/export.ts'
import type { StoredRows } from '../../../src/admin/declarative/planning/matching.ts'
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import type { Keyring } from '../../../src/base/keyring.ts'
import { readSnapshot } from '../../../src/catalog/local-copy/copy-snapshot.ts'
import { exportCopy } from '../../../src/node/host/copy-export.ts'
import type { LoadedConfig } from '../../../src/settings/config.ts'

export async function withText<T>(
  run: (write: WriteText) => Promise<T>,
): Promise<T & { readonly text: string }> {
  const parts: string[] = []
  return { ...(await run((part) => void parts.push(part))), text: parts.join('') }
}

export async function exportRows(
  stored: StoredRows,
  options: Pick<ExportOptions, 'entities'> & Partial<ExportOptions>,
): Promise<string> {
  const scan = async (take: RowBatchHandler) => {
    for (const [kind, rows] of stored) await take(kind, rows)
  }
  const all = { tags: [], format: 'kong', nowMs: systemClock.now(), dir: tmpdir(), ...options } as const
  return (await withText((write) => exportGateway(all, scan, write))).text
}

export function exportWholeCopy(folder: string, config: LoadedConfig) {
  return withText((write) => exportCopy(folder, config, write))
}

export async function readWholeSnapshot(folder: string, clock: Clock, keyring: Keyring) {
  const rows = new Map<string, readonly Row[]>()
  const take = (table: string, page: readonly Row[]) => rows.set(table, [...(rows.get(table) ?? []), ...page])
  return { ...(await readSnapshot(folder, clock, keyring, take)), rows }
}
