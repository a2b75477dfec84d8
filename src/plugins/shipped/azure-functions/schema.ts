import { described, record, required, text } from '../../../model/fields.ts'
import type { ConfigOfSchema } from '../../api/plugin.ts'
import { forAllProtocols } from '../../kit/schema-fields.ts'

const secret = text({ encrypted: true, referenceable: true })

export const schema = {
  fields: {
    ...forAllProtocols,
    config: record({
      appname: described(
        text(required),
        'The name of the function app, which is the first part of its host name.',
      ),
      hostdomain: described(
        text({ ...required, default: 'azurewebsites.net' }),
        'The rest of the host name. It can include a port.',
      ),
      routeprefix: described(text({ default: 'api' }), "The part of the path before the function's name."),
      functionname: described(text(required), 'The name of the function.'),
      apikey: described(secret, 'The key to send to the function in `x-functions-key`.'),
      clientid: described(secret, 'The id to send to the function in `x-functions-clientid`.'),
      https: described({ type: 'boolean', default: true }, 'Calls the function over TLS.'),
      https_verify: described(
        { type: 'boolean', default: true, hasNewDefault: true },
        "Verifies the server's certificate.",
      ),
      timeout: described(
        { type: 'number', default: 600_000 },
        'The timeout for the entire call, in milliseconds.',
      ),
      keepalive: described(
        { type: 'number', default: 60_000 },
        'How long an idle connection stays open, in milliseconds.',
      ),
    }),
  },
}

export type AzureConfig = ConfigOfSchema<typeof schema>
