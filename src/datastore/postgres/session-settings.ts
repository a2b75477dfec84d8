// Applies server settings to every statement. Behind a pooler such as PgBouncer, each transaction may run
// in another session of the server, which other programs use too. There, settings must begin and end with a
// transaction.
import pg from 'pg'
import { codeOf, describeError } from '../../base/errors.ts'
import { choosePlacement, type Placement, type Schemas, schemasQuery } from './placement.ts'
import { isStalePreparation, PreparedStatements } from './prepared-statements.ts'
import { beginOf, type Statement, sendStatement } from './statement.ts'

/** Null stands for the value that a new session has. */
export type Settings = Readonly<Record<string, string | number | null>>

export interface SchemaUse {
  /** The first schema of the search path, whether Troop has set that or not. */
  readonly schema: string | undefined
  /**
   * True if the session uses this schema only because it was used before (`DatabaseOptions.formerSchema`).
   */
  readonly isSchemaKept: boolean
}

type Scope = 'session' | 'transaction'

const unknownSetting = '42704'

const sessionSchemaQuery = 'select current_schema() as name'

/** pg_dump forbids views in its session, and triggers read views. Postgres before 15.8 lacks the setting. */
const allowViews = `case when current_setting('restrict_nonsystem_relation_kind', true) <> ''
  then set_config('restrict_nonsystem_relation_kind', null, true) end`

/**
 * True if the settings of the server, the database or the role forbid writes, whatever another program has
 * set in the session.
 */
export const isConfiguredReadOnly = `set_config('default_transaction_read_only', null, true)::boolean`

/** SQL cannot raise an error, so `checkReadOnly` reads this setting, which does not exist. */
const leftReadOnly = 'troop.session_was_left_read_only'

/**
 * Makes the transaction read-only if the server's configuration requires it, and fails if only the session is
 * read-only.
 */
const checkReadOnly = `case when ${isConfiguredReadOnly} then set_config('transaction_read_only', 'on', true)
  when current_setting('transaction_read_only')::boolean and not pg_is_in_recovery()
  then current_setting('${leftReadOnly}') end`

/**
 * Must precede every query, so it cannot have a condition, and a standby rejects it. It ends with the
 * transaction even without `local`, which would log a warning outside of `begin`.
 */
const allowWrites = 'set transaction_read_only = off'

/** For statements without `begin`: a default that is set within their transaction comes too late. */
const readCommitted = `set transaction_isolation = 'read committed'`

export class SessionSettings {
  readonly #client: pg.Client
  readonly #settings: Settings
  readonly #previousSchema: string | undefined
  #placement: Placement
  #use: SchemaUse = { schema: undefined, isSchemaKept: false }
  #isPooled = false
  /**
   * Undefined behind a pooler, and once a prepared statement was stale, which would otherwise happen again.
   */
  #prepared: PreparedStatements | undefined = new PreparedStatements()
  /**
   * True from a failure of `checkReadOnly` until any other error, since the server may be a standby by then.
   */
  #sendsAllowWrites = false

  /** @param schema  the only schema in the search path, unless it has Kong's tables */
  constructor(client: pg.Client, settings: Settings, schema?: string, formerSchema?: string) {
    this.#previousSchema = formerSchema
    this.#client = client
    this.#settings = settings
    this.#placement = { schema }
  }

  /** The schema that `apply` has chosen. */
  get placement(): Placement {
    return this.#placement
  }

  get schemaUse(): SchemaUse {
    return this.#use
  }

  /** True if `apply` has found a pooler between the client and the server. */
  get isPooled(): boolean {
    return this.#isPooled
  }

