// Decides where a code, an access token or a refresh token is valid.
import type { Row } from '../../../base/json.ts'
import type { PluginRow, Unchecked } from '../../../model/entity-rows.ts'
import type { TypedRequest } from '../../api/shipped.ts'

/** A request that presents a grant, with the plugin that receives it. */
export interface Receiver {
  readonly request: TypedRequest
  readonly plugin: Unchecked<PluginRow>
  readonly config: { readonly global_credentials?: unknown }
}

/**
 * A grant with a service is valid for that service alone, whatever the receiver's configuration says.
 * Otherwise the laxest issuer of the gateway would decide who reaches the other services.
 */
export function mayTakeGrant({ request, plugin, config }: Receiver, grant: Row): boolean {
  const isOfThisService = grant.service === (request.service?.id ?? null)
  if (config.global_credentials !== true) return isOfThisService
  // Tokens name no plugin, and neither do the codes of nodes up to 0.4.0.
  const isOfOtherPlugin = grant.plugin != null && grant.plugin !== plugin.id
  return !isOfOtherPlugin && (isOfThisService || grant.service === null)
}
