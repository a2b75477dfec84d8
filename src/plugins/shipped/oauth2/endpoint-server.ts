// Handles requests to the OAuth authorization and token endpoints.
import type { PluginHost } from '../../api/host.ts'
import type { PluginAnswer } from '../../api/request.ts'
import { authorize } from './authorize.ts'
import { clientHeaders } from './client.ts'
import type { EndpointRequest } from './endpoint-request.ts'
import type { Endpoint } from './endpoints.ts'
import { GrantStore } from './grant-store.ts'
import { issueToken } from './issue.ts'
import type { OAuthModel } from './model.ts'
import { readParameters, redactSecrets } from './parameters.ts'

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
    const common = { model: this.#model, grants: this.#grants }
    try {
      return await endpoints[endpoint]({
        ...context,
        ...common,
        parameters: await readParameters(context.request, this.#model),
      })
    } finally {
      redactSecrets(context.request, clientHeaders(context.config))
    }
  }
}
