// Responds to requests with the response of an Azure function.
import { defineShippedPlugin } from '../../api/shipped.ts'
import { lazyPhases } from '../../kit/lazy-phases.ts'
import { schema } from './schema.ts'

export const azureFunctions = defineShippedPlugin({
  name: 'azure-functions',
  about: {
    group: 'Respond without the service',
    purpose: 'Responds with the result of an Azure function.',
    usualFields: ['appname', 'functionname', 'apikey'],
  },
  priority: 749,
  traits: {
    role: 'intercepts',
    distinctiveFields: ['hostdomain'],
    standIn: 'function',
    plainFields: ['appname', 'hostdomain', 'routeprefix', 'functionname'],
  },
  schema,
  open: (host) => lazyPhases(async () => (await import('./invoker.ts')).openPhases(host)),
})
