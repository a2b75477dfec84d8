// Sorts the pages of docs/guides by the set-up that each one names. A test follows it on that set-up.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../sources.ts'
import { readPage } from './reader.ts'

export const allGuides = readdirSync(join(root, 'docs/guides'))

/** test/clients/production.test.ts follows these guides on its three nodes. */
export const guidesForProduction = ['upgrade.md', 'backup.md', 'lost-database.md']

/** The tests production, vault-agent, zones/guide, plugin-servers and postgres-upgrade each follow one. */
const guidesWithOwnTest = [
  'nodes.md',
  'vault.md',
  'two-datacenters.md',
  'go-plugin.md',
  'upgrade-postgres.md',
]

const others = allGuides.filter((guide) => ![...guidesForProduction, ...guidesWithOwnTest].includes(guide))

/** hybrid.md mentions `npm start` only as an alternative. */
export const guidesForNpmStart = others.filter(
  (guide) => guide !== 'hybrid.md' && /npm start|start\/first-gateway\.md\)/.test(readPage(guide)),
)

export const guidesForSettingsFile = others.filter((guide) => !guidesForNpmStart.includes(guide))
