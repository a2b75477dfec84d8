// The parts of `.ci/release`: their sources, their test files, and the software that each one needs. Few
// changes affect these tests, or their programs take long to install. `.ci/run` runs all other files.
import { globSync } from 'node:fs'
import { accessScope } from '../mutation/scope.ts'
import { root } from '../support/sources.ts'
import {
  common,
  type Dependency,
  type DependencyName,
  dependencies,
  essentialPrograms,
} from './dependencies.ts'

interface Part {
  /**
   * Files and directories whose change selects the part, from the root, with `{a,b}` but no wildcards. Its
   * test files, what they import from `test`, and the Go modules that it needs select it too.
   */
  readonly sources: readonly string[]
  /** `.ci/release` installs these for the part, and its tests can use no others (program-restriction.ts). */
  readonly needs: readonly DependencyName[]
  /** Patterns of paths in `test`, without `.test.ts`. */
  readonly files: readonly string[]
  readonly except?: readonly string[]
}

/** Startup and shutdown. */
const lifecycle = ['src/node/{agent,host,node.ts,steps}', 'commands/{quit,start,stop}.ts']
const probes = ['src/node/listeners', 'src/admin/{kong3/status-api,server/routes/information}.ts']
const memoryBudget = [
  'src/base/threads',
  'src/base/os/{container-memory,group-limits}.ts',
  'src/node/{host/memory-watch,workers/worker-memory}.ts',
  'src/settings/memory-plan.ts',
]
const jobs = [
  'src/admin/{declarative,history}',
  'src/admin/kong3/{export-response,input,routes/configuration,routes/history}.ts',
  'src/base/threads/job-limits.ts',
  'src/features/config-files',
]
const keyring = [
  'src/{cli,datastore,features}/keyring',
  'src/base/{keyring,sealed-row}.ts',
  'src/datastore/postgres/{sealing,sealing-source}.ts',
  'src/node/host/sealed-columns.ts',
]
const http2 = [
  'src/proxy/http2',
  'src/proxy/inbound/{grpc-message-buffer,grpc-status}.ts',
  'src/proxy/inbound/http2-{body,connection,connections,head,reply}.ts',
  'src/proxy/outbound/http2-{exchange,pool,request-head,upstream-connection}.ts',
]
const bodies = [
  'src/proxy/http/{body-account,body-budget,body-disk,body-queue,body-store,buffered-body}.ts',
  'src/proxy/pipeline/{body-copy,buffered-response,piped-body,response-buffer}.ts',
]
/** A pattern with a wildcard becomes its directory. */
const mutatedSources = Object.values(accessScope).flatMap(({ sources }) =>
  sources.map((pattern) => `src/${pattern}.ts`.replace(/\/[^/]*\*.*/, '')),
)

