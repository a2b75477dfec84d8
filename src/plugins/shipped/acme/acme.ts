// Obtains certificates from an ACME server such as Let's Encrypt (RFC 8555), once for the cluster. Workers
// only respond to the challenges. The main threads order and renew (certificate-renewer.ts), and load that
// code once the plugin is configured.

import { withoutCloud } from '../../../model/edition-defaults.ts'
import { notForConsumers, record, required, to, when } from '../../../model/fields.ts'
import { tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import { andThen } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { acmeAccounts, acmeChallenges, acmeOrders } from './acme-entities.ts'
import { acmeFields, warnOfConfig } from './acme-fields.ts'
import { acmeRoutes, certificateRenewers } from './acme-routes.ts'

const challengePath = /^\/\.well-known\/acme-challenge\/([\w-]{22,256})$/

const letsEncrypt = ['https://acme-v02.api.letsencrypt.org', 'https://acme-staging-v02.api.letsencrypt.org']

export const acme = defineShippedPlugin({
  name: 'acme',
  about: {
    group: 'Get certificates',
    purpose: "Obtains and renews certificates, for example from Let's Encrypt.",
    usualFields: ['account_email', 'tos_accepted', 'domains'],
  },
  priority: 1705,
  traits: {
    role: 'refuses',
    plainFields: ['domains', 'account_key', 'preferred_chain', 'storage_config'],
    harmlessValues: { 'config.storage_config.redis.cloud_authentication': withoutCloud },
  },
  streams: 'skips',
  needsReference: () => false,
  gatewayEntities: [acmeAccounts, acmeOrders, acmeChallenges],
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      route: to('routes', { eq: null }),
      service: to('services', { eq: null }),
      config: record(acmeFields, { warn: warnOfConfig }),
    },
    entity_checks: [
      when('config.api_uri', { one_of: letsEncrypt }, 'config.tos_accepted', { eq: true }),
      when('config.storage', { eq: 'redis' }, 'config.storage_config.redis.host', required),
      when('config.storage', { eq: 'redis' }, 'config.storage_config.redis.port', required),
      { custom_entity_check: { field_sources: ['config.storage'] } },
    ],
  },
  adminRoutes: acmeRoutes,
  async backgroundJob(host, tools) {
    const renewer = import('./certificate-renewer.ts').then(
      ({ CertificateRenewer }) => new CertificateRenewer(host, tools),
    )
    certificateRenewers.set(host, renewer)
    tools.signal.addEventListener('abort', () => certificateRenewers.delete(host))
    await (await renewer).run()
  },
  phases: {
    rewrite({ incoming }, _config, { catalog }) {
      const token = challengePath.exec(incoming.target)?.[1]
      if (token === undefined) return undefined
      const table = tableOf(acmeChallenges)
      // Requests for unknown tokens continue to the routes, since a service can order certificates of its
      // own.
      return andThen(catalog.one(table, lookupBy(table, 'token'), token), (challenge) =>
        challenge
          ? { status: 200, body: String(challenge.answer), headers: { 'Content-Type': 'text/plain' } }
          : undefined,
      )
    },
  },
})
