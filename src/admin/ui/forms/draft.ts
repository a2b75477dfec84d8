// The state of a row while it is being edited. It keeps typed input separate from stored values, so a write
// sends only the changed fields, and the changes can be applied on top of someone else's.
import { batch, computed, signal } from '@preact/signals'
import type { Json, Row } from '../../../base/json.ts'
import type { FormHint } from '../../../reports/form-hints.ts'
import type { Kind } from '../kinds.ts'
import { asFailure, type Reply, request } from '../state/admin-client.ts'
import { after } from '../state/clock.ts'
import { type Difference, differenceOf, isSame, labelOf, mask } from '../words/differences.ts'
import { type FieldErrors, fieldErrorsOf } from './field-errors.ts'
import {
  type Box,
  boxesOf,
  formatValue,
  type Notation,
  notationOf,
  parseBoxes,
  parseText,
  TextInvalid,
} from './field-text.ts'
import { type FormField, rowOf, ttlField, valueAt, withValueAt } from './form-field.ts'
import { describeReferences, formatReference, parseReference } from './reference-text.ts'
import { readFields, readHint } from './schema.ts'

/**
 * Replaces a typed secret that was dropped during a sign-in redirect. It shows as an error, since saving
 * without it would generate a different secret.
 */
const lostSecret = { text: '', notation: undefined, isLost: true } as const

/**
 * The input of one field: typed text, one text box per element, or a picked value. Text keeps its notation
 * (see field-text.ts) when the stored value changes.
 */
export type Entry =
  | { readonly text: string; readonly notation?: Notation }
  | typeof lostSecret
  | { readonly boxes: readonly Box[] }
  | { readonly value: Json }

interface Version {
  readonly row: Row
  /** The row's ETag. */
  readonly tag: string
}

/** The part of a draft that is saved across a sign-in redirect. It contains no secrets. */
export interface TypedDraft {
  readonly plugin: string | undefined
  readonly id: string | undefined
  readonly tag: string | undefined
  readonly entries: Readonly<Record<string, Entry>>
  /** The stored values that the entries replace, by path. */
  readonly replaced: Row
}

/** Pause in typing after which the Admin API checks the row. */
const checkDelayMs = 300

/** Validation does not look up other rows, so any id can serve as a reference. */
const placeholderReference = { id: '00000000-0000-4000-8000-000000000000' }

const defaultPorts: Readonly<Record<string, number>> = { http: 80, grpc: 80, https: 443, grpcs: 443 }

export class Draft {
  readonly kind: Kind
  readonly fields: readonly FormField[]
  /** Name of the plugin, for a plugin configuration. */
  readonly plugin: string | undefined
  readonly hint: FormHint | undefined
  /** Undefined for a new row. */
  readonly stored = signal<Version | undefined>(undefined)
  /** By path. */
  readonly entries = signal<Readonly<Record<string, Entry>>>({})
  /** The newer version, after a write was rejected because of it. */
  readonly conflict = signal<Version | undefined>(undefined)
  /** The path to which a new row is posted. */
  readonly #list: string
  readonly #serverErrors = signal<FieldErrors>({})
  /** Until it is submitted, a new row shows no errors about fields that are still to be filled in. */
  readonly #wasSubmitted = signal(false)
  /** The body of the last successful write. */
  #sent: Row = {}
  #cancelCheck: (() => void) | undefined

  /** @param item  id or name of a stored row; undefined for a new one */
  static async open(kind: Kind, list: string, item: string | undefined, newPlugin?: string): Promise<Draft> {
    const stored = item === undefined ? undefined : await readVersion(kind, `${list}/${item}`)
    const plugin = kind.entity === 'plugins' ? String(stored?.row.name ?? newPlugin) : undefined
    const [fields, hint] = await Promise.all([readFields(kind, plugin, stored?.row), readHint(kind, plugin)])
    const draft = new Draft(kind, list, { fields, plugin, hint })
    draft.stored.value = stored
    return draft
  }

  /** If someone has changed a typed field meanwhile, the draft keeps the old value, so a save shows both. */
  static async restore(kind: Kind, list: string, typed: TypedDraft): Promise<Draft> {
    const draft = await Draft.open(kind, list, typed.id, typed.plugin)
    const current = draft.stored.peek()?.row
    const replaced = Object.entries(typed.replaced)
    if (current && typed.tag && replaced.some(([path, value]) => !isSame(valueAt(current, path), value))) {
      const row = replaced.reduce((row, [path, value]) => withValueAt(row, path, value), current)
      draft.stored.value = { row, tag: typed.tag }
    }
    draft.entries.value = typed.entries
    return draft
  }

