// Protects the consumers that plugins assign to unauthenticated callers, such as `anonymous`. Their names and
// groups determine what such callers may do, so the consumer-admin role must not write them.
import type { Row } from '../../base/json.ts'
import type { RowReader } from '../../datastore/rows/store.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { forbidden } from '../server/errors.ts'

/** The fields of a plugin's configuration that have the id or the username of such a consumer. */
const fields = ['anonymous', 'default_consumer']

const pluginBatchSize = 1000

interface Mention {
  readonly plugin: string
  readonly field: string
  readonly consumer: string
}

/** One instance serves one transaction, and reads the plugins only once. */
export class FallbackConsumers {
  readonly #rows: RowReader
  #mentions: readonly Mention[] | undefined

  constructor(rows: RowReader) {
    this.#rows = rows
  }

  /**
   * @param row  a consumer or one of its rows, before or after a write
   * @throws {AdminError} 403 if a plugin, even a disabled one, refers to that consumer
   */
  async assertWritable(table: Table, row: Row): Promise<void> {
    this.#mentions ??= await this.#readMentions()
    if (this.#mentions.length === 0) return
    const { consumers } = gatewayTables
    const owner = table === consumers ? row : await this.#rows.read(consumers, { id: row.consumer as string })
    if (!owner) return
    const id = String(owner.id).toLowerCase()
    const found = this.#mentions.find(
      ({ consumer }) => consumer === owner.username || consumer.toLowerCase() === id,
    )
    if (found)
      throw forbidden(
        `The plugin ${found.plugin} uses this consumer as ${found.field}, so this write requires the admin role`,
      )
  }

  async #readMentions(): Promise<Mention[]> {
    const page = { withMember: { config: fields }, size: pluginBatchSize }
    const mentions: Mention[] = []
    for (let after: string | null | undefined = null; after !== undefined; ) {
      const plugins = await this.#rows.listById(gatewayTables.plugins, { ...page, after })
      mentions.push(...plugins.flatMap(mentionsIn))
      after = plugins[pluginBatchSize - 1]?.id as string | undefined
    }
    return mentions
  }
}

function mentionsIn({ name, config }: Row): Mention[] {
  return fields.flatMap((field) => {
    const consumer = (config as Row)[field]
    return typeof consumer === 'string' ? { plugin: String(name), field, consumer } : []
  })
}
