import { credential, described, required, text, to } from '../../../model/fields.ts'
import type { Entity } from '../../../model/schema.ts'

export const mtlsAuthCredentials: Entity = {
  name: 'mtls_auth_credentials',
  description: 'A name in client certificates, by which the mtls-auth plugin knows a consumer.',
  plainFields: ['subject_name'],
  paths: { all: 'mtls-auths', owned: 'mtls-auth' },
  uniqueTogether: [['subject_name', 'ca_certificate']],
  lookups: ['subject_name', 'id'],
  fields: {
    ...credential,
    subject_name: described(
      text(required),
      'An alternative name of the certificate, or the common name of a certificate without alternative names.',
    ),
    ca_certificate: described(
      to('ca_certificates', { default: null, on_delete: 'cascade' }),
      'Limits the name to the certificates of this authority. If not set, all authorities of the plugin count.',
    ),
  },
}
