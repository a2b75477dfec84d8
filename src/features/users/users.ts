// The users of the Admin API with their roles and their sign-in, and the comparison of all nodes' access
// settings (docs/reference/access.md).

import type { RouteContext } from '../../admin/kong3/admin.ts'
import { reserved } from '../../admin/kong3/routes/plugin-routes.ts'
import type { AdminOperation } from '../../admin/server/admin-operation.ts'
import { withCopyReads } from '../../admin/server/copy-reads.ts'
import type { FeatureNode } from '../../node/steps/feature.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import type { NamedParts } from '../../node/steps/feature-part.ts'
import { isStale } from '../../node/steps/readiness.ts'
import { signInOf } from '../../settings/config.ts'
import { accessHandlers, compareAccess } from './access-comparison.ts'
import { SignInIssuer } from './sign-in-issuer.ts'
import type { SignInOptions } from './sign-in-routes.ts'
import { signInRoutes } from './sign-in-routes.ts'
import { userInfoRoute, userRoutes } from './user-routes.ts'
import { userSourceOf } from './user-source.ts'

export const users = defineFeature((node) => {
  const { setup, services, lifecycle, agent } = node
  const issuer = new SignInIssuer({
    clock: services.clock,
    logger: services.logger.scope('admin'),
    network: () => ({
      authorities: setup.proxy.upstreamTls.authorities,
      outgoingProxy: setup.proxy.outgoingProxy,
    }),
  })
  return {
    access: () => accessOf(node),
    answers: accessHandlers(() => setup.config),
    routes(admin: RouteContext) {
      const signIn = signInOf(setup.config)
      return accessRoutes(admin, signIn && issuer.optionsOf(signIn))
    },
    compare: async () => ({ accessDifferences: await compareAccess(agent.cluster, services.random) }),
    start: () => lifecycle.resources.use('issuer of sign-ins', issuer),
  }
})

function accessOf(node: FeatureNode): ReturnType<NamedParts['users']['access']> {
  const { config } = node.setup
  const signIn = signInOf(config)
  return {
    users: config.enforce_rbac ? userSourceOf(node.agent, () => isStale(node)) : undefined,
    hasSignIn: config.enforce_rbac && signIn !== undefined,
    // The page signs in from the address of the redirect URI, before it has a token.
    origins: [...config.admin_api_origins, ...(signIn ? [new URL(signIn.redirectUri).origin] : [])],
  }
}

/**
 * The routes for users exist only with `enforce_rbac`. Otherwise a caller without a token could create a user
 * that gains access once the setting is on.
 */
export function accessRoutes(admin: RouteContext, signIn?: SignInOptions): readonly AdminOperation[] {
  if (!admin.users) return []
  return reserved([
    ...withCopyReads(admin, (source) => userRoutes(source, admin.model)),
    userInfoRoute(admin.clock),
    ...(signIn ? signInRoutes(signIn, admin) : []),
  ])
}
