// Who may import whom. docs/internals/architecture.md describes the folders, and tidy.test.ts holds the source to these rules.
import type { Import } from './sources.ts'

/** Says what is wrong with an import. @param from  the importing file, from the root */
export type ImportRule = (from: string, imported: Import) => string | undefined

/** The types that plugins are written against, without the code that loads and checks plugins. */
const pluginInterface = [
  'plugin',
  'request',
  'response',
  'host',
  'admin',
  'job',
  'shipped',
  'plugin-scope',
  'body-hold',
].map((name) => `plugin-api/${name}.ts`)

/** Each folder imports only folders above it. `x (types)` allows `import type` only; `folder/file` allows that file only. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  migrations: [],
  base: [],
  reports: ['base'],
  config: ['base'],
  rpc: ['base'],
  control: ['base', 'reports', 'rpc'],
  tables: ['base'],
  database: ['base', 'migrations'],
  'event-log': ['base', 'database'],
  store: ['base', 'tables', 'database', 'event-log (types)'],
  cache: ['base'],
  catalog: ['base', 'reports', 'tables', 'store', 'cache', 'event-log (types)'],
  'local-copy': ['base', 'tables', 'store (types)', 'event-log (types)', 'catalog'],
  cluster: ['base', 'reports', 'database', 'event-log', 'rpc'],
  balancing: ['base', 'reports'],
  model: ['base', 'tables'],
  declarative: ['base', 'reports', 'tables', 'store', 'model'],
  history: ['base', 'reports', 'tables', 'database', 'event-log', 'store', 'model', 'declarative'],
  'plugin-api': ['base', 'tables', 'catalog (types)', 'model'],
  'plugin-kit': ['base', 'tables', 'catalog (types)', 'model', 'plugin-api'],
  lua: ['base', 'tables', 'catalog (types)', 'model', 'plugin-api', 'plugin-kit'],
  plugins: ['base', 'tables', 'catalog (types)', 'model', 'plugin-api', 'plugin-kit', 'lua'],
  proxy: ['base', 'reports', 'tables', 'catalog', 'balancing', 'model', ...pluginInterface],
  admin: [
    'base',
    'reports',
    'tables',
    'event-log (types)',
    'store',
    'model',
    'declarative',
    'history',
    ...pluginInterface,
  ],
  kong08: [
    'base',
    'reports',
    'tables',
    'store',
    'catalog',
    'model',
    'plugin-api',
    'plugin-kit',
    'plugins',
    'proxy',
    'admin',
  ],
  // A plugin is one folder: `node` and `testing` know only the list of plugins, and `admin` is handed what it needs of them.
  node: [
    'base',
    'reports',
    'config',
    'rpc',
    'control',
    'tables',
    'database',
    'event-log',
    'store',
    'cache',
    'catalog',
    'local-copy',
    'cluster',
    'balancing',
    'model',
    'declarative',
    'history',
    'plugin-api',
    'plugin-kit',
    'lua',
    'plugins/plugins.ts',
    'proxy',
    'admin',
    'kong08',
  ],
  // Runs in the browser, so it takes only files without imports of Node.
  page: [
    'base (types)',
    'reports (types)',
    'reports/cluster-activity.ts',
    'reports/request-failure.ts',
    'reports/stream-conditions.ts',
    'base/http/curl-command.ts',
    'base/json.ts',
    'base/text.ts',
  ],
  dev: ['base', 'reports', 'config', 'control', 'node'],
  testing: [
    'base',
    'tables',
    'store',
    'catalog',
    'model',
    'plugin-api',
    'plugins/plugins.ts',
    'proxy',
    'admin',
    'kong08',
    'node',
  ],
  cli: ['base', 'reports', 'config', 'control', 'database', 'model', 'declarative', 'history', 'node', 'dev'],
  commands: [
    'base',
    'reports',
    'config',
    'control',
    'declarative',
    'plugin-api/module-hooks.ts',
    'lua',
    'node',
    'dev',
    'cli',
  ],
  'bin.ts': ['base'],
  'kong-bin.ts': ['cli'],
  'index.ts': ['base', 'tables', 'catalog', 'plugin-api', 'plugin-kit'],
}

/** The files that lie directly in a folder. */
const loose = '.'

