// The vault rows. Also resolves references such as `{vault://env/name}` in a record, and caches the result.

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
  /** Logs references that have no value. */
  readonly logger?: Pick<Logger, 'warn'> | undefined
}

export class Vaults extends GroupedRows {
  readonly #options: () => VaultOptions
  /**
   * Caches the resolved record, keyed by the stored record. An entry with an earlier version may be stale.
   */
  readonly #filled = new WeakMap<JsonObject, { readonly version: object; readonly record: JsonObject }>()
  #version: { readonly files: VaultFiles | undefined } | undefined
  #usesFiles = false
  /** The vaults whose configuration cannot be decrypted, by id. */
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

  /** A new object after each change of a vault or a file. */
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

  /** Returns a vault to which `record` refers, and whose configuration cannot be decrypted. */
  findSealed(record: JsonObject): Row | undefined {
    if (this.#sealed.size === 0) return undefined
    const text = JSON.stringify(record)
    return this.#sealed.values().find(({ prefix }) => text.includes(`{vault://${prefix}/`))
  }

  /**
   * Like `fill`. While the files of a certificate and its key do not match, the result has the previous pair.
   */
  fillCertificate(row: Row): Row {
    // Leave the references unresolved: TLS rejects them, like a damaged value. With null, clients would get a
    // different certificate.
    if (this.findSealed(row)) return row
    return (
      this.#getCached(row) ??
      this.#cache(row, this.#withValues(this.#withPreviousPairs(row), certificates.fields, row))
    )
  }

  /**
   * Resolves the vault references in a record. Returns the same object until one of its values changes,
   * because connection pools and plugin state are keyed by that object. Missing and invalid values are null,
   * and logged once for each version.
   * @param owner  the certificate or plugin that the record belongs to
   */
  fill(record: JsonObject, fields: Fields, owner: Unchecked<NamedRow>): JsonObject {
    return this.#getCached(record) ?? this.#cache(record, this.#withValues(record, fields, owner))
  }

  /** Returns the references in `record` that have no value, or a value that is invalid for their field. */
  findLacking(record: JsonObject, fields: Fields = {}): string[] {
    const lacking: string[] = []
    withVaultValues(record, fields, (reference, field) => {
      const { value } = this.read(reference)
      if (value === undefined || checkConstraints(field, value)) lacking.push(reference)
      return reference
    })
    return lacking
  }

  /** Returns the value of a reference on this node. */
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

  #getCached(stored: JsonObject): JsonObject | undefined {
    const known = this.#filled.get(stored)
    return known?.version === this.version ? known.record : undefined
  }

  #cache(stored: JsonObject, filled: JsonObject): JsonObject {
    const previous = this.#filled.get(stored)?.record
    const record = previous && isDeepStrictEqual(previous, filled) ? previous : filled
    this.#filled.set(stored, { version: this.version, record })
    return record
  }

  #withPreviousPairs(row: Row): Row {
    const previousPairs = this.files?.previousPairs
    if (!previousPairs?.size) return row
    let kept = row
    for (const fields of pairFields) {
      const pair = this.readPair(row, fields)
      const previous = pair && previousPairs.get(pairKey(pair))
      if (previous) kept = { ...kept, [fields[0]]: previous[0], [fields[1]]: previous[1] }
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
