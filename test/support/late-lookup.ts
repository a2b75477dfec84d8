// Makes `access` run again: only a lookup notices that the configuration has changed while a plugin waited.
import { gatewayTables } from '../../src/model/stored.ts'
import type { AccessTools } from '../../src/plugin-api/plugin.ts'
import { lookupBy } from '../../src/tables/define.ts'

const { consumers } = gatewayTables

export async function lookUpAnyRow({ catalog }: AccessTools): Promise<undefined> {
  await catalog.one(consumers, lookupBy(consumers, 'username'), 'nobody')
  return undefined
}