const parts: Readonly<Record<string, Part>> = {
  // The image, the Compose file, the workflow, and nodes under a memory limit. test/containers/README.md
  // describes the method and its limitations.
  image: {
    sources: [
      'Dockerfile',
      '.dockerignore',
      '.github',
      'docs/deploy',
      'src/build',
      'src/cli/kong',
      'src/plugins/lua/modules/penlight.ts',
      'src/settings/{kong-env,memory-plan.ts}',
    ],
    needs: ['buildah', 'go-guard', 'docker-compose', 'actionlint'],
    files: ['containers/{image,compose,kong-hybrid,memory-limit,workflow}'],
  },
  // The Helm chart, against a real API server.
  chart: {
    sources: ['Dockerfile', 'docs/deploy/chart', 'docs/reference/kubernetes.md', ...lifecycle, ...probes],
    needs: ['buildah', 'kubernetes'],
    files: ['containers/chart*'],
  },
  // The systemd unit and the `docker run` commands, on an emulated machine with cgroup v2.
  machine: {
    sources: [
      'Dockerfile',
      'README.md',
      'docs/{start/production,reference/image}.md',
      'src/base/os',
      ...memoryBudget,
      ...jobs,
      'test/containers/support/machine',
    ],
    needs: ['buildah', 'qemu'],
    files: ['containers/machine'],
  },
  // The Helm chart and the image under a real kubelet, on the emulated machine.
  kubelet: {
    sources: [
      'Dockerfile',
      'docs/deploy/{chart,docker-entrypoint.sh}',
      'docs/reference/kubernetes.md',
      'src/{features/data-planes,hybrid}',
      ...lifecycle,
      ...probes,
      'test/containers/support/machine/agent.sh',
    ],
    needs: ['buildah', 'dnsmasq', 'kubernetes', 'postgresql', 'qemu'],
    files: ['containers/kubelet'],
  },
  // The Admin UI, and browsers as proxy clients.
  browser: {
    sources: [
      'src/admin/ui',
      'src/base/http/cookie.ts',
      'src/plugins/shipped/{compression,cors,openid-connect,proxy-cache,session}',
      'src/base/net/x509',
      'src/proxy/{client-verification.ts,compression,inbound/tls-server.ts}',
      'docs/reference/{listeners,plugins/openid-connect}.md',
    ],
    needs: ['chromium', 'chromium-headless-shell', 'haproxy', 'nginx'],
    files: ['clients/{page-*,browser,admin-api,cache-hits,compression,openid-connect,client-certificates}'],
  },
  // Keycloak, oauth2-proxy, OpenLDAP, Authlib, Pebble and Vault.
  identity: {
    sources: [
      'src/features/users',
      'src/plugins/kit/{auth,openid}',
      'src/plugins/shipped/{acme,forward-auth,jwt,ldap-auth,oauth2,openid-connect,session}',
      'src/base/{os/vault-folder,vault-files,vault-reference}.ts',
      'src/model/secrets/vault-values.ts',
      'src/node/agent/vault-watcher.ts',
      'docs/{guides/vault,reference/plugins/acme}.md',
      'test/clients/programs/oauth2_client.py',
    ],
    needs: [
      'authlib',
      'chromium-headless-shell',
      'keycloak',
      'oauth2-proxy',
      'pebble',
      'python',
      'slapd',
      'vault',
    ],
    files: ['clients/{keycloak,ldap-auth,oauth2,acme,hybrid-acme,vault-agent}'],
  },
  // Java, Python and Go clients and servers, mostly for gRPC, and LuaJIT.
  languages: {
    sources: [
      ...http2,
      'src/plugins/{kit/grpc,kit/grpc-call.ts,lua}',
      'src/plugins/shipped/grpc-{gateway,web}',
      'test/clients/programs/{Client.java,client.py,upstream.py}',
      'test/clients/programs/grpc{-java,-peer.ts,_client.py,_peer.py,_server.py}',
      'test/support/plugins/library.proto',
    ],
    needs: ['grpc-go', 'grpc-java', 'grpcio', 'luajit', 'python'],
    files: ['clients/{java,python,luajit,grpc-clients,grpc-servers,grpcio}'],
  },
  // FastAPI, Django REST and Spring Boot behind the OpenAPI documents that they generate, and uvicorn, which
  // merges trailers into the headers.
  frameworks: {
    sources: [
      'src/plugins/{api/preflight.ts,kit/validation,shipped/oas-validation}',
      'src/proxy/http/{header-forwarding,headers,watched-headers}.ts',
      'src/proxy/outbound/{http2-request-head,request-body,request-head}.ts',
      'src/proxy/pipeline/request-trailers.ts',
      'docs/guides/request-validation.md',
      'test/clients/programs/frameworks',
    ],
    needs: ['chromium-headless-shell', 'frameworks', 'spring'],
    files: ['clients/frameworks/*'],
  },
  // Generated paths for Tomcat and Express, which read paths in other ways than the router.
  paths: {
    sources: [
      'src/base/{http/request-path,letter-case}.ts',
      'src/model/{expression,regex}',
      'src/proxy/{pipeline/path-readings.ts,routing}',
      'test/clients/programs/path-servers',
    ],
    needs: ['express', 'tomcat'],
    files: ['clients/guarded-paths'],
  },
  // Security plugins written with Kong's Go, Python and JavaScript PDKs, and their guide. `.ci/run` uses a
  // mock server.
  'plugin-servers': {
    sources: [
      'src/features/plugin-servers',
      'src/settings/plugin-servers.ts',
      'src/plugins/{api/plugin-server.ts,lua/pdk,servers}',
      'docs/guides/go-plugin.md',
      'test/clients/programs/{js,python}-guard',
    ],
    needs: ['go-guard', 'kong-pdks'],
    files: ['clients/plugin-servers'],
  },
  // aws-lambda against moto, which verifies its signatures. It also follows the guides to cloud secrets and
  // managed Postgres with the AWS CLI. The lock file has the versions of the AWS packages.
  functions: {
    sources: [
      'src/plugins/{kit/aws,kit/functions,kit/renewed-credentials.ts,shipped/aws-lambda}',
      'package-lock.json',
      'docs/guides/{cloud-secrets,managed-postgres}.md',
    ],
    needs: ['moto', 'postgresql'],
    files: ['clients/{moto,aws-guides}'],
  },
  // The OpenAI and Anthropic SDKs against llama.cpp, with a 270 MB model from Hugging Face. Those SDKs and
  // boto3 also check the translation to Messages and Converse.
  ai: {
    sources: [
      'src/plugins/{kit/ai,shipped/ai-budget,shipped/ai-proxy}',
      'src/proxy/pipeline/{provider-exchange,translated-response}.ts',
      'docs/guides/token-budgets.md',
      'test/clients/programs/{model-clients,small-model,translation-clients}.py',
    ],
    needs: ['llama', 'model-clients'],
    files: ['clients/{llama,ai-translation}'],
  },
  // Zipkin, the Collector's receiver, and OpenTelemetry for Python.
  tracing: {
    sources: [
      'src/base/logs/log-capture.ts',
      'src/plugins/{kit/tracing,shipped/opentelemetry,shipped/zipkin}',
      'test/clients/programs/otel_client.py',
    ],
    needs: ['opentelemetry', 'otlp-receiver', 'zipkin'],
    files: ['clients/{span-receivers,opentelemetry}'],
  },
  // The alerts and dashboard queries on Debian's Prometheus, with the rules' real delays. Grafana itself is
  // not tested.
  monitoring: {
    sources: [
      'docs/deploy/{alerts.yml,dashboard.json}',
      'src/{features/metrics,plugins/shipped/prometheus,proxy/stats}',
    ],
    needs: ['prometheus'],
    files: ['clients/prometheus'],
  },
  // The same traffic through nginx and through Troop, with Django, git, gRPC, WebSockets and slow clients.
  transparency: {
    sources: [...bodies, ...http2, 'src/proxy/{inbound,outbound}', 'test/clients/programs/django_app.py'],
    needs: ['django', 'haproxy', 'nginx', 'python'],
    files: ['clients/transparency/{transparency,slow-clients}'],
  },
  // Transparency for tusd, a WebDAV server, boto3 with rclone, and skopeo with a registry. Its sources buffer
  // bodies and handle `Expect`.
  storage: {
    sources: [...bodies, 'src/proxy/{inbound,outbound}', 'test/clients/programs/s3_client.py'],
    needs: ['boto3', 'docker-registry', 'nginx', 'python', 'rclone', 'tusd', 'webdav'],
    files: ['clients/transparency/storage'],
  },
  // Limits and token budgets that nodes share in Redis or behind twemproxy, and Lua's Redis client.
  redis: {
    sources: [
      'src/{features/limit-usage,limits/counters,plugins/kit/limits}',
      'src/plugins/lua/modules/{redis-sessions,resty-redis}.ts',
      'src/plugins/shipped/{ai-budget,rate-limiting,rate-limiting-advanced,response-ratelimiting}',
    ],
    needs: ['nutcracker', 'redis'],
    files: [
      'clients/{redis,redis-faults,lua-redis,shared-counts,quota-resets,ai-budget,token-budget/bills}',
      'system/limits/rate-limiting-advanced',
    ],
  },
  // decK, `troop config`, `troop start --apply` and shadow runs.
  'config-files': {
    sources: [
      'commands/{config,start.ts}',
      'src/admin/{declarative,kong3}',
      'src/cli/config',
      'src/features/{config-files,shadow}',
    ],
    needs: ['deck', 'deck-engine', 'wrk'],
    files: ['clients/deck', 'system/admin/{config,config-traffic,shadow}', 'system/node/start-apply'],
  },
  // Commands that manage nodes in the background, also on a terminal and for another user's node.
  commands: {
    sources: ['commands', 'src/{bin.ts,cli,node/control}', ...lifecycle],
    needs: ['setcap'],
    files: ['system/cli/{cli,first-day,root-restart,terminal}'],
  },
  // Features on data planes. `.ci/run` tests their links, their rights and the delivery of writes.
  'data-planes': {
    sources: [
      'commands/hybrid',
      'src/{catalog/local-copy,hybrid}',
      'src/features/{cache-invalidation,data-planes,log-level}',
      'src/node/steps/{control-plane,uplink}.ts',
      ...keyring,
    ],
    needs: [],
    files: [
      'system/hybrid/{cache-invalidation,features,keyring,lacking-plugins,log-level,sponsored-start,verify,views}',
    ],
  },
  // The last release running alongside this one, and the data from each release.
  upgrades: {
    sources: ['migrations', 'src/{base/rpc,cluster,hybrid}', 'src/reports/{node,shadow,zone}-messages.ts'],
    needs: ['redis'],
    files: [
      'system/upgrades/*',
      'system/admin/{closed-rows,request-reports}',
      'system/plugins/{custom-names,session-claims}',
      'system/cli/access-status',
      'system/node/kong-import',
    ],
    except: ['system/upgrades/last-release'],
  },
  // Upgrading Postgres from Debian's version 15 to conda-forge's version 18, whose binaries are specified by
  // TEST_NEWER_POSTGRES. With TEST_RELEASE=b4c05d60, the nodes run 0.7.0 and fail. Its sources are the guide,
  // the log triggers and the detection of copied databases.
  postgres: {
    sources: ['docs/guides/upgrade-postgres.md', 'migrations', 'src/datastore/postgres', 'src/event-log'],
    needs: ['newer-postgres', 'postgresql'],
    files: ['clients/postgres-upgrade'],
  },
  // A Postgres server that is unhealthy, full, emptied or restored, and starting from the local copy.
  outages: {
    sources: ['src/datastore', 'src/catalog/local-copy', ...lifecycle, 'docs/reference/postgres.md'],
    needs: ['pgbouncer', 'postgresql'],
    files: [
      'clients/{sick-postgres,unusable-postgres,postgres-full,restores,emptied-database,previous-copy,restarts}',
      'clients/lost-registrations',
      'system/catalog/{resume,full-disk}',
      'system/hybrid/{sponsored-writes,catch-up,outage}',
      'system/settings/postgres-roles',
    ],
  },
  // The keyring, except for activation, and cluster key rotation.
  keys: {
    sources: [
      ...keyring,
      'src/cluster/{key-rotation.ts,transport}',
      'docs/guides/{keyring,lost-database,lost-secrets}.md',
    ],
    needs: ['pgbouncer', 'postgresql'],
    files: ['system/keyring/*', 'system/cluster/cluster-keys', 'system/cli/secrets', 'clients/keyring'],
    except: ['system/keyring/activation'],
  },
  // Credentials, canaries, large files, many data planes, rolling replacements, cache invalidation and Lua
  // security plugins, all under traffic.
  load: {
    sources: [
      'src/{admin/declarative,catalog,cluster/delivery,event-log,hybrid}',
      'src/features/{cache-invalidation,data-planes,shadow}',
      'src/plugins/{kit/auth,lua}',
      'src/plugins/shipped/{acl,basic-auth,canary,hmac-auth,jwt,key-auth,oauth2,proxy-cache}',
      ...lifecycle,
      'docs/guides/caching.md',
    ],
    needs: ['haproxy', 'pgbouncer', 'postgresql'],
    files: [
      'system/plugins/{credentials,canary,lua-gates}',
      'system/admin/{config-atomicity,shadow-verdicts,shadow-validation,shared-commits}',
      'system/hybrid/{size,sponsored-size,stuck,cache-under-load}',
      'clients/{many-writers,rolling-replacement,sponsored-replacement,hybrid-haproxy}',
    ],
  },
  // Traffic under a memory limit. Its sources hold bodies, connections or log records.
  memory: {
    sources: [
      ...memoryBudget,
      'src/proxy/{access-log,compression,http,http2,inbound,outbound,pipeline}',
      'src/base/{logs,parsing}',
      'src/plugins/kit/logging',
      'src/event-log',
      'test/support/plugins/records.proto',
      'test/system/memory/{peak-sampler.ts,texts.proto}',
    ],
    needs: ['prometheus'],
    files: [
      'system/memory/{container,gates,parsers,promotion,validators,mixed-load,scrapes,large-responses,control-plane,ai-translation,udp}',
      'system/memory/large-changes',
    ],
  },
  // Plans, undos, exports and searches with 100,000 and with one million consumers, under a memory limit.
  jobs: {
    sources: [...jobs, 'src/datastore/rows', 'test/system/memory/peak-sampler.ts'],
    needs: [],
    files: ['system/admin/many-consumers'],
  },
  // Revocations and lookups with many consumers.
  consumers: {
    sources: ['src/catalog', 'test/system/{faults/stalling-disk.c,memory/peak-sampler.ts}'],
    needs: ['gcc', 'postgresql'],
    files: ['system/consumers/*'],
  },
  // A day of autoscaling. Its sources cover node names, registration, startup, links and the keyring.
  autoscaling: {
    sources: [
      'src/base/node-name.ts',
      'src/cluster/{membership,own-registration.ts}',
      'src/hybrid',
      ...lifecycle,
      ...keyring,
    ],
    needs: ['nftables', 'nginx'],
    files: ['system/autoscaling/autoscaling'],
  },
  // Two zones, and the guide for two datacenters.
  zones: {
    sources: [
      'src/{base/net/zones.ts,features/zones,proxy/balancing}',
      'src/proxy/outbound/{attempts,balanced-request,retry-budget,retry-rules,status-retries}.ts',
      'docs/guides/two-datacenters.md',
      'test/support/network/long_link.py',
    ],
    needs: ['deck', 'nftables', 'postgresql', 'python'],
    files: ['system/zones/*'],
  },
  // The production page, the guides that use a settings file, `troop dev` and `troop plugin`.
  guides: {
    sources: [
      'docs/{guides,start}',
      'docs/internals/contributing.md',
      'commands/{dev.ts,plugin}',
      'src/cli/{dev,dev-screen.ts,plugin-skeleton.ts}',
      'src/testing',
    ],
    needs: ['haproxy', 'postgresql'],
    files: [
      'clients/production',
      'system/manual/{contributing,settings-file}',
      'system/cli/{dev,plugin-commands}',
    ],
  },
  // The Promela models, membership across many seeds, and deliberate bugs that the simulation must detect.
  models: {
    sources: ['src/{catalog,cluster,event-log}', 'test/{model,simulation}'],
    needs: ['gcc', 'spin'],
    files: ['model/model', 'simulation/{mutants,crew}', 'unit/cluster/membership/{agreement,detection}'],
  },
  // The tool for mutation testing, and its list of equivalent mutants.
  mutation: {
    sources: ['test/mutation', ...mutatedSources],
    needs: [],
    files: ['mutation/{mutation,example/role-check}'],
  },
  // Every benchmark, at a very small size.
  benchmarks: {
    sources: ['test/bench'],
    needs: ['deck', 'go-guard', 'haproxy', 'nftables', 'nginx', 'python', 'redis', 'strace', 'wrk'],
    files: ['bench/bench'],
  },
}

