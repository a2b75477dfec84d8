// The code that decides access, and the tests that may detect its mutants. Add new code of that kind here.
import { globSync } from 'node:fs'
import { root } from '../support/sources.ts'

export interface Area {
  /** Patterns below `src`, without `.ts`. */
  readonly sources: readonly string[]
  /**
   * Patterns below `test`, without `.test.ts`. Almost every test runs some of this code, so without such a
   * list each survivor would cost a run of the whole suite.
   */
  readonly tests: readonly string[]
}

export type Scope = Readonly<Record<string, Area>>

const credentialPlugins = 'acl,basic-auth,hmac-auth,ip-restriction,jwt,key-auth,oauth2'
const otherPlugins = 'forward-auth,ldap-auth,mtls-auth,openid-connect,session,standard-webhooks'

export const accessScope: Scope = {
  plugins: {
    sources: [
      `plugins/shipped/{${credentialPlugins},${otherPlugins}}/*`,
      'plugins/kit/{auth,openid}/*',
      'base/net/x509/*',
      'plugins/api/preflight',
    ],
    tests: [
      'unit/admin/ui/field-choice',
      'unit/model/documents',
      'unit/model/secrets/plain-fields',
      'unit/model/{added-fields,edition-defaults}',
      'unit/plugins/api/fingerprint',
      'unit/plugins/kit/{auth,openid}/*',
      'integration/proxy/client-certificates',
      'unit/plugins/shipped/{address-rule,distinguished-name,http-date,ldap-*,openid-*,password-*,token-*}',
      `{unit,integration}/plugins/shipped/{${credentialPlugins},${otherPlugins}}{,-*}`,
      'integration/features/sign-in',
      'integration/kong08/{admin-credentials,admin-oauth2,hmac-auth,ip-restriction,jwt,oauth2}',
      'integration/plugins/api/plugin-entities',
      'integration/plugins/shipped/{callers-input,ldap-*,openid-*}',
      'integration/proxy/consumer-groups',
      'system/plugins/{acl,oauth2,session}',
    ],
  },
  'client certificates': {
    sources: ['proxy/client-verification'],
    tests: ['integration/proxy/client-certificates'],
  },
  'request validation': {
    sources: ['plugins/shipped/{oas-validation,request-validator}/*', 'plugins/kit/validation/**/*'],
    tests: [
      'unit/plugins/kit/validation/**/*',
      'integration/plugins/shipped/{oas-validation,request-validator}',
    ],
  },
  'plugin chain': {
    sources: ['proxy/pipeline/{access-phase,once,plugin-chains,request-resolver,stored-config}'],
    tests: [
      'unit/proxy/pipeline/{plugin-chains,request-resolver,stored-config}',
      'unit/proxy/routing/plans/plugin-scopes',
      'integration/plugins/api/{custom-plugins,plugin-interface,plugin-protocols,plugin-waits,plugins}',
      'integration/plugins/lua/lua-rewrite',
      'integration/plugins/shipped/{acl,key-auth,substitutes}',
      'integration/proxy/{access-runs,consumer-groups,explain,vault-references}',
    ],
  },
  'Admin API roles': {
    sources: [
      'admin/server/{access-control,known-tokens,rights,token-connections,user-request}',
      'base/admin-token',
      'features/users/{person,sign-in-issuer,sign-in-routes,user-api,user-routes,user-source}',
      'node/control/{local-user,token}',
      'reports/users',
      'settings/admin-tokens',
    ],
    tests: [
      'unit/admin/server/{access-control,known-tokens,rights,token-connections,user-request}',
      'unit/base/admin-token',
      'unit/features/person',
      'unit/features/user-source',
      'unit/node/control/*',
      'unit/settings/{admin-tokens,config,sign-in-conf}',
      'unit/settings/{secret-files,unfilled}',
      'integration/admin/admin-{listeners,requests,rights}',
      'integration/features/{sign-in,users}',
      'system/admin/users/{anonymous-callers,roles}',
      'system/admin/{rights,sign-in}',
    ],
  },
  masking: {
    sources: [
      'admin/declarative/planning/{masked-files,secrets}',
      'admin/declarative/reading/file-secrets',
      'admin/kong3/masking-reader',
      'admin/server/{logged-path,redaction}',
      'base/secret-text',
      'model/secrets/masked-*',
      'model/tables/masks',
      'plugins/api/{request-secrets,secret-links}',
      'plugins/shipped/ai-proxy/gateway-credentials',
      'proxy/access-log/secret-names',
      'proxy/dry-run/masked-config',
    ],
    tests: [
      'unit/admin/declarative/planning/{masked-files,secrets}',
      'unit/admin/declarative/{declarative,planning/plan,reading/file-secrets}',
      'unit/admin/kong3/masking-reader',
      'unit/admin/server/logged-path',
      'unit/admin/server/redaction',
      'unit/base/secret-text',
      'unit/model/secrets/*',
      'unit/model/tables/masks',
      'unit/plugins/api/request-secrets',
      'unit/plugins/shipped/gateway-credentials',
      'unit/proxy/access-log/secret-names',
      'integration/admin/declarative/configuration',
      'integration/admin/history/change-history',
      'integration/admin/{admin-events,admin-rights,placeholder-secrets}',
      'integration/plugins/shipped/{ai-credentials,request-transformer}',
      'integration/proxy/{access-log,explain,secret-links,vault-references}',
      'system/admin/rights',
    ],
  },
  encryption: {
    sources: [
      'base/{keyring,sealed-row,undecryptable-rows}',
      'base/os/spool',
      'catalog/decrypted-rows',
      'catalog/local-copy/copy-sealing',
      'datastore/keyring/*',
      'datastore/postgres/sealing{,-source}',
      'model/tables/secret-hash',
      'node/host/sealed-columns',
    ],
    tests: [
      'unit/base/os/spool',
      'unit/base/undecryptable-rows',
      'unit/base/{keyring,sealed-row}',
      'unit/catalog/local-copy/copy-sealing',
      'unit/catalog/decrypted-rows',
      'unit/datastore/postgres/sealing',
      'unit/model/tables/secret-hash',
      'unit/node/host/sealed-columns',
      'integration/datastore/keyring',
      'system/keyring/{activation,damage,missing-key}',
    ],
  },
  'cluster and link': {
    sources: [
      'cluster/key-rotation',
      'cluster/transport/{keys,tls,tls-transport}',
      'hybrid/offered-tables',
      'hybrid/tls/{greeting,link-dialer,link-server,trust}',
    ],
    tests: [
      'unit/cluster/{key-rotation,keys,tls,transport}',
      'unit/hybrid/*',
      'integration/cluster/transport',
      'integration/hybrid/*',
      'system/hybrid/{certificates,rights}',
    ],
  },
  'stamps and sponsors': {
    sources: [
      'catalog/{applied-history,checked-reads,direct-reads}',
      'catalog/cache/{min-position,single-flight}',
      'cluster/membership/sponsorships',
      'node/agent/sponsor{,ed-start}',
      'proxy/pipeline/read-consistency',
    ],
    tests: [
      'unit/catalog/{agent-catalog,applied-history,checked-reads,direct-reads,model,revalidation,worker-catalog}',
      'unit/catalog/cache/*',
      'unit/cluster/membership/sponsorships',
      'unit/node/agent/{sponsor,sponsored-start,startup}',
      'unit/proxy/pipeline/read-consistency',
      'integration/proxy/min-position',
      'simulation/scenarios/{catch-up,data-plane-restarts,histories,restores,sponsors,staleness}',
    ],
  },
}

/** Returns paths from the root. */
export function sourcesOf({ sources }: Area): string[] {
  return filesOf(sources.map((pattern) => `src/${pattern}.ts`))
}

/** Returns paths from the root. */
export function testsOf({ tests }: Area): string[] {
  return filesOf(tests.map((pattern) => `test/${pattern}.test.ts`))
}

function filesOf(patterns: string[]): string[] {
  return [...new Set(globSync(patterns, { cwd: root }))].sort()
}
