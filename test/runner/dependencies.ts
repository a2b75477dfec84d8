// The third-party software that parts of `.ci/release` can depend on: what each provides, and how the script
// installs it.

export interface Dependency {
  /** The programs that tests may then use. `python:<module>` is a Python module. */
  readonly provides: readonly string[]
  /** Debian packages. */
  readonly packages?: readonly string[]
  /** Go modules in test/clients/programs, which are built before the tests start. */
  readonly modules?: readonly string[]
  /** A command that calls a function of `.ci/release`. It runs after the packages are installed. */
  readonly install?: string
}

export type DependencyName = keyof typeof dependencies

/** Every part gets these. */
export const common: Dependency = {
  provides: ['curl', 'git', 'ip', 'ss', 'openssl', 'npm'],
  packages: ['curl', 'git', 'iproute2', 'openssl'],
}

/** Every Debian system has these. */
export const essentialPrograms = [
  'flock',
  'logger',
  'nsenter',
  'runuser',
  'script',
  'setpriv',
  'taskset',
  'unshare',
]

/** Only `.ci/run` installs these. A part that needs one must get an entry below. */
export const ciRunPrograms = ['dig', 'h2load', 'jq', 'nghttp']

const jdk = ['default-jdk-headless', 'maven']

export const dependencies = {
  actionlint: conda('actionlint', 'actionlint'),
  authlib: {
    provides: ['python:authlib', 'python:requests'],
    packages: ['python3-authlib', 'python3-requests'],
  },
  boto3: { provides: ['python:boto3'], packages: ['python3-boto3'] },
  // mmdebstrap runs Python scripts.
  buildah: debian('buildah', 'mmdebstrap', 'python3', 'runc'),
  chromium: debian('chromium'),
  // For tests that open many private windows, since the full browser would render toolbars for each.
  'chromium-headless-shell': debian('chromium-headless-shell'),
  deck: debian('deck'),
  'deck-engine': goModule('deck'),
  django: { provides: ['python:django', 'python:gunicorn'], packages: ['gunicorn', 'python3-django'] },
  dnsmasq: { provides: ['dnsmasq'], packages: ['dnsmasq-base'] },
  'docker-compose': conda('docker-compose', 'docker-compose'),
  'docker-registry': debian('docker-registry', 'skopeo'),
  express: { provides: [], install: 'install_express' },
  gcc: { provides: ['gcc'], packages: ['gcc', 'libc6-dev'] },
  frameworks: pip(
    'install_frameworks',
    'python:fastapi',
    'python:uvicorn',
    'python:httptools',
    'python:django',
    'python:schemathesis',
  ),
  'go-guard': goModule('go-guard'),
  'grpc-go': goModule('grpc-go'),
  'grpc-java': { provides: ['java'], packages: jdk, install: 'install_grpc_java' },
  grpcio: { provides: ['python:grpc'], packages: ['python3-grpcio'] },
  haproxy: debian('haproxy'),
  keycloak: { provides: ['java', 'kc.sh'], packages: jdk, install: 'install_keycloak' },
  'kong-pdks': pip('install_kong_pdks', 'kong-python-pluginserver', 'kong-js-pluginserver'),
  kubernetes: conda(
    'kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 etcd kubernetes-helm=4',
    'kubectl',
    'etcd',
    'helm',
    'kube-apiserver',
    'kube-controller-manager',
    'kube-proxy',
    'kube-scheduler',
    'kubelet',
  ),
  llama: conda('llama.cpp=9222=cpu*', 'llama-server'),
  luajit: { provides: ['luajit'], packages: ['luajit', 'lua-cjson'] },
  'model-clients': pip('install_small_model', 'python:openai', 'python:anthropic', 'python:boto3'),
  moto: pip('install_moto', 'aws', 'moto_server'),
  'newer-postgres': { provides: [], install: 'install_newer_postgres' },
  nftables: { provides: ['nft'], packages: ['nftables'] },
  nginx: { provides: ['nginx'], packages: ['nginx', 'libnginx-mod-stream'] },
  'node-24.9': { provides: [], install: 'install_node 24.9 24.9.0' },
  'node-26': { provides: [], install: 'install_node 26 26.15.1' },
  nutcracker: debian('nutcracker'),
  'oauth2-proxy': conda('oauth2-proxy=7.15.1', 'oauth2-proxy'),
  opentelemetry: pip('install_opentelemetry', 'python:opentelemetry'),
  'otlp-receiver': goModule('otlp-receiver'),
  pebble: goModule('pebble'),
  pgbouncer: debian('pgbouncer'),
  postgresql: {
    provides: ['initdb', 'pg_createcluster', 'pg_dump', 'pg_restore', 'psql'],
    packages: ['postgresql'],
  },
  prometheus: { provides: ['prometheus', 'promtool'], install: 'install_prometheus' },
  python: { provides: ['python3', 'python:urllib', 'python:wsgiref'], packages: ['python3'] },
  qemu: { provides: ['qemu-system-x86_64', 'mke2fs'], packages: ['qemu-system-x86', 'e2fsprogs'] },
  rclone: conda('rclone', 'rclone'),
  redis: { provides: ['redis-server', 'redis-cli'], packages: ['redis-server'] },
  setcap: { provides: ['setcap'], packages: ['libcap2-bin'] },
  slapd: debian('slapd'),
  spin: debian('spin'),
  spring: { provides: ['java'], packages: jdk, install: 'install_spring' },
  strace: debian('strace'),
  tomcat: { provides: ['java'], packages: jdk, install: 'install_tomcat' },
  tusd: goModule('tusd'),
  vault: conda('vault=2.0.1', 'vault'),
  webdav: goModule('webdav'),
  wrk: debian('wrk'),
  zipkin: {
    provides: ['java'],
    packages: jdk,
    install: 'copy_with_maven io.zipkin:zipkin-server:3.5.1:jar:exec',
  },
} satisfies Record<string, Dependency>

/** For packages that are named after their program. */
function debian(...packages: readonly string[]): Dependency {
  return { provides: packages, packages }
}

/** The environment is named after the first program. */
function conda(specs: string, ...provides: readonly string[]): Dependency {
  return { provides, install: `install_with_conda ${provides[0]} "${specs}" ${provides.join(' ')}` }
}

function pip(install: string, ...provides: readonly string[]): Dependency {
  return { provides: ['python3', ...provides], packages: ['python3-venv'], install }
}

function goModule(name: string): Dependency {
  return { provides: ['go'], modules: [name] }
}
