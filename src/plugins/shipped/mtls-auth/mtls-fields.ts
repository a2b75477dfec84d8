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

const noProxyDescription = 'Must not be set: Troop contacts issuers without a proxy.'
const fault = new Fault('plugin', 'Troop cannot contact issuers through a proxy')
const proxyHost = described(text({ eq: null, fault }), noProxyDescription)
const proxyPort = described(integer(0, 65_535, { eq: null, fault }), noProxyDescription)

export const mtlsFields = {
  ca_certificates: described(
    list(text({ uuid: true }), { ...required, len_min: 1 }),
    'The ids of the CAs that are trusted to issue client certificates.',
  ),
  allow_partial_chain: described(
    flag(false),
    'Trusts an intermediate CA in `ca_certificates` without its root.',
  ),
  send_ca_dn: described(
    flag(false),
    'Lists the CAs in the handshake, so that a client can choose which certificate to present.',
  ),
  consumer_by: described(
    list(text({ one_of: ['username', 'custom_id'] }), { default: ['username', 'custom_id'] }),
    'The consumer fields to match against the names in a certificate. If the list is empty, only mappings are used.',
  ),
  default_consumer: described(
    text(),
    'The id or username of the consumer to use for valid certificates that match no other consumer.',
  ),
  anonymous: authenticationFields.anonymous,
  skip_consumer_lookup: described(
    flag(false),
    'Accepts any valid certificate without looking up a consumer.',
  ),
  authenticated_group_by: described(
    text({ ...required, one_of: ['CN', 'DN'], default: 'CN' }),
    'With `skip_consumer_lookup`, whether acl receives the common name or the distinguished name as the group.',
  ),
  revocation_check_mode: described(
    text({ ...required, one_of: ['SKIP', 'IGNORE_CA_ERROR', 'STRICT'], default: 'IGNORE_CA_ERROR' }),
    'With `SKIP`, revocation is not checked. If the issuer does not respond, `IGNORE_CA_ERROR` accepts the certificate and `STRICT` rejects it.',
  ),
  http_timeout: described(
    number(1, timerMsMax, { ...required, default: 30_000 }),
    'The timeout for each OCSP or CRL request, in milliseconds.',
  ),
  cert_cache_ttl: described(
    number(0, timerMsMax, { ...required, default: 60_000 }),
    'How long the result of a revocation check is cached, in milliseconds.',
  ),
  ssl_verify: described(flag(true), "Verifies the issuer's certificate when it is contacted over `https`."),
  cache_ttl: withoutEffect(
    number(0, timerMsMax, { ...required, default: 60 }),
    'changes to consumers and CAs take effect immediately',
  ),
  http_proxy_host: proxyHost,
  http_proxy_port: proxyPort,
  https_proxy_host: proxyHost,
  https_proxy_port: proxyPort,
}

/** Kong configuration dumps contain this unsupported field, so it is dropped if it is unset. */
export const kongFields: Readonly<Record<string, Alias>> = {
  san_dirname_matcher: {
    type: 'array',
    fault: new Fault('plugin', 'Troop does not support this Kong field and accepts only its default'),
    replace: (value) => ([value ?? []].flat().length === 0 ? {} : { san_dirname_matcher: value }),
  },
}

export type MtlsConfig = ValuesOf<typeof mtlsFields>
