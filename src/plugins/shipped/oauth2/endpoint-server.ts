// Handles requests to the OAuth authorization and token endpoints.
import type { PluginHost } from '../../api/host.ts'
import type { PluginAnswer } from '../../api/request.ts'
import { authorize } from './authorize.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import type { Endpoint } from './endpoints.ts'
import { GrantStore } from './grant-store.ts'
import { issueToken } from './issue.ts'
import type { OAuthModel } from './model.ts'
import { readParameters } from './parameters.ts'

const endpoints: Readonly<Record<Endpoint, (context: EndpointRequest) => Promise<PluginAnswer>>> = {
  authorize,
  token: issueToken,
}

export class EndpointServer {
  readonly #model: OAuthModel
  readonly #grants: GrantStore

  constructor(host: PluginHost, model: OAuthModel) {
    this.#model = model
    this.#grants = new GrantStore(host, model)
  }

  async handle(
    endpoint: Endpoint,
    context: Pick<EndpointRequest, 'request' | 'plugin' | 'config' | 'catalog' | 'once'>,
  ): Promise<PluginAnswer> {
    const parameters = await readParameters(context.request, this.#model)
    return endpoints[endpoint]({ ...context, model: this.#model, grants: this.#grants, parameters })
  }
}
