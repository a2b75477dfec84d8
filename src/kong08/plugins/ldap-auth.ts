// Authenticates requests by user name and password against an LDAP directory.
import type { Json } from '../../base/json.ts'
import type { FieldVerdict } from '../../model/tables/define.ts'
import type { NodeHost } from '../../plugins/api/node-host.ts'
import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { findCredential } from '../../plugins/kit/auth/authorization.ts'
import { identifyByCredential } from '../../plugins/kit/auth/identity.ts'
import { isAttributeType, isDistinguishedName } from '../../plugins/shipped/ldap-auth/distinguished-name.ts'
import { LdapAuthenticator } from '../../plugins/shipped/ldap-auth/ldap-authenticator.ts'
import { challengeOf, unauthorized } from './challenge.ts'
import { connectionFields, hostField, portField, warnOfHost } from './receiver-fields.ts'
import { hideCredentialsField } from './shared-fields.ts'

export const ldapAuth = defineShippedPlugin({
  name: 'ldap-auth',
  priority: 1000,
  traits: { plainFields: ['ldap_host', 'base_dn', 'attribute', 'header_type'] },
  authenticates: 'password',
  config: {
    ldap_host: {
      ...hostField,
      required: true,
      warn: (value) => warnOfHost(value, 'ldap_port, which is 636 for ldaps'),
      help: 'host name or address of the LDAP server',
    },
    ldap_port: {
      ...portField,
      required: true,
      help: 'port of the LDAP server, usually 389; ports 636 and 3269 use implicit TLS',
    },
    start_tls: {
      type: 'boolean',
      default: false,
      help: 'use StartTLS to encrypt connections to other ports',
    },
    verify_ldap_host: {
      type: 'boolean',
      default: true,
      help: "verify the LDAP server's certificate",
    },
    base_dn: {
      type: 'string',
      required: true,
      warn: warnOfBase,
      help: 'entry that contains the users',
    },
    attribute: {
      type: 'string',
      required: true,
      warn: warnOfAttribute,
      help: 'attribute that identifies a user in that entry, e.g. `uid`',
    },
    cache_ttl: {
      type: 'number',
      default: 60,
      help: 'seconds to cache an accepted password; 0 disables caching',
    },
    hide_credentials: hideCredentialsField,
    ...connectionFields,
    header_type: {
      type: 'string',
      check: checkScheme,
      help: 'authentication scheme in the header, e.g. `Basic`; `ldap` if not set',
    },
  },
  example: { ldap_host: 'ldap.example.com', ldap_port: 389, base_dn: 'dc=example,dc=com', attribute: 'uid' },
  open(host: NodeHost) {
    const directories = new LdapAuthenticator(host)
    return {
      access(request, config) {
        const found = findCredential(request, config.hide_credentials === true, (value) =>
          directories.find(config, value, request),
        )
        if (found === undefined) throw unauthorized('Unauthorized', challengeOf(config.header_type ?? 'LDAP'))
        return andThen(found, (credential) => {
          if (!credential) throw new Refusal(403, 'Invalid authentication credentials')
          identifyByCredential(request, credential)
          return undefined
        })
      },
      stop: () => directories.stop(),
    }
  },
})

function warnOfBase(value: Json): string | undefined {
  if (isDistinguishedName(String(value))) return undefined
  return `expected a name like ou=people,dc=example,dc=com, got "${value}"`
}

function warnOfAttribute(value: Json): string | undefined {
  if (isAttributeType(String(value))) return undefined
  return `expected one word like uid, got "${value}"`
}

/** Authentication schemes are tokens (RFC 9110, 11.1). */
function checkScheme(value: Json): FieldVerdict {
  if (/^[\w!#$%&'*+.^`|~-]+$/.test(String(value))) return undefined
  return { error: `header_type must be one word, got "${value}"` }
}