  /**
   * Changes the session if it belongs to this client alone. A pooler is detected by the process id in its
   * handshake, which it must invent, since it has not chosen a session yet. Only a database with Kong's
   * tables costs a second round trip.
   */
  async apply(): Promise<void> {
    if (Object.keys(this.#settings).length === 0) return
    const { processID } = this.#client as pg.Client & { processID: number | null }
    const change = () => `${this.#setConfig('session')} where pg_backend_pid() = ${processID}`
    const results: unknown = await this.#client
      .query(
        `${sessionSchemaQuery}; ${setConfig({ search_path: null }, 'transaction')}; ${schemasQuery}; ${change()}`,
      )
      .catch((error) => this.#ignoreIfOldServer(error))
    if (results === undefined) return
    const [session, , schemas, changed] = results as [
      pg.QueryResult,
      unknown,
      pg.QueryResult<Schemas>,
      pg.QueryResult,
    ]
    this.#isPooled = changed.rows.length === 0
    if (this.#isPooled) this.#prepared = undefined
    const { schema: configured } = this.#placement
    this.#chooseSchema(schemas.rows[0] as Schemas, session.rows[0].name)
    if (this.#placement.schema !== configured) await this.#client.query(change())
  }

  /** A search path can depend on the user, and another schema would be empty or belong to another cluster. */
  #chooseSchema(schemas: Schemas, sessionSchema: string | null): void {
    const chosen = choosePlacement(schemas, this.#placement.schema, sessionSchema)
    const schema = chosen.schema ?? schemas.path[0]
    const kept = schemas.ofTroop.find((name) => name === this.#previousSchema && name !== schema)
    this.#placement = kept ? { schema: kept } : chosen
    this.#use = { schema: kept ?? schema, isSchemaKept: kept !== undefined }
  }

  /**
   * pg reports an error before it detects that the transaction has failed, and then only a rollback can run.
   */
  beginsTransaction(text: string): boolean {
    return this.#client.getTransactionStatus() === 'I' && text !== 'rollback'
  }

  /**
   * Runs a statement under the settings, in one round trip. Several statements return an array of results.
   * @param precondition  a statement that runs first in the same transaction, and whose result is dropped
   */
  async query(statement: Statement, precondition?: string): Promise<unknown> {
    const preconditions = precondition ? [precondition] : []
    if (!this.beginsTransaction(statement.text)) return this.#queryAfter([], statement)
    if (this.#isPooled) return this.#beginPooled(statement, preconditions)
    if (this.#prepared?.isFull) await this.#dropPrepared()
    try {
      return await this.#queryAfter(preconditions, statement)
    } catch (error) {
      if (!isStalePreparation(error)) throw error
      if (beginOf(statement)) await this.#client.query('rollback')
      return this.#queryAfter(preconditions, statement)
    }
  }

  async #dropPrepared(): Promise<void> {
    await this.#client.query('deallocate all')
    this.#prepared = new PreparedStatements()
  }

  /** Takes a second attempt when it first meets a session that another program has left read-only. */
  async #beginPooled(statement: Statement, preconditions: readonly string[]): Promise<unknown> {
    const settings = `${this.#setConfig('transaction')}, ${allowViews}`
    const begin = beginOf(statement)
    if (begin?.includes('read only')) return this.#queryAfter([settings, ...preconditions], statement)
    const preludes = [`${settings}, ${checkReadOnly}`, ...preconditions]
    if (!begin) preludes.unshift(readCommitted)
    try {
      return await this.#queryAfter(this.#sendsAllowWrites ? [allowWrites, ...preludes] : preludes, statement)
    } catch (error) {
      this.#sendsAllowWrites = codeOf(error) === unknownSetting && describeError(error).includes(leftReadOnly)
      if (!this.#sendsAllowWrites) throw error
      if (begin) await this.#client.query('rollback')
      return this.#queryAfter([allowWrites, ...preludes], statement)
    }
  }

  async #queryAfter(preludes: readonly string[], statement: Statement): Promise<unknown> {
    try {
      return await sendStatement(this.#client, preludes, statement, this.#prepared)
    } catch (error) {
      if (isStalePreparation(error)) this.#prepared = undefined
      throw error
    }
  }

  /**
   * An old server lacks some settings. Its session must open, so that `requirePostgres15` can report the real
   * problem.
   */
  async #ignoreIfOldServer(error: unknown): Promise<undefined> {
    if (codeOf(error) !== unknownSetting) throw error
    const { rows } = await this.#client.query(
      `select current_setting('server_version_num')::int < 150000 as old`,
    )
    if (!rows[0].old) throw error
  }

  /** Always sets the search path: pg_dump and pg_restore empty it, and a pooler hands their session on. */
  #setConfig(scope: Scope): string {
    const { schema } = this.#placement
    return setConfig({ ...this.#settings, search_path: schema ? pg.escapeIdentifier(schema) : null }, scope)
  }
}

/**
 * Returns a statement that changes the settings. Unlike `set`, it takes lists such as `search_path` as one
 * string.
 */
export function setConfig(settings: Settings, scope: Scope): string {
  const calls = Object.entries(settings).map(
    ([name, value]) =>
      `set_config('${name}', ${value === null ? 'null' : pg.escapeLiteral(String(value))}, ${scope === 'transaction'})`,
  )
  return `select ${calls.join(', ')}`
}