/** Each subfolder imports only those before it. The subfolders of other folders are parts of one whole. */
const subfolders: Readonly<Record<string, readonly string[]>> = {
  base: [loose, 'net', 'http', 'logs', 'threads', 'os'],
  database: [loose, 'embedded'],
  'plugin-kit': [loose, 'auth', 'editing', 'grpc', 'limits', 'logging', 'tracing'],
  proxy: [
    'http',
    'http2',
    'compression',
    'access-log',
    'stats',
    'inbound',
    'outbound',
    'pipeline',
    'routing',
    loose,
  ],
  admin: ['server', 'kong3'],
  node: [
    'host',
    'kong-import',
    'counters',
    'places',
    'agent',
    'workers',
    'problems',
    'metrics',
    'admin',
    'declarative',
    'steps',
    loose,
  ],
}

/** Collections of independent files, each of which others may import. */
const withoutDoor = [
  'base/',
  'reports/',
  'tables/',
  'model/',
  'declarative/',
  'history/',
  'plugin-api/',
  'plugin-kit/',
  'admin/server/',
  'node/host/',
  'node/kong-import/',
  'cli/',
]

/**
 * Files besides a folder's door (the file with its name) and its errors that others may enter by: the data that
 * a folder speaks in, where the door would pull its machinery along.
 */
const sideDoors: readonly string[] = [
  'migrations/log-indexes.ts',
  'migrations/migrations.ts',
  'src/balancing/balancer.ts',
  'src/balancing/hash-value.ts',
  'src/balancing/health.ts',
  'src/balancing/srv-hosts.ts',
  'src/balancing/target-address.ts',
  'src/balancing/upstream-state.ts',
  'src/catalog/apply.ts',
  'src/catalog/catalog-copy.ts',
  'src/catalog/keys.ts',
  'src/config/admin-tokens.ts',
  'src/config/kong-env/sources.ts',
  'src/control/readiness.ts',
  'src/database/embedded/embedded.ts',
  'src/database/log-indexes.ts',
  'src/database/migrate.ts',
  'src/database/notes.ts',
  'src/database/tables.ts',
  'src/dev/shell.ts',
  'src/event-log/digest.ts',
  'src/event-log/event.ts',
  'src/event-log/event-pages.ts',
  'src/event-log/log-pruner.ts',
  'src/lua/fields/custom-fields.ts',
  'src/rpc/wire.ts',
]

/** They put the parts of other folders together; `kong08` has a form of its own of parts of each folder. */
const mayUseAnyFile = ['node', 'testing', 'kong08']

export const faultOfLayers: ImportRule = (importer, { path, typeOnly }) => {
  const [from, to] = [folderOf(importer), folderOf(path)]
  const allowed = mayImport[from]
  if (!allowed) return `the table has no row for ${from}`
  if (from === to || allowed.includes(to) || allowed.includes(path.replace(/^src\//, ''))) return undefined
  if (allowed.includes(`${to} (types)`)) return typeOnly ? undefined : 'must be import type'
  return `${from} may not import ${to}`
}

export const faultOfSubfolders: ImportRule = (importer, { path }) => {
  const order = subfolders[folderOf(importer)]
  if (!order || folderOf(path) !== folderOf(importer)) return undefined
  const [from, to] = [subfolderOf(importer), subfolderOf(path)]
  const unknown = [from, to].find((name) => !order.includes(name))
  if (unknown !== undefined) return `the table lacks the subfolder ${unknown}`
  return order.indexOf(to) <= order.indexOf(from) ? undefined : `${from} comes before ${to}`
}

export const faultOfPlugins: ImportRule = (importer, { path }) => {
  if (folderOf(importer) !== 'plugins' || folderOf(path) !== 'plugins' || subfolderOf(importer) === loose)
    return undefined
  return subfolderOf(importer) === subfolderOf(path) ? undefined : 'shared code belongs in plugin-kit'
}

export const faultOfDoor: ImportRule = (importer, { path }) => {
  const [from, to] = [folderOf(importer), folderOf(path)]
  if (from === to || mayUseAnyFile.includes(from) || sideDoors.includes(path)) return undefined
  const name = path.replace(/^src\//, '')
  const isDoor =
    [`${to}/${to}.ts`, `${to}/errors.ts`].includes(name) ||
    withoutDoor.some((start) => name.startsWith(start))
  return isDoor ? undefined : `${to} is entered by ${to}.ts`
}

/** `src/cache/floor.ts` is in cache, `commands/start.ts` in commands, `src/bin.ts` is by itself. */
export function folderOf(path: string): string {
  const [top, next] = path.split('/') as [string, string]
  return top === 'src' ? next : top
}

/** @param path  below `src` */
function subfolderOf(path: string): string {
  const [, , subfolder, below] = path.split('/')
  return below === undefined ? loose : (subfolder as string)
}
