// Groups the pages of docs/guides by the setup that each requires. A test runs each guide on that setup.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../sources.ts'
import { readPage } from './reader.ts'

export const allGuides = readdirSync(join(root, 'docs/guides'))

/** test/clients/production.test.ts follows these guides on its three nodes. */
export const guidesForProduction = ['upgrade.md', 'backup.md', 'lost-database.md']

/**
 * These guides have dedicated tests: production, vault-agent, zones/guide, plugin-servers, postgres-upgrade
 * and aws-guides.
 */
const guidesWithOwnTest = [
  'nodes.md',
  'vault.md',
  'two-datacenters.md',
  'go-plugin.md',
  'upgrade-postgres.md',
  'cloud-secrets.md',
  'managed-postgres.md',
]

/** No test follows terraform.md, since its provider is not in any registry that the tests use. */
const untestedGuides = ['terraform.md']

const others = allGuides.filter(
  (guide) => ![...guidesForProduction, ...guidesWithOwnTest, ...untestedGuides].includes(guide),
)

/** hybrid.md mentions `npm start` only as an alternative. */
export const guidesForNpmStart = others.filter(
  (guide) => guide !== 'hybrid.md' && /npm start|start\/first-gateway\.md\)/.test(readPage(guide)),
)

export const guidesForSettingsFile = others.filter((guide) => !guidesForNpmStart.includes(guide))
