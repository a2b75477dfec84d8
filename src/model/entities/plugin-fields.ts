// The fields that the configurations of all plugins have. plugins.ts adds what each plugin declares.
import { name } from '../checks/formats.ts'
import { described, flag, httpProtocols, identity, protocols, required, set, text, to } from '../fields.ts'
import type { Fields } from '../schema.ts'

const scopeReference = { default: null, on_delete: 'cascade' } as const

export const pluginFields = {
  ...identity,
  name: described(text(required), 'The name of the plugin, such as `key-auth`.'),
  instance_name: described(
    text({ unique: true, format: name }),
    "A name that you can use instead of this configuration's id.",
  ),
  route: described(
    to('routes', scopeReference),
    'Applies the configuration only to requests for this route.',
  ),
  service: described(
    to('services', scopeReference),
    'Applies the configuration only to requests for this service.',
  ),
  consumer: described(
    to('consumers', scopeReference),
    'Applies the configuration only to requests from this consumer. If no route, service, consumer or group is set, it applies to all requests.',
  ),
  consumer_group: described(
    to('consumer_groups', { ...scopeReference, isShownIfSet: true }),
    'Applies the configuration only to requests from members of this group. It cannot be combined with `consumer`.',
  ),
  config: described(
    { type: 'record', abstract: true },
    "The plugin's settings. Each plugin has its own fields.",
  ),
  protocols: described(
    set(text({ one_of: protocols }), { ...required, default: httpProtocols }),
    'Applies the configuration only to requests that use these protocols.',
  ),
  enabled: described(flag(true), 'Whether the configuration applies to requests.'),
} satisfies Fields
