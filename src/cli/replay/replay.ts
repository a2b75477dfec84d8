// `troop config replay`: compares each record of a request log with what configuration files would do.
import { TroopError } from '../../base/errors.ts'
import { isObject, type JsonObject, tryParseJson } from '../../base/json.ts'
import type { ReadGateway } from '../config/read-gateway.ts'
import type { Printer } from '../printer.ts'
import { lineLengthMax, logName, readLines } from './log-lines.ts'
import { RecordComparer } from './record-comparer.ts'
import { type ReplayReport, ReplayTally } from './replay-tally.ts'
import { printReport } from './replay-text.ts'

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
  /** Set if no record could be judged. */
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
      const records = line === null ? undefined : parseRecords(line)
      if (records) for (const record of records) tally.add(await comparer.compare(record), record, number)
      else if (line === null) tally.addUnreadable(`longer than ${lineLengthMax / 2 ** 20} MiB`, number)
      else if (line.trim() !== '') tally.addUnreadable('not a complete log record', number)
    }
    onProgress?.(tally.records)
  }
  const report = tally.report()
  const name = logName(log)
  return { report, error: errorOf(report, name), print: (printer) => printReport(printer, report, name) }
}

/** A line has one record or a batch of http-log. It can have a prefix, as `docker compose logs` adds. */
function parseRecords(line: string): readonly JsonObject[] | undefined {
  const start = line.startsWith('{') ? 0 : line.search(/(?:\[ *)?\{ *"/)
  const value = start < 0 ? undefined : tryParseJson(line.slice(start))
  const records = Array.isArray(value) ? value : [value]
  // The records of stream routes have a session instead of a request.
  const isRecord = (one: unknown) => isObject(one) && (isObject(one.request) || isObject(one.session))
  return records.every(isRecord) ? records : undefined
}

function errorOf({ records, same, different }: ReplayReport, name: string): TroopError | undefined {
  if (same + different > 0) return undefined
  if (records > 0) return new TroopError('nothing-judged', `no request in ${name} could be judged`)
  return new TroopError('nothing-judged', `${name} has no records of file-log or http-log`, {
    hint: "each line must be JSON, as from jq -c; nginx's access log and compression other than gzip do not work",
  })
}
