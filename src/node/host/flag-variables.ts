// The flags of `troop start` and `kong start` reach the node as environment variables. The node's status
// includes them, so a restart keeps them.
import type { NodeStatus } from '../control/control.ts'

/** `troop status --json` prints the values, so the list must not include secrets. */
const names = [
  'TROOP_APPLY',
  'TROOP_APPLY_ENV',
  'TROOP_APPLY_SKIP_UNKNOWN',
  'TROOP_KONG_ENV',
  'TROOP_KONG_CONF',
]

export function flagVariables(
  env: Readonly<Record<string, string | undefined>>,
): Pick<NodeStatus, 'variables'> {
  const given = names.flatMap((name) => (env[name] ? [[name, env[name]] as const] : []))
  return given.length > 0 ? { variables: Object.fromEntries(given) } : {}
}
