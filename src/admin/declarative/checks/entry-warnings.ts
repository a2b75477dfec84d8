// Checks the entities declared in configuration files for settings that cannot work, and attaches a file and
// line to each warning.
import type { Row } from '../../../base/json.ts'
import { printPath } from '../../../model/checks/warnings.ts'
import type { GatewayModel } from '../../../model/model.ts'
import { CheckedRows, checkedKinds, type EntityWarning } from '../../../model/warnings/checked-rows.ts'
import { findEntityWarnings } from '../../../model/warnings/entity-warnings.ts'
import { describeExternalReference, type Entry, type ExternalReference, labelOf } from '../entry.ts'
import { type FileWarning, HostSuspicious, PathLiteral, ValueDoubtful } from '../errors.ts'
import type { Plan } from '../planning/plan.ts'
import { findMember, locationOf } from '../yaml/source-locations.ts'

const warningClasses = { 'path-literal': PathLiteral, 'host-suspicious': HostSuspicious }

export class EntryWarnings {
  readonly rows: CheckedRows
  readonly #entries = new Map<Row, Entry>()

  /** Checks files without a datastore. Entries may have no id yet, so their index serves as one. */
  static ofEntries(entries: readonly Entry[]): EntryWarnings {
    const entryIndexes = new Map(entries.map((entry, position) => [entry, position]))
    const idOf = (other: Entry | ExternalReference) =>
      'entity' in other ? String(entryIndexes.get(other) ?? labelOf(other)) : describeExternalReference(other)
    const rows = entries.map((entry) => {
      const references = [...entry.references].map(([field, other]) => [field, idOf(other)])
      return { entry, row: { ...entry.fields, ...Object.fromEntries(references), id: idOf(entry) } }
    })
    return new EntryWarnings((kind) => rows.filter(({ entry }) => entry.entity.name === kind))
  }

  constructor(rowsOf: Plan['rowsOf']) {
    for (const { row, entry } of checkedKinds.flatMap((kind) => rowsOf(kind)))
      if (entry) this.#entries.set(row, entry)
    this.rows = new CheckedRows({
      rowsOf: (kind) => rowsOf(kind).map(({ row }) => row),
      isWritten: (row) => this.#entries.has(row),
      nameOf: (route, subject) => this.#nameOf(route, subject),
    })
  }

  async find(model: GatewayModel): Promise<FileWarning[]> {
    return (await findEntityWarnings(this.rows, model)).map((warning) => this.#toFileWarning(warning))
  }

  #toFileWarning({ row, path, message, hint, code }: EntityWarning): FileWarning {
    const entry = this.#entries.get(row) as Entry
    const { source } = entry
    const member = findMember(source, ['url']) ?? findMember(source, path) ?? source
    const location = { ...locationOf(member), entity: labelOf(entry), field: printPath(path) }
    return new (code ? warningClasses[code] : ValueDoubtful)(message, location, hint)
  }

  #nameOf(route: Row, subject: Row): string {
    const entry = this.#entries.get(route)
    if (!entry) return String(route.name ?? route.id)
    const { file, line } = locationOf(entry.source)
    const isSameFile = entry.source.file === this.#entries.get(subject)?.source.file
    return `${route.name ? `${route.name} ` : ''}in line ${line}${isSameFile ? '' : ` of ${file}`}`
  }
}
