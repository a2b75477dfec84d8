import type { View } from '../../../catalog/catalog.ts'
import type { GrantRequest, GrantStore } from './grant-store.ts'
import type { OAuthModel } from './model.ts'
import type { OAuthParameters } from './parameters.ts'

/** A request to one of the endpoints, with the context that its response needs. */
export interface EndpointRequest extends GrantRequest {
  readonly parameters: OAuthParameters
  readonly catalog: View
  readonly grants: GrantStore
  readonly model: OAuthModel
}
