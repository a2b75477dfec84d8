// Authenticates requests by user name and password against an LDAP directory. The authenticated callers have
// no consumer.
import type { JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { Fault } from '../../../model/fault.ts'
import {
  described,
  flag,
  integer,
  notForConsumers,
  record,
  required,
  text,
  when,
} from '../../../model/fields.ts'
import type { Format } from '../../../model/schema.ts'
import { andThen } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { Authenticator, authenticationFields, unauthorized } from '../../kit/auth/authenticator.ts'
import { findCredential, withholdScheme } from '../../kit/auth/authorization.ts'
import { isFieldName } from '../../kit/header-field.ts'
import { connectionTimeFields, host } from '../../kit/logging/receiver-fields.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { isAttributeType, isDistinguishedName } from './distinguished-name.ts'
import { LdapAuthenticator } from './ldap-authenticator.ts'

const defaultScheme = 'ldap'

export const ldapAuth = defineShippedPlugin({
  name: 'ldap-auth',
  about: {
    group: 'Authenticate callers',
    purpose: 'Checks a username and password against an LDAP server.',
    usualFields: ['ldap_host', 'ldap_port', 'ldaps', 'start_tls', 'base_dn', 'attribute'],
  },
  priority: 1200,
  traits: {
    role: 'identifies',
    plainFields: ['anonymous', 'realm', 'ldap_host', 'base_dn', 'attribute', 'header_type'],
  },
  authenticates: 'password',
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record(
        {
          ...authenticationFields,
          ldap_host: described(host(required), 'The host name or address of the LDAP server.'),
          ldap_port: described(
            integer(0, 65_535, { ...required, default: 389 }),
            'The port of the LDAP server. On ports 636 and 3269, Troop uses TLS even without `ldaps`.',
          ),
          ldaps: described(flag(false), 'Connects with implicit TLS.'),
          start_tls: described(
            flag(false),
            'Connects to the non-TLS port and then upgrades to TLS. It cannot be combined with `ldaps`.',
          ),
          verify_ldap_host: described(
            { ...flag(true), hasNewDefault: true },
            "Verifies the LDAP server's certificate.",
          ),
          base_dn: described(
            text({
              ...required,
              format: formatMatching(isDistinguishedName, 'a name like ou=people,dc=example,dc=com'),
            }),
            'The entry that contains the users, such as `ou=people,dc=example,dc=com`.',
          ),
          attribute: described(
            text({ ...required, format: formatMatching(isAttributeType, 'one word like uid') }),
            'The attribute that holds the username, such as `uid`.',
          ),
          cache_ttl: described(
            { type: 'number', ...required, default: 60 },
            'How long a correct password is cached, in seconds.',
          ),
          ...connectionTimeFields,
          header_type: described(
            text({ default: defaultScheme, format: formatMatching(isFieldName, 'one word like basic') }),
            'The authentication scheme in the `Authorization` header. Browsers and curl send `basic`.',
          ),
        },
        {
          entity_checks: [
            {
              ...when('ldaps', { eq: true }, 'start_tls', { eq: false }),
              fault: new Fault('plugin', "'ldaps' and 'start_tls' cannot be enabled simultaneously"),
            },
          ],
        },
      ),
    },
  },
  open(host) {
    const directories = new LdapAuthenticator(host)
    const authenticatorOf = memoize(({ header_type }: JsonObject) => {
      const type = String(header_type ?? defaultScheme)
      return new Authenticator({
        ...host,
        identifier: 'username',
        scheme: type === defaultScheme ? type.toUpperCase() : type,
      })
    })
    return {
      access(request, config, { catalog }) {
        // The password is hidden even if another plugin has identified the caller, and the directory is not
        // queried.
        if (config.hide_credentials) withholdScheme(request, config.header_type ?? defaultScheme)
        return authenticatorOf(config).authenticate(request, config, { catalog }, () => {
          const found = findCredential(request, false, (value) => directories.find(config, value, request))
          return andThen(found, (credential) => credential ?? unauthorized)
        })
      },
      stop: () => directories.stop(),
    }
  },
})

function formatMatching(isGood: (value: string) => boolean, form: string): Format {
  return (value) => (isGood(value) ? undefined : new Fault('plugin', `must be ${form}`))
}
