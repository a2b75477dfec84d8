// Makes `access` run again: only a lookup notices that the configuration has changed while a plugin waited.
import { gatewayTables } from '../../../src/model/stored.ts'
import { lookupBy } from '../../../src/model/tables/define.ts'
import type { AccessTools } from '../../../src/plugins/api/plugin.ts'

const { consumers } = gatewayTables

export async function lookUpAnyRow({ catalog }: AccessTools): Promise<undefined> {
  await catalog.one(consumers, lookupBy(consumers, 'username'), 'nobody')
  return undefined
}
