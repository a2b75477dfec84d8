// Writes the changes that Postgres has lost in a restore or failover to a file in the working directory, in
// the form of `GET /cluster/events` and without secrets. Each file is a problem of the node until an operator
// has read and removed it.
import { closeSync, existsSync, openSync, readdirSync, readSync } from 'node:fs'
import { rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import type { Redaction } from '../../admin/server/redaction.ts'
import { systemClock } from '../../base/clock.ts'
import type { Difference } from '../../catalog/local-copy/copy-comparer.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import type { RowProblem } from '../../reports/row-problem.ts'
import { gatewayPluginOptions } from '../host/admin-plugins.ts'
import type { WorkingDir } from '../host/working-dir.ts'
import type { Loss } from './lost-changes.ts'

/** A report can have tens of megabytes, and a datastore that is restored every night causes one each time. */
const filesKept = 20

const reportName = /^lost-changes-.+Z\.json$/
/** A node that is killed while it writes a report leaves such a file. */
const draftName = /^lost-changes-.+Z\.json\.part$/

/** The beginning of a complete report. One stored by 0.4.0 has the second form. */
const completeStart = /^{\s*("complete": true|"unknown_until": null)/

/** The differences are written in parts of about this many characters, since there may be millions. */
const partLength = 2 ** 16

export class LostChangesFiles {
  readonly #directory: string
  readonly #plugins: () => readonly Plugin[]
  /** The oldest first. Some may have been removed since. */
  #files: string[]

  constructor(dir: WorkingDir, plugins: () => readonly Plugin[]) {
    this.#directory = dirname(dir.logFile)
    this.#plugins = plugins
    const names = existsSync(this.#directory) ? readdirSync(this.#directory) : []
    for (const name of names.filter((name) => draftName.test(name)))
      rm(join(this.#directory, name)).catch(() => undefined)
    // The names sort by time.
    this.#files = names
      .filter((name) => reportName.test(name))
      .sort()
      .map((name) => join(this.#directory, name))
  }

  get problems(): readonly RowProblem[] {
    this.#files = this.#files.filter((file) => existsSync(file))
    return this.#files.map((file) => ({
      entity: 'datastore',
      id: basename(file),
      name: null,
      field: null,
      closes: false,
      reason: `Postgres has lost changes, so a revoked key may work again; ${adviceFor(file)}, then remove ${file}`,
    }))
  }

  /** Returns the path of the file. */
  async save(loss: Loss): Promise<string> {
    const { redaction } = gatewayPluginOptions(this.#plugins())
    const time = new Date(systemClock.now()).toISOString().replaceAll(':', '')
    const file = join(this.#directory, `lost-changes-${time}.json`)
    const draft = `${file}.part`
    try {
      await writeFile(draft, reportText(loss, redaction), { mode: 0o600, flush: true })
      await rename(draft, file)
    } finally {
      await rm(draft, { force: true })
    }
    this.#files.push(file)
    // The report is saved even if an old one cannot be removed.
    for (const old of this.#files.splice(0, this.#files.length - filesKept))
      await rm(old).catch(() => undefined)
    return file
  }
}

/** Yields the report as JSON, with one line for each difference. */
async function* reportText(loss: Loss, redaction: Redaction): AsyncGenerator<string> {
  const { isComplete: complete, unknownUntil, nodes, differences } = loss
  const changes = loss.changes.map((change) => redaction.show(change))
  const text = JSON.stringify(
    { complete, unknown_until: unknownUntil, nodes, changes, differences: null },
    null,
    2,
  )
  if (!differences) return yield `${text}\n`
  let part = `${text.slice(0, text.lastIndexOf('null'))}[`
  let separator = ''
  for await (const difference of differences) {
    part += `${separator}\n    ${JSON.stringify(showDifference(difference, redaction))}`
    separator = ','
    if (part.length < partLength) continue
    yield part
    part = ''
  }
  yield `${part}\n  ]\n}\n`
}

/** A difference is masked like an event, but has no position in the log. */
function showDifference(difference: Difference, redaction: Redaction): object {
  const event = { ...difference, position: 0, first: 0, digest: '', at: 0, actor: null }
  const { entity, operation, changed, old, new: row } = redaction.show(event)
  return { entity, operation, changed, old, new: row }
}

function adviceFor(file: string): string {
  if (completeStart.test(readStart(file))) return 'reapply them'
  return (
    "this list is incomplete, so also check the other nodes' lists and your own records; reapply the " +
    'changes'
  )
}

/** Returns an empty string if the file cannot be read. */
function readStart(file: string): string {
  const bytes = Buffer.alloc(64)
  try {
    using stack = new DisposableStack()
    return bytes.toString('utf8', 0, readSync(stack.adopt(openSync(file, 'r'), closeSync), bytes))
  } catch {
    return ''
  }
}
