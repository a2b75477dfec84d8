// Base class of Troop's errors, with a subclass for each case that callers treat differently. Test `code`,
// never the message. docs/reference/errors.md explains the codes whose message is not enough.

export interface ErrorOptions {
  /** The original error, if it comes from another module. */
  readonly cause?: unknown
  /** A remedy, printed on its own line. */
  readonly hint?: string | undefined
  /** True if HTTP responses may contain the message. Default false. */
  readonly expose?: boolean
}

export class TroopError extends Error {
  /** Stable, in kebab-case, e.g. `datastore-away`. */
  readonly code: string
  readonly hint: string | undefined
  readonly expose: boolean

  constructor(code: string, message: string, options: ErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.name = new.target.name
    this.code = code
    this.hint = options.hint
    this.expose = options.expose ?? false
  }
}

/** A value in a row cannot be decrypted: it is damaged, or was encrypted with a key that this node lacks. */
export class RowUnopened extends TroopError {
  /** @param reason  the rest of a message that begins with the column's name */
  constructor(table: string, id: string, column: string, reason: string) {
    super('row-unopened', `${column} of the entity ${id} in ${table} ${reason}`, {
      hint: 'replace that entity using PUT, or delete it',
      expose: true,
    })
  }
}

/** Node adds this to errors about untrusted certificates, for which Troop has settings. */
const nodeCaAdvice = /; if the root CA is installed locally, try running Node\.js with +--use-system-ca/

/** The message with its causes, on one line. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const message = error.message.replace(nodeCaAdvice, '')
  const own = message || (error as NodeJS.ErrnoException).code || error.name
  // Node combines refused connections to several addresses in one error without a message.
  const causes =
    error instanceof AggregateError ? error.errors : error.cause === undefined ? [] : [error.cause]
  // Skips causes that the message already contains.
  return causes
    .map(describeError)
    .reduce((joined, cause) => (joined.includes(cause) ? joined : `${joined}: ${cause}`), own)
}

/** Code of a Troop, Node or Postgres error. */
export function codeOf(error: unknown): string | undefined {
  const code = (error as { code?: unknown } | null | undefined)?.code
  return typeof code === 'string' ? code : undefined
}
