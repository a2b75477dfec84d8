// The configuration of mtls-auth, with the names and defaults of Kong's plugin.
import { timerMsMax } from '../../../base/clock.ts'
import { Fault } from '../../../model/fault.ts'
import {
  described,
  flag,
  integer,
  list,
  number,
  required,
  text,
  withoutEffect,
} from '../../../model/fields.ts'
import type { Alias } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { authenticationFields } from '../../kit/auth/authenticator.ts'

const noProxy = 'Must not be set: Troop asks issuers without a proxy.'
const fault = new Fault('plugin', 'Troop cannot ask issuers through a proxy')
const proxyHost = described(text({ eq: null, fault }), noProxy)
const proxyPort = described(integer(0, 65_535, { eq: null, fault }), noProxy)

export const mtlsFields = {
  ca_certificates: described(
    list(text({ uuid: true }), { ...required, len_min: 1 }),
    'The ids of the authorities that may have issued the certificates of clients.',
  ),
  allow_partial_chain: described(
    flag(false),
    'Trusts an intermediate authority in `ca_certificates` without its root.',
  ),
  send_ca_dn: described(
    flag(false),
    'Names the authorities in the handshake, so that a client can choose among its certificates.',
  ),
  consumer_by: described(
    list(text({ one_of: ['username', 'custom_id'] }), { default: ['username', 'custom_id'] }),
    'The fields of consumers that are compared with the names of a certificate. With an empty list, only mappings count.',
  ),
  default_consumer: described(
    text(),
    'The id or username of the consumer for valid certificates that belong to no other.',
  ),
  anonymous: authenticationFields.anonymous,
  skip_consumer_lookup: described(flag(false), 'Lets each valid certificate pass, without a consumer.'),
  authenticated_group_by: described(
    text({ ...required, one_of: ['CN', 'DN'], default: 'CN' }),
    'With `skip_consumer_lookup`, whether acl gets the common name or the distinguished name as the group.',
  ),
  revocation_check_mode: described(
    text({ ...required, one_of: ['SKIP', 'IGNORE_CA_ERROR', 'STRICT'], default: 'IGNORE_CA_ERROR' }),
    'With `SKIP`, the issuer is not asked. If the issuer gives no answer, `IGNORE_CA_ERROR` accepts the certificate, and `STRICT` refuses it.',
  ),
  http_timeout: described(
    number(1, timerMsMax, { ...required, default: 30_000 }),
    'Milliseconds that an issuer has for each answer about revocation.',
  ),
  cert_cache_ttl: described(
    number(0, timerMsMax, { ...required, default: 60_000 }),
    'Milliseconds for which an answer about revocation is kept.',
  ),
  ssl_verify: described(flag(true), 'Verifies the certificate of an issuer that is asked with `https`.'),
  cache_ttl: withoutEffect(
    number(0, timerMsMax, { ...required, default: 60 }),
    'changes of consumers and authorities count at once',
  ),
  http_proxy_host: proxyHost,
  http_proxy_port: proxyPort,
  https_proxy_host: proxyHost,
  https_proxy_port: proxyPort,
}

/** Dumps of Kong have this field, so it is dropped while it is unset. */
export const kongFields: Readonly<Record<string, Alias>> = {
  san_dirname_matcher: {
    type: 'array',
    fault: new Fault('plugin', 'Troop lacks this field of Kong, and accepts only its default'),
    replace: (value) => ([value ?? []].flat().length === 0 ? {} : { san_dirname_matcher: value }),
  },
}

export type MtlsConfig = ValuesOf<typeof mtlsFields>
