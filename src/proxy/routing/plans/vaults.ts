// The vaults, and records with the values that they have for references such as `{vault://env/name}`.
import type { JsonObject, Row } from '../../../base/json.ts'
import type { Logger } from '../../../base/logs/logger.ts'
import { checkConstraints } from '../../../model/checks/constraints.ts'
import { certificates } from '../../../model/entities/certificates.ts'
import type { NamedRow, Unchecked } from '../../../model/entity-rows.ts'
import type { Field, Fields } from '../../../model/schema.ts'
import { readReference, type VaultValue, withVaultValues } from '../../../model/secrets/vault-values.ts'
import { tableLimits } from '../router/table-limits.ts'
import { GroupedRows } from './grouped-rows.ts'

export interface VaultOptions {
  /** For references without a value. */
  readonly logger?: Pick<Logger, 'warn'> | undefined
  /** The setting `vault_env_prefix`. */
  readonly envPrefix?: string | undefined
}

export class Vaults extends GroupedRows {
  readonly #options: () => VaultOptions
  #filled = new WeakMap<JsonObject, JsonObject>()

  /** @param options  a function, so that an owner can make its vaults before its constructor runs */
  constructor(options: () => VaultOptions) {
    super(({ prefix }) => String(prefix), tableLimits.mapMax)
    this.#options = options
  }

  override insert(row: Row): void {
    super.insert(row)
    this.#filled = new WeakMap()
  }

  override remove(id: string): void {
    super.remove(id)
    this.#filled = new WeakMap()
  }

  /** Another object after each change. */
  get version(): object {
    return this.#filled
  }

  fillCertificate(row: Row): Row {
    return this.fill(row, certificates.fields, row)
  }

  /**
   * Returns the same object until a vault changes: connections and the state of plugins are kept by it.
   * Missing and invalid values are null, and logged once.
   * @param owner  the certificate or plugin that the record belongs to
   */
  fill(record: JsonObject, fields: Fields, owner: Unchecked<NamedRow>): JsonObject {
    let filled = this.#filled.get(record)
    if (!filled) {
      filled = withVaultValues(record, fields, (reference, field) => this.#readValid(reference, field, owner))
      this.#filled.set(record, filled)
    }
    return filled
  }

  /** Returns what a reference stands for on this node. */
  read(reference: string): VaultValue {
    return readReference(reference, (prefix) => this.list(prefix)[0], process.env, this.#options().envPrefix)
  }

  #readValid(
    reference: string,
    field: Field,
    { name = 'certificate', id }: Unchecked<NamedRow>,
  ): string | null {
    const { variable, value } = this.read(reference)
    if (value !== undefined && !checkConstraints(field, value)) return value
    this.#options().logger?.warn('a vault reference has no valid value', {
      reference,
      variable,
      of: name,
      id,
    })
    return null
  }
}
