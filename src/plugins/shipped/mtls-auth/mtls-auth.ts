// Authenticates clients by their TLS certificates.

import { harmlessOnlyIfUnset } from '../../../model/edition-defaults.ts'
import { notForConsumers, record } from '../../../model/fields.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { CertificateAuthenticator } from './certificate-authenticator.ts'
import { mtlsAuthCredentials } from './mtls-auth-credentials.ts'
import { kongFields, mtlsFields } from './mtls-fields.ts'

export const mtlsAuth = defineShippedPlugin({
  name: 'mtls-auth',
  about: {
    group: 'Authenticate callers',
    purpose: 'Requires a client certificate from one of your CAs.',
    usualFields: ['ca_certificates', 'consumer_by', 'skip_consumer_lookup'],
  },
  priority: 1600,
  traits: {
    role: ({ skip_consumer_lookup }) => (skip_consumer_lookup === true ? 'identifies' : 'finds-consumers'),
    credentialNames: () => [],
    describeStricterCheck: ({ revocation_check_mode }) =>
      revocation_check_mode === 'SKIP'
        ? undefined
        : 'an outdated, missing or LDAP-only CRL causes a 503: fix it, or set revocation_check_mode to SKIP',
    plainFields: ['ca_certificates', 'default_consumer', 'anonymous'],
    harmlessValues: { 'config.ssl_verify': harmlessOnlyIfUnset },
  },
  foresees: true,
  authenticates: 'certificate',
  example: { ca_certificates: ['322dce96-d434-4e0d-9038-311b3520f0a3'] },
  gatewayEntities: [mtlsAuthCredentials],
  asksForCertificate: ({ send_ca_dn, ca_certificates }) => (send_ca_dn ? (ca_certificates as string[]) : []),
  schema: {
    fields: { ...forHttp, ...notForConsumers, config: record(mtlsFields, { shorthand_fields: kongFields }) },
  },
  open(host) {
    const authenticator = new CertificateAuthenticator(host)
    return {
      access: (request, config, tools) => authenticator.authenticate(request, config, tools),
      stop: () => authenticator.stop(),
    }
  },
})
