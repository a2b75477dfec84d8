// Finds the access settings in which nodes differ. Contains both the query to the nodes and its handler. The
// replies are digests, against which a guessed token could be tested, so only node names leave this file.
import { createHmac } from 'node:crypto'
import { z } from 'zod'
import type { Random } from '../../base/random.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { QueryHandlers } from '../../cluster/cluster-query.ts'
import { isInMesh } from '../../cluster/membership/member.ts'
import { QueryDefinition } from '../../cluster/query-definition.ts'
import { statusLimitMs } from '../../cluster/reply-limits.ts'
import type { AccessDifference } from '../../reports/node-reports.ts'
import { requiresToken } from '../../settings/admin-tokens.ts'
import { type Config, signInOf } from '../../settings/config.ts'
import { adminSettings, listenersOf } from '../../settings/listeners.ts'
import type { SignInConf } from '../../settings/sign-in-conf.ts'

/** A reply has a digest for each setting that the node compares. */
const accessQuery = new QueryDefinition(
  'access',
  z.object({ salt: z.string() }),
  z.record(z.string(), z.string()),
)

/**
 * Compares the admin tokens and access settings of all nodes. The comparison skips a node that does not
 * reply, or whose version lacks the method or a setting.
 */
export async function compareAccess(
  cluster: Pick<Cluster, 'queryAll'>,
  random: Random,
): Promise<AccessDifference[]> {
  const salt = random.hex(16)
  const replies = await accessQuery.queryAll(
    cluster,
    { salt },
    { limitMs: statusLimitMs, isReport: true, only: isInMesh },
  )
  const digests = [...replies].flatMap(([node, bySetting = {}]) =>
    Object.entries(bySetting).map(([setting, digest]) => ({ node, setting, digest })),
  )
  return [...Map.groupBy(digests, ({ setting }) => setting)]
    .map(([setting, settingDigests]) => ({ setting, groups: groupNodes(settingDigests) }))
    .filter(({ groups }) => groups.length > 1)
}

function groupNodes(digests: readonly { readonly node: string; readonly digest: string }[]): string[][] {
  return [...Map.groupBy(digests, ({ digest }) => digest).values()]
    .map((group) => group.map(({ node }) => node).sort())
    .sort((a, b) => b.length - a.length || String(a).localeCompare(String(b)))
}

export function accessHandlers(config: () => Config): QueryHandlers {
  return accessQuery.handleWith(({ salt }) => {
    const digestOf = (value: unknown) =>
      createHmac('sha256', salt).update(JSON.stringify(value)).digest('hex')
    return Object.fromEntries(
      Object.entries(accessOf(config())).map(([setting, value]) => [setting, digestOf(value)]),
    )
  })
}

/**
 * Later versions must produce each value in the same form. `admin_api_origins` and the `redirect_uri` of the
 * sign-in are left out, since they can have the node's own name.
 */
function accessOf(config: Config): Record<string, unknown> {
  if (listenersOf(config, adminSettings).length === 0) return {}
  const writers = [config.admin_api_token ?? [], config.admin_api_tokens].flat()
  const signIn = signInOf(config)
  return {
    // An empty token file closes the Admin API, while a node without `admin_api_tokens` leaves it open.
    admin_api_tokens: requiresToken(config) ? asSet(writers) : null,
    admin_api_read_tokens: asSet(config.admin_api_read_tokens),
    admin_api_insecure: config.admin_api_insecure,
    enforce_rbac: config.enforce_rbac,
    admin_gui_auth: config.admin_gui_auth ?? null,
    ...(signIn && { admin_gui_auth_conf: membersOf(signIn) }),
  }
}

function membersOf(conf: SignInConf): unknown[] {
  const { issuer, clientId, clientSecret, scopes, adminClaim, groupsClaim, roles } = conf
  // Nodes compare digests of this list, so the previous release must compute the same one.
  const rules = [...roles.map(String), ...(conf.onlyMappedRoles ? ['only mapped'] : [])]
  return [issuer, clientId, clientSecret, asSet(scopes), adminClaim, groupsClaim, asSet(rules)]
}

function asSet(values: readonly string[]): string[] {
  return [...new Set(values)].sort()
}
