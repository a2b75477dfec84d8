// Sends a statement in one round trip with the statements that must precede it in its transaction.
import pg from 'pg'
import type { PreparedStatements } from './prepared-statements.ts'

export interface Statement {
  /** Without values, it may consist of several statements. */
  readonly text: string
  readonly values: readonly unknown[]
  /** Further statements of the same message, if `text` has no values. Each can be `prepared`. */
  readonly following?: readonly string[]
  /** Begins a transaction first. */
  readonly opens?: Opening
  readonly query_timeout?: number | undefined
}

export interface Opening {
  readonly begin: string
  /** Statements that run after the `first` statements of `sendStatement`. */
  readonly preludes: readonly Prelude[]
}

/**
 * One statement whose result is dropped. Its values may become part of the SQL text, so they must not be
 * secrets.
 */
export interface Prelude {
  readonly text: string
  readonly values?: readonly (string | null)[]
}

const beginning = /^(begin|start transaction)\b[^;]*/

/** Returns the command that begins a transaction. No query may precede its isolation level. */
export function beginOf({ opens, text }: Statement): string | undefined {
  return opens?.begin ?? beginning.exec(text)?.[0]
}

/**
 * Several statements return an array of results.
 * @param first     statements that run right after any `begin`, and whose results are dropped
 * @param prepared  the session's prepared statements; undefined if it cannot keep any
 */
export async function sendStatement(
  client: pg.Client,
  first: readonly string[],
  statement: Statement,
  prepared: PreparedStatements | undefined,
): Promise<unknown> {
  const { opens, values } = statement
  const texts = opens ? [opens.begin, ...first] : first
  const preludes = [...texts.map((text) => ({ text })), ...(opens?.preludes ?? [])]
  try {
    const result = await (values.length > 0 ? sendBound : sendText)(client, { preludes, statement, prepared })
    prepared?.settle(true)
    return result
  } catch (error) {
    prepared?.settle(false)
    throw error
  }
}

interface Message {
  readonly preludes: readonly Prelude[]
  readonly statement: Statement
  readonly prepared: PreparedStatements | undefined
}

/** The statements of one text share a transaction, and the server runs none before it has them all. */
async function sendText(client: pg.Client, { preludes, statement, prepared }: Message): Promise<unknown> {
  const toSql = ({ text, values }: Prelude): string => {
    if (values) return text.replaceAll(/\$(\d+)/g, (_, number) => literal(values[number - 1] ?? null))
    const { name, isNew } = prepared?.nameOf(text) ?? {}
    if (!name) return text
    return isNew ? `prepare ${name} as ${text}; execute ${name}` : `execute ${name}`
  }
  const begin = beginning.exec(statement.text)?.[0] ?? ''
  const mainStatements = [statement.text.slice(begin.length), ...(statement.following ?? [])].map((text) => ({
    text,
  }))
  const text = [begin, ...[...preludes, ...mainStatements].map(toSql)].filter(Boolean).join('; ')
  const results = [await client.query({ ...statement, text, values: [] })]
    .flat()
    .filter(({ command }) => command !== 'PREPARE')
    .toSpliced(begin ? 1 : 0, preludes.length)
  return results.length === 1 ? results[0] : results
}

export function literal(text: string | null): string {
  return text === null ? 'null' : pg.escapeLiteral(text)
}

function sendBound(client: pg.Client, message: Message): Promise<unknown> {
  return new Promise((resolve, reject) => {
    client.query(new QueryWithPreludes(message, (error, result) => (error ? reject(error) : resolve(result))))
  })
}

/** The methods by which pg drives a query. Its types omit them. */
interface DrivenQuery extends pg.Submittable {
  prepare(connection: pg.Connection): void
  handleDataRow(message: unknown): void
  handleCommandComplete(message: unknown, connection: pg.Connection): void
}

type Callback = (error: Error | null, result: unknown) => void

const Query = pg.Query as unknown as new (text: string, values: unknown, callback: Callback) => DrivenQuery

/**
 * Sends other statements ahead of one with values, and drops their results. No Sync message separates them,
 * so they share a transaction.
 * @see https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-PIPELINING
 */
class QueryWithPreludes extends Query {
  readonly query_timeout: number | undefined
  readonly #message: Message
  #completed = 0

  constructor(message: Message, callback: Callback) {
    super(message.statement.text, message.statement.values, callback)
    this.#message = message
    this.query_timeout = message.statement.query_timeout
  }

  override prepare(connection: pg.Connection): void {
    const { preludes, statement, prepared } = this.#message
    const bind = ({ text, values = [] }: Prelude | Statement) => {
      const { name = '', isNew = true } = prepared?.nameOf(text) ?? {}
      if (isNew) connection.parse({ name, text, types: [] }, true)
      connection.bind({ statement: name, values: values as string[] }, true)
    }
    for (const prelude of preludes) {
      bind(prelude)
      connection.execute({}, true)
    }
    // Only pg can convert values other than strings.
    if (statement.values.some((value) => typeof value !== 'string')) {
      super.prepare(connection)
      return
    }
    bind(statement)
    connection.describe({ type: 'P' }, true)
    connection.execute({}, true)
    connection.sync()
  }

  override handleDataRow(message: unknown): void {
    if (this.#completed >= this.#message.preludes.length) super.handleDataRow(message)
  }

  override handleCommandComplete(message: unknown, connection: pg.Connection): void {
    if (this.#completed++ >= this.#message.preludes.length) super.handleCommandComplete(message, connection)
  }
}