/**
 * These parts repeat the tests of the protocols, Node's private APIs and SQLite on the oldest supported
 * version of Node and on a newer one. Each is its own only dependency.
 */
export const nodeParts = ['node-24.9', 'node-26'] as const

const nodePartSources = [
  'src/base/{node-internals,parsing}',
  'src/catalog/local-copy',
  'src/proxy/{http2,inbound,outbound}',
  'test/integration/proxy/protocols',
]

export const partNames: readonly string[] = [...Object.keys(parts), ...nodeParts]

/** The paths of each part's files, from the root. */
export const releaseParts: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  Object.entries(parts).map(([name, { files, except = [] }]) => [
    name,
    globSync(files.map(toPath), { cwd: root, exclude: except.map(toPath) }).sort(),
  ]),
)

/** @param file  the path of a test file, from the root */
export function partOf(file: string): string | undefined {
  return Object.keys(parts).find((part) => releaseParts[part]?.includes(file))
}

export function sourcesOf(part: string): string[] {
  return (parts[part]?.sources ?? nodePartSources).flatMap(expandBraces)
}

export function dependenciesOf(part: string): Dependency[] {
  const names = parts[part]?.needs ?? nodeParts.filter((name) => name === part)
  return [common, ...names.map((name) => dependencies[name])]
}

/** Returns the programs that a fresh machine has after `.ci/release` has prepared it for this part. */
export function programsOf(part: string): string[] {
  return [...essentialPrograms, ...dependenciesOf(part).flatMap(({ provides }) => provides)]
}

function toPath(pattern: string): string {
  return `test/${pattern}.test.ts`
}

function expandBraces(pattern: string): string[] {
  const [group, choices] = /\{(.*?)\}/.exec(pattern) ?? []
  if (!group || !choices) return [pattern]
  return choices.split(',').flatMap((choice) => expandBraces(pattern.replace(group, choice)))
}
