// Responds to requests with the result of an AWS Lambda function.
import { defineShippedPlugin } from '../../api/shipped.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { schema } from './schema.ts'

export const awsLambda = defineShippedPlugin({
  name: 'aws-lambda',
  about: {
    group: 'Respond without the service',
    purpose: 'Responds with the result of an AWS Lambda function.',
    usualFields: ['function_name', 'aws_region', 'awsgateway_compatible', 'is_proxy_integration'],
  },
  priority: 750,
  traits: {
    role: 'intercepts',
    distinctiveFields: ['empty_arrays_mode'],
    standIn: 'function',
    hidesMethod: (config) => !config.awsgateway_compatible && !config.forward_request_method,
    plainFields: ['function_name', 'qualifier', 'aws_region', 'aws_role_session_name', 'host'],
  },
  schema,
  open: (host) => lazyPhases(async () => (await import('./invoker.ts')).openPhases(host)),
})
