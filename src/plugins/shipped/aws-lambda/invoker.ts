// Calls Lambda's Invoke operation.
import { formatAddress, unbracketed } from '../../../base/net/address.ts'
import { abortSignalOf } from '../../api/internal-request.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { awsHost } from '../../kit/aws/host.ts'
import { whileClientWaits } from '../../kit/client-wait.ts'
import type { FunctionClient } from '../../kit/functions/function-client.ts'
import { functionPhases, type Invoke } from '../../kit/functions/function-phases.ts'
import { AwsClient, regionOf, StaleCredentials } from './aws-client.ts'
import { CredentialSources } from './credential-sources.ts'
import { serializeEvent } from './event.ts'
import { responseOf } from './response.ts'
import type { LambdaConfig } from './schema.ts'

export function openPhases(host: NodeHost) {
  return functionPhases(host, (client) => invoker(client, host))
}

function invoker(client: FunctionClient, host: NodeHost): Invoke<LambdaConfig> {
  const aws = new AwsClient(client, host.clock)
  const sources = new CredentialSources(aws, host)
  return async (request, forwarded, config) => {
    const signal = abortSignalOf(request)
    const call = {
      service: 'lambda',
      url: urlOf(config),
      headers: {
        'content-type': 'application/json',
        'x-amz-invocation-type': config.invocation_type,
        'x-amz-log-type': 'None',
      },
      credentials: await whileClientWaits(sources.read(config), signal),
      body: serializeEvent(request, forwarded, config),
      signal,
    }
    try {
      return responseOf(await aws.post(call, config), config, host.memory)
    } catch (error) {
      if (error instanceof StaleCredentials) sources.remove(config)
      throw error
    }
  }
}

function urlOf(config: LambdaConfig): URL {
  if (!config.function_name) throw new Error('aws-lambda has no function_name')
  const host = unbracketed(config.host ?? awsHost('lambda', regionOf(config)))
  const address = formatAddress({ host, port: config.port ?? 443 })
  const url = new URL(`${config.disable_https ? 'http' : 'https'}://${address}`)
  url.pathname = `/2015-03-31/functions/${encodeURIComponent(config.function_name)}/invocations`
  if (config.qualifier) url.searchParams.set('Qualifier', config.qualifier)
  return url
}