  private constructor(
    kind: Kind,
    list: string,
    { fields, plugin, hint }: Pick<Draft, 'fields' | 'plugin' | 'hint'>,
  ) {
    this.kind = kind
    this.#list = list
    this.fields = fields
    this.plugin = plugin
    this.hint = hint
  }

  /** The values that differ from the stored ones, or from the defaults; and the texts that can't be read. */
  readonly #parsed = computed(() => {
    const changed = new Map<string, Json>()
    const errors: Record<string, string> = {}
    for (const field of this.fields) {
      const entry = this.entries.value[field.path]
      if (entry && 'isLost' in entry) {
        errors[field.path] = 'Enter this value again. Secrets are not kept while you sign in.'
        continue
      }
      const before = this.#baseOf(field)
      // Re-entering the same TTL extends the expiry, so it counts as a change.
      const isRenewed = field === ttlField && before !== null
      if (!entry || (!isRenewed && 'text' in entry && entry.text === this.#format(field, before))) continue
      try {
        const value = this.#parse(field, entry)
        if (value === null && before !== null && field.auto)
          throw new TextInvalid('This field cannot be empty')
        if (isRenewed || !isSame(value, before)) changed.set(field.path, value)
      } catch (error) {
        if (!(error instanceof TextInvalid)) throw error
        errors[field.path] = `${error.message}.`
      }
    }
    return { changed, errors }
  })

