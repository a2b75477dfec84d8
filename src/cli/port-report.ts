// Who uses the ports that a node needs.
import { listeningProcess, processName } from '../base/os/process.ts'
import type { TakenPort } from '../node/host/errors.ts'
import { tableLines } from './table.ts'

/** @param path  of the configuration file */
export async function takenPortLines(
  ports: readonly TakenPort[],
  path: string | undefined,
): Promise<string[]> {
  const rows = await Promise.all(
    ports.map(async ({ setting, address, code }) => {
      const pid =
        code === 'EADDRINUSE' ? await listeningProcess(Number(address.split(':').at(-1))) : undefined
      const program = pid === undefined ? undefined : await processName(pid)
      return { setting, address, program, user: program ? `${program}, process ${pid}` : code }
    }),
  )
  const programs = new Set(rows.flatMap(({ program }) => program ?? []))
  const columns = (['setting', 'address', 'user'] as const).map((name) => ({
    title: '',
    cell: (row: (typeof rows)[number]) => row[name],
  }))
  return [
    `${ports.length === 1 ? '1 address is' : `${ports.length} addresses are`} in use.`,
    '',
    ...tableLines(rows, columns, { heading: false }).map((line) => `  ${line}`),
    `  Stop ${[...programs].join(' and ') || 'what listens there'}, or set other addresses${path ? ` in ${path}` : ''}`,
  ]
}
