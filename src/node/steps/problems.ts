// Starts to watch the stored rows for problems, which `troop status` and the page list.

import { withTimeout } from '../../base/clock.ts'
import { KeyringProblems } from '../../features/keyring/keyring-problems.ts'
import { ExpectedConfiguration } from '../../features/problems/expected-configuration.ts'
import { IdlePlugins } from '../../features/problems/idle-plugins.ts'
import { lagProblems } from '../../features/problems/lag-problems.ts'
import { ProblemMonitor, type ProblemSources } from '../../features/problems/problem-monitor.ts'
import { loginProblems, problemSources } from '../../features/problems/problem-sources.ts'
import { api } from '../../kong08/entities/api.ts'
import { gatewayTables } from '../../model/stored.ts'
import { appliedNames, isDbless } from '../../settings/config.ts'
import type { WithFiles } from './files.ts'
import type { NodeSetup } from './node-setup.ts'

export interface WithProblems extends WithFiles {
  readonly problems: ProblemMonitor
  readonly expected: ExpectedConfiguration
}

/**
 * The start waits this long for the check of stored rows, so that `troop status` has its result. A large one
 * goes on.
 */
const firstScanMs = 500

export async function watchProblems(node: WithFiles): Promise<WithProblems> {
  const { setup, later, agent, datastore } = node
  const { clock, logger } = node.services
  const expected = await watchExpectations(node)
  later.expected = expected
  const ofKeyring = new KeyringProblems({
    keyring: datastore.keyring,
    log: agent.events,
    read: datastore.suspects.readOne,
    isAway: () => agent.isAway(),
    plugins: () => setup.plugins,
    onNewProblem: () => problems.logOthers(),
    clock,
  })
  const idlePlugins = new IdlePlugins({
    store: agent.store,
    log: agent.events,
    hasOnlyRoutes: () => hasOnlyRoutes(node),
  })
  if (datastore.database) node.life.resources.use('idle plugins', idlePlugins).start()
  const problems: ProblemMonitor = new ProblemMonitor({
    catalog: agent.catalog,
    log: agent.events,
    readSuspects: datastore.suspects.readAll,
    otherProblems: () => [
      ...ofKeyring.problems,
      ...expected.problems,
      ...idlePlugins.problems,
      ...lagProblems(agent),
      ...(node.kongWatcher?.problems ?? []),
      ...(later.jobs?.problems ?? []),
      ...node.lostChanges.problems,
      ...(node.vault?.problems ?? []),
      ...loginProblems(datastore.database?.logins.refusal),
      ...(node.linkCertificates?.problems ?? []),
    ],
    vaultSources: node.vaultSources,
    clock,
    logger: logger.scope('node'),
  })
  node.life.resources.use('problems of the keyring', ofKeyring).start()
  later.problems = node.life.resources.use('problems', problems)
  await withTimeout(clock, firstScanMs, problems.start(sourcesOf(setup)), () => new Error()).catch(
    () => undefined,
  )
  return { ...node, problems, expected }
}

async function watchExpectations(node: WithFiles): Promise<ExpectedConfiguration> {
  const { agent, services } = node
  const { config } = node.setup
  const hasEntities = async () => (await agent.store.count(...Object.values(gatewayTables))) > 0
  const expected = new ExpectedConfiguration({
    notes: node.datastore.notes,
    log: agent.events,
    isConfigured: () => agent.catalog.hasRows(gatewayTables.routes) || agent.catalog.hasRows(api),
    hasEntities: isDbless(config) && appliedNames(config).length === 0 ? hasEntities : undefined,
    waived: config.kong_import ? [] : ['import-refused'],
    clock: services.clock,
    logger: services.logger.scope('node'),
  })
  const firstRead = node.life.resources.use('expected configuration', expected).start()
  if (expected.lack && !agent.isAway()) await firstRead
  for (const { reason } of expected.problems) node.options.report(`Warning: ${reason}`)
  return expected
}

export function hasOnlyRoutes({ agent: { catalog } }: WithFiles): boolean {
  return catalog.hasRows(gatewayTables.routes) && !catalog.hasRows(api)
}

export function sourcesOf({ config, plugins, pluginFailures, proxy, adminPair }: NodeSetup): ProblemSources {
  return problemSources({
    config,
    plugins,
    pluginFailures,
    pairs: { ssl: proxy.pair, admin_api_ssl: adminPair },
  })
}
