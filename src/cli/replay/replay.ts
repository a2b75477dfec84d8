// `troop config replay`: compares each record of a request log with what configuration files would do.
import { TroopError } from '../../base/errors.ts'
import { isObject, type JsonObject, tryParseJson } from '../../base/json.ts'
import { jsonCost } from '../../base/parsing/json-cost.ts'
import type { ReadGateway } from '../config/read-gateway.ts'
import type { Printer } from '../printer.ts'
import { lineLengthMax, logName, readLines } from './log-lines.ts'
import { RecordComparer } from './record-comparer.ts'
import { type ReplayReport, ReplayTally } from './replay-tally.ts'
import { printReport } from './replay-text.ts'

/** Admits a line of real records at `lineLengthMax`, and keeps the command within 256 MB. */
const parseBytesMax = 40 * 2 ** 20

/** A shorter line cannot reach `parseBytesMax`, so it needs no estimate. */
const estimatedCharsMin = 2 ** 16

/** The reason for a line that may never have been a record, such as one of the node's own log. */
const foreignLine = 'not a log record'

export interface ReplayOptions {
  /** A path, or `-` for standard input. */
  readonly log: string
  readonly dir: string
  /** Must have no errors. */
  readonly files: ReadGateway
  /** The setting `vault_env_prefix`. */
  readonly envPrefix?: string | undefined
  readonly onProgress?: (records: number) => void
}

export interface Replay {
  readonly report: ReplayReport
  /** Set if no record could be judged, or if most were unreadable. */
  readonly error: TroopError | undefined
  print(printer: Printer): void
}

/** @throws {TroopError} `log-unreadable`, or `file-invalid` if an empty gateway would reject the files */
export async function replayLog({ log, dir, files, envPrefix, onProgress }: ReplayOptions): Promise<Replay> {
  const comparer = new RecordComparer(files, envPrefix)
  const tally = new ReplayTally()
  let number = 0
  for await (const lines of readLines(log, dir)) {
    for (const line of lines) {
      number++
      const records = line === null ? `longer than ${lineLengthMax / 2 ** 20} MiB` : parseRecords(line)
      if (typeof records === 'string') tally.addUnreadable(records, number)
      else for (const record of records) tally.add(await comparer.compare(record), record, number)
    }
    onProgress?.(tally.records)
  }
  const report = tally.report()
  const name = logName(log)
  return { report, error: errorOf(report, name), print: (printer) => printReport(printer, report, name) }
}

/**
 * A line has one record or a batch of http-log. It can have a prefix, as `docker compose logs` adds.
 * @returns  the records, or why the line is unreadable
 */
function parseRecords(line: string): readonly JsonObject[] | string {
  const start = line.startsWith('{') ? 0 : line.search(/(?:\[ *)?\{ *"/)
  if (start < 0) return line.trim() === '' ? [] : foreignLine
  const text = line.slice(start)
  if (text.length >= estimatedCharsMin && jsonCost(text) > parseBytesMax) return 'too large to parse'
  const value = tryParseJson(text)
  if (value === undefined) return 'not a complete log record'
  const records = Array.isArray(value) ? value : [value]
  // The records of stream routes have a session instead of a request.
  const isRecord = (one: unknown) => isObject(one) && (isObject(one.request) || isObject(one.session))
  return records.every(isRecord) ? records : foreignLine
}

function errorOf(report: ReplayReport, name: string): TroopError | undefined {
  const { records, same, different, unreadable_lines: unreadable, unreadable_reasons: reasons } = report
  const damaged = unreadable - (reasons.find(({ reason }) => reason === foreignLine)?.count ?? 0)
  if (records > 0 && damaged > records)
    return new TroopError(
      'log-unreadable',
      `cannot read ${name}: most of its records are damaged or too large`,
    )
  if (same + different > 0) return undefined
  if (records > 0) return new TroopError('nothing-judged', `no request in ${name} could be judged`)
  return new TroopError('nothing-judged', `${name} has no records of file-log or http-log`, {
    hint: "each line must be JSON, as from jq -c; nginx's access log and compression other than gzip do not work",
  })
}