  readonly errors = computed((): FieldErrors => {
    const showsAll = this.stored.value !== undefined || this.#wasSubmitted.value
    const serverErrors = Object.entries(this.#serverErrors.value).filter(
      ([path]) => showsAll || path in this.entries.value,
    )
    return { ...Object.fromEntries(serverErrors), ...this.#parsed.value.errors }
  })

  /** By path. */
  readonly differences = computed(() => {
    const { changed } = this.#parsed.value
    const fields = this.fields.filter(({ path }) => changed.has(path))
    return new Map(
      fields.map((field) => [field.path, maskedDifference(field, this.#baseOf(field), this.valueOf(field))]),
    )
  })

  get isChanged(): boolean {
    const { changed, errors } = this.#parsed.value
    return changed.size > 0 || Object.keys(errors).length > 0
  }

  get typed(): TypedDraft {
    const { changed, errors } = this.#parsed.value
    const stored = this.stored.value
    const fields = this.fields.filter(({ path }) => changed.has(path) || path in errors)
    const entryOf = ({ path, encrypted }: FormField) => (encrypted ? lostSecret : this.entries.value[path])
    const compared = fields.filter((field) => !field.encrypted && field !== ttlField)
    return {
      plugin: this.plugin,
      id: stored && String(stored.row.id),
      tag: stored?.tag,
      entries: Object.fromEntries(fields.map((field) => [field.path, entryOf(field) as Entry])),
      replaced: Object.fromEntries(compared.map((field) => [field.path, this.#baseOf(field)])),
    }
  }

  /** Whether the row is disabled in the form, which may not be saved yet. */
  get isDisabled(): boolean {
    return this.fields.some((field) => field.path === 'enabled' && this.valueOf(field) === false)
  }

  /** The protocols of a route or a plugin, as currently shown in the form. */
  get protocols(): readonly Json[] {
    return this.fields
      .filter(({ path }) => path === 'protocols')
      .flatMap((field) => this.valueOf(field) ?? [])
  }

  get path(): string {
    return `${this.#list}/${this.stored.value?.row.id}`
  }

  /** Returns what differs between two versions of the row. */
  compare(before: Row | null, next: Row): Difference[] {
    return this.fields.flatMap((field) => {
      const [old, value] = [
        before ? valueAt(before, field.path) : (field.default ?? null),
        valueAt(next, field.path),
      ]
      const wasSent = field.path in this.#sent
      const isTtlCountdown = field === ttlField && !wasSent && value !== null && Number(value) < Number(old)
      if (isSame(old, value) || isTtlCountdown) return []
      // The author of a new credential needs the secret that the gateway has generated.
      const isShown = !before && !wasSent && this.kind.secrets?.includes(field.path)
      return maskedDifference(isShown ? { ...field, encrypted: false } : field, before && old, value)
    })
  }

  labelOf(path: string): string {
    return this.fields.find((field) => field.path === path)?.label ?? labelOf(path)
  }

  valueOf(field: FormField): Json {
    const { changed } = this.#parsed.value
    return changed.has(field.path) ? (changed.get(field.path) ?? null) : this.#baseOf(field)
  }

  textOf(field: FormField): string {
    const entry = this.entries.value[field.path]
    return entry && 'text' in entry ? entry.text : this.#format(field, this.valueOf(field))
  }

  boxesOf(field: FormField): readonly Box[] {
    const entry = this.entries.value[field.path]
    return entry && 'boxes' in entry ? entry.boxes : boxesOf(this.valueOf(field))
  }

  notationOf(field: FormField): Notation {
    const entry = this.entries.value[field.path]
    if (entry && 'boxes' in entry) return 'boxes'
    return (entry && 'text' in entry && entry.notation) || notationOf(field, this.#baseOf(field))
  }

  set(path: string, entry: Entry): void {
    const field = this.fields.find((one) => one.path === path)
    const kept = field && 'text' in entry ? { notation: this.notationOf(field), ...entry } : entry
    const movesPort =
      this.kind.entity === 'services' && path === 'protocol' && this.#valueAt('port') === this.#defaultPort
    this.entries.value = { ...this.entries.value, [path]: kept }
    if (movesPort && this.#defaultPort) this.set('port', { text: String(this.#defaultPort) })
    this.#cancelCheck?.()
    this.#cancelCheck = after(checkDelayMs, () => void this.check().catch(() => undefined))
  }

  /** The port of a service follows its protocol, unless the user has chosen another port. */
  get #defaultPort(): number | undefined {
    return defaultPorts[String(this.#valueAt('protocol'))]
  }

  #valueAt(path: string): Json {
    const field = this.fields.find((one) => one.path === path)
    return field ? this.valueOf(field) : null
  }

  /** Drops what was typed, and takes the newer version if there is one. */
  discard(): void {
    batch(() => {
      this.acceptConflict()
      this.entries.value = {}
      this.#serverErrors.value = {}
      this.#wasSubmitted.value = false
    })
  }

  acceptConflict(): void {
    // Drop input that was typed and then reverted, or it would count as a change to the newer version.
    const { changed, errors } = this.#parsed.value
    const entries = Object.entries(this.entries.value).filter(([path]) => changed.has(path) || path in errors)
    this.entries.value = Object.fromEntries(entries)
    this.stored.value = this.conflict.value ?? this.stored.value
    this.conflict.value = undefined
  }

  /** Reloads the row to pick up changes by others, unless the form has been edited. */
  async refresh(): Promise<void> {
    const before = this.stored.peek()
    if (!before || this.isChanged) return
    const version = await readVersion(this.kind, this.path)
    if (this.isChanged || this.stored.peek() !== before || version.tag === before.tag) return
    this.discard()
    this.stored.value = version
  }

  /**
   * Resolves to true, and sets `conflict`, if someone else has changed the row.
   * @throws {RequestFailed}
   */
  async isStale(): Promise<boolean> {
    const before = this.stored.peek()
    const version = before && (await readVersion(this.kind, this.path))
    if (version?.tag !== before?.tag) this.conflict.value = version
    return version?.tag !== before?.tag
  }

  /**
   * Sets `conflict` to the stored row with this id.
   * @throws {RequestFailed}
   */
  async readConflict(id: string): Promise<void> {
    this.conflict.value = await readVersion(this.kind, `${this.#list}/${id}`)
  }

  /**
   * Lets the Admin API check the row. Resolves to false if it has errors.
   * @throws {RequestFailed}
   */
  async check(isSubmitted = false): Promise<boolean> {
    this.#cancelCheck?.()
    const entries = this.entries.peek()
    const values = this.fields
      .filter((field) => field !== ttlField)
      .filter((field) => this.#parsed.value.changed.has(field.path) || this.#isStored(field))
      .map((field) =>
        this.#pathAndValueToWrite(
          field,
          field.type === 'foreign' ? this.valueOf(field) && placeholderReference : this.valueOf(field),
        ),
      )
    const fixed = {
      ...this.#fixedName,
      ...(this.kind.owner && { [this.kind.owner]: placeholderReference }),
    }
    const body = { ...rowOf(values), ...fixed }
    const errors = await request('POST', `/schemas/${this.kind.entity}/validate`, { body }).then(
      () => ({}),
      (error) => this.#errorsOf(error),
    )
    if (isSubmitted) this.#wasSubmitted.value = true
    if (entries === this.entries.peek()) this.#serverErrors.value = errors
    return Object.keys({ ...errors, ...this.#parsed.value.errors }).length === 0
  }

  /**
   * Resolves to undefined after a conflict or errors of fields.
   * @param given  values that override those in the form
   * @throws {RequestFailed} for other failures
   */
  async save(given: Row = {}): Promise<Reply<Row> | undefined> {
    const before = this.stored.peek()
    const changed = this.fields.filter(({ path }) => this.#parsed.value.changed.has(path))
    const body = {
      ...rowOf(changed.map((field) => this.#pathAndValueToWrite(field, this.valueOf(field)))),
      ...given,
    }
    try {
      const reply = before
        ? await request<Row>('PATCH', this.path, { body, headers: { 'If-Match': before.tag } })
        : await request<Row>('POST', this.#list, {
            body: { ...body, ...this.#fixedName },
          })
      this.#sent = body
      this.discard()
      this.stored.value = versionOf(reply)
      return reply
    } catch (error) {
      if (asFailure(error).status === 412) await this.readConflict(String(before?.row.id))
      else this.#serverErrors.value = this.#errorsOf(error)
      return undefined
    }
  }

  /**
   * Resolves with the headers of the response.
   * @throws {RequestFailed} also if someone else has changed the row
   */
  async remove(): Promise<Headers> {
    return (await request('DELETE', this.path, { headers: { 'If-Match': this.stored.peek()?.tag ?? '' } }))
      .headers
  }

  /** The name of a plugin decides which fields there are, so the form has no control for it. */
  get #fixedName(): Row {
    return this.plugin ? { name: this.plugin } : {}
  }

  /**
   * False in a new row, and within a record that is unset. The Admin API gives such fields their defaults.
   */
  #isStored({ path }: FormField): boolean {
    const row = this.stored.peek()?.row
    const end = path.lastIndexOf('.')
    return row !== undefined && (end === -1 || valueAt(row, path.slice(0, end)) !== null)
  }

  /** An optional record whose fields are all empty is written as unset, since it may require some of them. */
  #pathAndValueToWrite(
    { path, optionalRecords = [] }: FormField,
    value: Json,
  ): readonly [path: string, value: Json] {
    const isEmpty = (record: string) =>
      this.fields.every((field) => !field.optionalRecords?.includes(record) || this.valueOf(field) === null)
    return [optionalRecords.find(isEmpty) ?? path, value]
  }

  #baseOf(field: FormField): Json {
    const row = this.stored.value?.row
    return row ? valueAt(row, field.path) : (field.default ?? null)
  }

  #format(field: FormField, value: Json): string {
    return field.type === 'foreign'
      ? formatReference(field, value)
      : formatValue(field, value, this.notationOf(field))
  }

  /** @throws {TextInvalid} */
  #parse(field: FormField, entry: Entry): Json {
    if ('value' in entry) return entry.value
    if ('boxes' in entry) return parseBoxes(field, entry.boxes)
    return field.type === 'foreign'
      ? parseReference(field, entry.text)
      : parseText(field, entry.text, this.notationOf(field))
  }

  /** @throws the request's error, unless it is a validation error or a conflict */
  #errorsOf(error: unknown): FieldErrors {
    const failure = asFailure(error)
    if (![400, 409].includes(failure.status)) throw failure
    return fieldErrorsOf(
      failure,
      new Map(
        this.fields.map((field) => [field.path, this.notationOf(field) === 'boxes' ? 'entry' : 'line']),
      ),
    )
  }
}

async function readVersion({ query = '' }: Kind, path: string): Promise<Version> {
  return versionOf(await request('GET', path + query))
}

function versionOf({ body, headers }: Reply<Row>): Version {
  // A proxy that compresses responses makes the tag a weak one.
  return { row: body, tag: headers.get('ETag')?.replace(/^W\//, '') ?? '' }
}

function maskedDifference(field: FormField, before: Json, next: Json): Difference {
  const shown = (value: Json): Json => {
    if (field.encrypted) return value && mask
    if (value && notationOf(field, value) === 'addresses')
      return formatValue(field, value, 'addresses').split('\n')
    return describeReferences(field, value)
  }
  return {
    ...differenceOf(field.path, shown(before), shown(next)),
    ...(field.label && { label: field.label }),
  }
}
