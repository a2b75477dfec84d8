// The parts of `.ci/release`: their test files, and the software that each one needs. Few changes affect
// these tests, or their programs take long to install. `.ci/run` runs all other files.
import { globSync } from 'node:fs'
import { root } from '../support/sources.ts'
import {
  common,
  type Dependency,
  type DependencyName,
  dependencies,
  essentialPrograms,
} from './dependencies.ts'

interface Part {
  /** `.ci/release` installs these for the part, and its tests can use no others (program-restriction.ts). */
  readonly needs: readonly DependencyName[]
  /** Patterns of paths in `test`, without `.test.ts`. */
  readonly files: readonly string[]
  readonly except?: readonly string[]
}

const parts: Readonly<Record<string, Part>> = {
  // The image, the Compose file, the workflow, and nodes under a memory limit. test/containers/README.md
  // describes the method and its limitations.
  image: {
    needs: ['buildah', 'go-guard', 'docker-compose', 'actionlint'],
    files: ['containers/{image,compose,kong-hybrid,memory-limit,workflow}'],
  },
  // The Helm chart, against a real API server.
  chart: {
    needs: ['buildah', 'kubernetes'],
    files: ['containers/chart*'],
  },
  // The systemd unit and the `docker run` commands, on an emulated machine with cgroup v2.
  machine: {
    needs: ['buildah', 'qemu'],
    files: ['containers/machine'],
  },
  // The Helm chart and the image under a real kubelet, on the emulated machine.
  kubelet: {
    needs: ['buildah', 'dnsmasq', 'kubernetes', 'postgresql', 'qemu'],
    files: ['containers/kubelet'],
  },
  // The Admin UI, and browsers as proxy clients.
  browser: {
    needs: ['chromium', 'chromium-headless-shell', 'haproxy', 'nginx'],
    files: ['clients/{page-*,browser,admin-api,cache-hits,compression,openid-connect,client-certificates}'],
  },
  // Keycloak, oauth2-proxy, OpenLDAP, Authlib, Pebble and Vault.
  identity: {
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
    needs: ['grpc-go', 'grpc-java', 'grpcio', 'luajit', 'python'],
    files: ['clients/{java,python,luajit,grpc-clients,grpc-servers,grpcio}'],
  },
  // FastAPI, Django REST and Spring Boot behind the OpenAPI documents that they generate, and uvicorn, which
  // merges trailers into the headers.
  frameworks: {
    needs: ['chromium-headless-shell', 'frameworks', 'spring'],
    files: ['clients/frameworks/*'],
  },
  // Generated paths for Tomcat and Express, which read paths in other ways than the router.
  paths: {
    needs: ['express', 'tomcat'],
    files: ['clients/guarded-paths'],
  },
  // Security plugins written with Kong's Go, Python and JavaScript PDKs, and their guide. `.ci/run` uses a
  // mock server.
  'plugin-servers': {
    needs: ['go-guard', 'kong-pdks'],
    files: ['clients/plugin-servers'],
  },
  // aws-lambda against moto, which verifies its signatures. It also follows the guides to cloud secrets and
  // managed Postgres with the AWS CLI.
  functions: {
    needs: ['moto', 'postgresql'],
    files: ['clients/{moto,aws-guides}'],
  },
  // The OpenAI and Anthropic SDKs against llama.cpp, with a 270 MB model from Hugging Face. Those SDKs and
  // boto3 also check the translation to Messages and Converse.
  ai: {
    needs: ['llama', 'model-clients'],
    files: ['clients/{llama,ai-translation}'],
  },
  // Zipkin, the Collector's receiver, and OpenTelemetry for Python.
  tracing: {
    needs: ['opentelemetry', 'otlp-receiver', 'zipkin'],
    files: ['clients/{span-receivers,opentelemetry}'],
  },
  // The alerts and dashboard queries on Debian's Prometheus, with the rules' real delays. Grafana itself is
  // not tested.
  monitoring: {
    needs: ['prometheus'],
    files: ['clients/prometheus'],
  },
  // The same traffic through nginx and through Troop, with Django, git, gRPC, WebSockets and slow clients.
  transparency: {
    needs: ['django', 'haproxy', 'nginx', 'python'],
    files: ['clients/transparency/{transparency,slow-clients}'],
  },
  // Transparency for tusd, a WebDAV server, boto3 with rclone, and skopeo with a registry.
  storage: {
    needs: ['boto3', 'docker-registry', 'nginx', 'python', 'rclone', 'tusd', 'webdav'],
    files: ['clients/transparency/storage'],
  },
  // Limits and token budgets that nodes share in Redis or behind twemproxy, and Lua's Redis client.
  redis: {
    needs: ['nutcracker', 'redis'],
    files: [
      'clients/{redis,redis-faults,lua-redis,shared-counts,quota-resets,ai-budget,token-budget/bills}',
      'system/limits/rate-limiting-advanced',
    ],
  },
  // decK, `troop config`, `troop start --apply` and shadow runs.
  'config-files': {
    needs: ['deck', 'deck-engine', 'wrk'],
    files: ['clients/deck', 'system/admin/{config,config-traffic,shadow}', 'system/node/start-apply'],
  },
  // Commands that manage nodes in the background, also on a terminal and for another user's node.
  commands: {
    needs: ['setcap'],
    files: ['system/cli/{cli,first-day,root-restart,terminal}'],
  },
  // Features on data planes. `.ci/run` tests their links, their rights and the delivery of writes.
  'data-planes': {
    needs: [],
    files: [
      'system/hybrid/{cache-invalidation,features,keyring,lacking-plugins,log-level,sponsored-start,verify,views}',
    ],
  },
  // The last release running alongside this one, and the data from each release.
  upgrades: {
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
  // TEST_NEWER_POSTGRES. With TEST_RELEASE=b4c05d60, the nodes run 0.7.0 and fail.
  postgres: {
    needs: ['newer-postgres', 'postgresql'],
    files: ['clients/postgres-upgrade'],
  },
  // A Postgres server that is unhealthy, full, emptied or restored, and starting from the local copy.
  outages: {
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
    needs: ['pgbouncer', 'postgresql'],
    files: ['system/keyring/*', 'system/cluster/cluster-keys', 'system/cli/secrets', 'clients/keyring'],
    except: ['system/keyring/activation'],
  },
  // Credentials, canaries, large files, many data planes, rolling replacements, cache invalidation and Lua
  // security plugins, all under traffic.
  load: {
    needs: ['haproxy', 'pgbouncer', 'postgresql'],
    files: [
      'system/plugins/{credentials,canary,lua-gates}',
      'system/admin/{config-atomicity,shadow-verdicts,shadow-validation,shared-commits}',
      'system/hybrid/{size,sponsored-size,stuck,cache-under-load}',
      'clients/{many-writers,rolling-replacement,sponsored-replacement,hybrid-haproxy}',
    ],
  },
  // Traffic under a memory limit.
  memory: {
    needs: ['prometheus'],
    files: [
      'system/memory/{container,gates,parsers,promotion,validators,mixed-load,scrapes,large-responses,control-plane,ai-translation,udp}',
      'system/memory/large-changes',
    ],
  },
  // Plans, undos, exports and searches with 100,000 and with one million consumers, under a memory limit.
  jobs: {
    needs: [],
    files: ['system/admin/many-consumers'],
  },
  // Revocations and lookups with many consumers.
  consumers: {
    needs: ['gcc', 'postgresql'],
    files: ['system/consumers/*'],
  },
  // A day of autoscaling.
  autoscaling: {
    needs: ['nftables', 'nginx'],
    files: ['system/autoscaling/autoscaling'],
  },
  // Two zones, and the guide for two datacenters.
  zones: {
    needs: ['deck', 'nftables', 'postgresql', 'python'],
    files: ['system/zones/*'],
  },
  // The production page, the guides that use a settings file, `troop dev` and `troop plugin`.
  guides: {
    needs: ['haproxy', 'postgresql'],
    files: [
      'clients/production',
      'system/manual/{contributing,settings-file}',
      'system/cli/{dev,plugin-commands}',
    ],
  },
  // The Promela models, membership across many seeds, and deliberate bugs that the simulation must detect.
  models: {
    needs: ['gcc', 'spin'],
    files: ['model/model', 'simulation/{mutants,crew}', 'unit/cluster/membership/{agreement,detection}'],
  },
  // The tool for mutation testing, and its list of equivalent mutants.
  mutation: {
    needs: [],
    files: ['mutation/{mutation,example/role-check}'],
  },
  // Every benchmark, at a very small size.
  benchmarks: {
    needs: ['deck', 'go-guard', 'haproxy', 'nftables', 'nginx', 'python', 'redis', 'strace', 'wrk'],
    files: ['bench/bench'],
  },
}

/**
 * These parts repeat the tests of the protocols, Node's private APIs and SQLite on the oldest supported
 * version of Node and on a newer one. Each is its own only dependency.
 */
export const nodeParts = ['node-24.9', 'node-26'] as const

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
