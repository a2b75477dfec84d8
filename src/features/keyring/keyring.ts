// The operator's view of the keyring, which encrypts stored secrets: the keys of all nodes, their activation,
// and damaged rows.

import type { RouteContext } from '../../admin/kong3/admin.ts'
import type { FeatureNode } from '../../node/steps/feature.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import { configFiles } from '../config-files/config-files.ts'
import { problems } from '../problems/problems.ts'
import { KeyringOperator, keyringHandlers } from './keyring-operator.ts'
import { KeyringProblems } from './keyring-problems.ts'
import { keyringRoutes } from './routes.ts'

export const keyring = defineFeature(createKeyring, [
  {
    group: 'Configuration',
    name: 'troop_keyring_inactive',
    type: 'gauge',
    help: '1 if the node has `keyring_keys` and none is active, so that secrets are stored in clear.',
    labels: [],
    read: async ({ keys }) => [{ labels: {}, value: Number(!keys.isEmpty && !keys.active) }],
  },
])

function createKeyring({ setup, services, lifecycle, agent, datastore, features }: FeatureNode) {
  const { keyring: keys, database } = datastore
  const plugins = () => setup.plugins
  const operator =
    database &&
    new KeyringOperator({
      database,
      cluster: agent.cluster,
      activateKey: (...args) => features.partOf(configFiles).processes.activateKey(...args),
      plugins,
      logger: services.logger.scope('node'),
    })
  const keyringProblems = new KeyringProblems({
    keyring: keys,
    log: agent.events,
    read: datastore.suspects.readOne,
    isUnreachable: () => agent.isUnreachable(),
    plugins,
    onNewProblem: () => features.partOf(problems).monitor.logOthers(),
    clock: services.clock,
  })
  return {
    keys,
    answers: keyringHandlers(keys, plugins),
    routes: (admin: RouteContext) => (operator ? keyringRoutes(operator, admin) : []),
    problems: () => keyringProblems.problems,
    status: async () => (keys.active ? { activeKey: keys.active.id } : {}),
    start: () => lifecycle.resources.use('problems of the keyring', keyringProblems).start(),
  }
}
