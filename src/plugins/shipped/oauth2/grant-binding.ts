// Decides where a code, an access token or a refresh token is valid.
import type { Row } from '../../../base/json.ts'
import type { PluginRow, Unchecked } from '../../../model/entity-rows.ts'
import type { TypedRowsRequest } from '../../api/internal-request.ts'

/** A request that presents a grant, with the plugin that receives it. */
export interface GrantReceiver {
  readonly request: TypedRowsRequest
  readonly plugin: Unchecked<PluginRow>
  readonly config: { readonly global_credentials?: unknown }
}

/**
 * A grant with a service is valid only for that service, regardless of the receiver's configuration.
 * Otherwise the most permissive oauth2 plugin in the gateway would decide who can access the other services.
 */
export function acceptsGrant({ request, plugin, config }: GrantReceiver, grant: Row): boolean {
  const isForThisService = grant.service === (request.service?.id ?? null)
  if (config.global_credentials !== true) return isForThisService
  // Tokens do not record their plugin, and neither do codes stored by 0.4.0 or older.
  const isFromOtherPlugin = grant.plugin != null && grant.plugin !== plugin.id
  return !isFromOtherPlugin && (isForThisService || grant.service === null)
}
