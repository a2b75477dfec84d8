// The fields that the configurations of all plugins have. plugins.ts adds what each plugin declares.
import { name } from '../checks/formats.ts'
import { described, flag, httpProtocols, identity, protocols, required, set, text, to } from '../fields.ts'
import type { Fields } from '../schema.ts'

const subject = { default: null, on_delete: 'cascade' } as const

export const pluginFields = {
  ...identity,
  name: described(text(required), 'The plugin that is configured, such as `key-auth`.'),
  instance_name: described(
    text({ unique: true, format: name }),
    'A name that addresses this configuration in place of its id.',
  ),
  route: described(to('routes', subject), 'Limits the configuration to the requests of this route.'),
  service: described(to('services', subject), 'Limits the configuration to the requests of this service.'),
  consumer: described(
    to('consumers', subject),
    'Limits the configuration to the requests of this consumer. Without a route, a service, a consumer or a group, it is for all requests.',
  ),
  consumer_group: described(
    to('consumer_groups', { ...subject, isShownIfSet: true }),
    'Limits the configuration to the requests of the members of this group. It excludes `consumer`.',
  ),
  config: described(
    { type: 'record', abstract: true },
    'The settings of the plugin. Each plugin has its own fields.',
  ),
  protocols: described(
    set(text({ one_of: protocols }), { ...required, default: httpProtocols }),
    'Limits the configuration to requests with these protocols.',
  ),
  enabled: described(flag(true), 'Whether the configuration applies to requests.'),
} satisfies Fields
