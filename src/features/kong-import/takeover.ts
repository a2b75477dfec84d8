// The automatic import at startup, when Kong's tables are in the same database.
import { describeError } from '../../base/errors.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { noteExpectation } from '../../datastore/postgres/notes.ts'
import { asOutage } from '../../datastore/postgres/outage.ts'
import { GatewayNotEmpty, ImportRefused, KongNotFound, KongUnreadable } from './errors.ts'
import type { ImportRecord } from './import-record.ts'
import type { Finding } from './kong-reader.ts'
import { type Transfer, transferKong } from './transfer.ts'

/** The most findings shown for each severity. A container that restarts in a loop must not flood its log. */
const findingsShown = 20

const dryRun = '"troop config import-kong --dry-run"'

const nextStepsHint = '"troop config import-kong" repeats the import, and its --dry-run lists all errors'

/**
 * Imports Kong's tables of the same database, unless another process has filled the gateway or Kong is older
 * than 3.0. A rejected import is reported, and leaves the gateway as it was.
 * @returns true if it has imported
 * @throws an outage, after which the import stays due
 */
export async function autoImport(
  database: Database,
  options: Omit<Transfer, 'source' | 'onFinding'> & { readonly replaces: ImportRecord | undefined },
): Promise<boolean> {
  const { report, services, replaces } = options
  const findings = { warn: [] as string[], error: [] as string[] }
  // Each difference that needs action gets one line, so that no number of other warnings can hide it.
  const differences = new Map<string, string>()
  let hasOmissions = false
  const onFinding = ({ severity, text, difference }: Finding) => {
    if (severity === 'note' || (difference && differences.has(difference))) hasOmissions = true
    else if (difference) differences.set(difference, text)
    else if (findings[severity].length < findingsShown) findings[severity].push(text)
    else if (findings[severity].length === findingsShown)
      findings[severity].push(`and more, which ${dryRun} lists`)
  }
  try {
    const source = { options: database.options, schema: replaces?.schema ?? undefined }
    const { counts } = (await transferKong(database, { ...options, source, onFinding })).value
    if (replaces) report("Kong's tables have changed since the last import, so this one replaces it")
    for (const finding of [...differences.values(), ...findings.warn]) report(`Warning: ${finding}`)
    if (hasOmissions) report(`Note: ${dryRun} lists all differences from Kong, including minor ones`)
    services.logger.info("Kong's tables are imported", Object.fromEntries(counts))
    report(
      `Imported from Kong: ${[...counts].map(([name, count]) => `${name} ${count}`).join(', ') || 'no entities'}`,
    )
    return true
  } catch (error) {
    if (error instanceof GatewayNotEmpty) return false
    if (error instanceof KongNotFound) report(`Not imported: ${error.message}; ${error.hint}`)
    else if (error instanceof ImportRefused || error instanceof KongUnreadable) {
      const outage = asOutage(error.cause)
      if (outage) throw outage
      const hint = `${error.hint}; ${nextStepsHint}`
      report([`Not imported: ${describeError(error)}`, ...findings.error, hint].join('\n  '))
      services.logger.error("Kong's tables are not imported", { error, obstacles: findings.error, hint })
    } else throw error
    await noteExpectation(database.primary, 'import-refused')
    return false
  }
}
