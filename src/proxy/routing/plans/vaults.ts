// The vaults, and records with the values that they have for references such as `{vault://env/name}`.

import { isDeepStrictEqual } from 'node:util'
import type { Json, JsonObject, Row } from '../../../base/json.ts'
import type { Logger } from '../../../base/logs/logger.ts'
import { isSealed } from '../../../base/sealed-row.ts'
import { type PemPair, pairKey, type VaultFiles } from '../../../base/vault-files.ts'
import { checkConstraints } from '../../../model/checks/constraints.ts'
import { isVaultReference } from '../../../model/checks/formats.ts'
import { certificates, pairFields } from '../../../model/entities/certificates.ts'
import type { NamedRow, Unchecked } from '../../../model/entity-rows.ts'
import type { Field, Fields } from '../../../model/schema.ts'
import {
  readReference,
  type VaultSources,
  type VaultValue,
  withVaultValues,
} from '../../../model/secrets/vault-values.ts'
import { tableLimits } from '../router/table-limits.ts'
import { GroupedRows } from './grouped-rows.ts'

export interface VaultOptions extends VaultSources {
  /** For references without a value. */
  readonly logger?: Pick<Logger, 'warn'> | undefined
}

export class Vaults extends GroupedRows {
  readonly #options: () => VaultOptions
  /** By the stored record. An entry of an earlier version may be outdated. */
  readonly #filled = new WeakMap<JsonObject, { readonly version: object; readonly record: JsonObject }>()
  #version: { readonly files: VaultFiles | undefined } | undefined
  #usesFiles = false
  /** The vaults whose configuration cannot be opened, by id. */
  readonly #sealed = new Map<string, Row>()

  /** @param options  a function, so that it can return newer files */
  constructor(options: () => VaultOptions) {
    super(({ prefix }) => String(prefix), tableLimits.mapMax)
    this.#options = options
  }

  override insert(row: Row): void {
    super.insert(row)
    if (isSealed(row.config)) this.#sealed.set(row.id as string, row)
    else this.#sealed.delete(row.id as string)
    this.#version = undefined
  }

  override remove(id: string): void {
    super.remove(id)
    this.#sealed.delete(id)
    this.#version = undefined
  }

  /** Another object after each change of a vault or a file. */
  get version(): object {
    const { files } = this
    if (!this.#version || this.#version.files !== files) this.#version = { files }
    return this.#version
  }

  get files(): VaultFiles | undefined {
    return this.#options().files
  }

  /** True once a reference to a file has been read. */
  get usesFiles(): boolean {
    return this.#usesFiles
  }

  /** Returns a vault to which `record` refers, and whose configuration cannot be opened. */
  findSealed(record: JsonObject): Row | undefined {
    if (this.#sealed.size === 0) return undefined
    const text = JSON.stringify(record)
    return this.#sealed.values().find(({ prefix }) => text.includes(`{vault://${prefix}/`))
  }

  /** Like `fill`. While the files of a certificate and its key do not fit, it has the former pair. */
  fillCertificate(row: Row): Row {
    // TLS refuses the references, as it does a damaged value. With null, clients would get another
    // certificate.
    if (this.findSealed(row)) return row
    return (
      this.#current(row) ??
      this.#keep(row, this.#withValues(this.#withFormerPairs(row), certificates.fields, row))
    )
  }

  /**
   * Returns the same object until one of its values changes: connections and the state of plugins are kept by
   * it. Missing and invalid values are null, and logged once for each version.
   * @param owner  the certificate or plugin that the record belongs to
   */
  fill(record: JsonObject, fields: Fields, owner: Unchecked<NamedRow>): JsonObject {
    return this.#current(record) ?? this.#keep(record, this.#withValues(record, fields, owner))
  }

  /** Returns the references in `record` that have no value, or one that their field refuses. */
  findLacking(record: JsonObject, fields: Fields = {}): string[] {
    const lacking: string[] = []
    withVaultValues(record, fields, (reference, field) => {
      const { value } = this.read(reference)
      if (value === undefined || checkConstraints(field, value)) lacking.push(reference)
      return reference
    })
    return lacking
  }

  /** Returns what a reference stands for on this node. */
  read(reference: string): VaultValue {
    if (this.findSealed({ reference })) return { variable: undefined, value: undefined }
    const found = readReference(reference, (prefix) => this.list(prefix)[0], process.env, this.#options())
    if (found.isFile) this.#usesFiles = true
    return found
  }

  /**
   * Returns a certificate and its key as the vaults have them, unchecked. It is undefined if neither is a
   * reference, or if one is missing.
   */
  readPair(row: Row, fields: (typeof pairFields)[number]): PemPair | undefined {
    const stored = fields.map((field) => row[field] ?? null)
    if (!stored.some(isVaultReference)) return undefined
    const read = (value: Json) => (isVaultReference(value) ? this.read(value as string).value : value)
    const [cert, key] = stored.map(read)
    return typeof cert === 'string' && typeof key === 'string' ? [cert, key] : undefined
  }

  #current(stored: JsonObject): JsonObject | undefined {
    const known = this.#filled.get(stored)
    return known?.version === this.version ? known.record : undefined
  }

  #keep(stored: JsonObject, filled: JsonObject): JsonObject {
    const former = this.#filled.get(stored)?.record
    const record = former && isDeepStrictEqual(former, filled) ? former : filled
    this.#filled.set(stored, { version: this.version, record })
    return record
  }

  #withFormerPairs(row: Row): Row {
    const previousPairs = this.files?.previousPairs
    if (!previousPairs?.size) return row
    let kept = row
    for (const fields of pairFields) {
      const pair = this.readPair(row, fields)
      const former = pair && previousPairs.get(pairKey(pair))
      if (former) kept = { ...kept, [fields[0]]: former[0], [fields[1]]: former[1] }
    }
    return kept
  }

  #withValues(record: JsonObject, fields: Fields, owner: Unchecked<NamedRow>): JsonObject {
    return withVaultValues(record, fields, (reference, field) => this.#readValid(reference, field, owner))
  }

  #readValid(
    reference: string,
    field: Field,
    { name = 'certificate', id }: Unchecked<NamedRow>,
  ): string | null {
    const { variable, value, cause } = this.read(reference)
    if (value !== undefined && !checkConstraints(field, value)) return value
    this.#options().logger?.warn('a vault reference has no valid value', {
      reference,
      variable,
      ...(cause && { cause }),
      of: name,
      id,
    })
    return null
  }
}
