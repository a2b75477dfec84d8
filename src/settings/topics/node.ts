// Declares the settings for the node itself: its directory, applied files, workers, plugins and caches.
import type { Setting } from '../setting.ts'

export const nodeSettings = {
  working_dir: {
    type: 'path',
    default: '~/.troop',
    alias: 'nginx_working_dir',
    help:
      'Directory where the node stores its name, PID, control token, logs and local copy, which ' +
      'contains secrets. Each node needs its own directory. See [the working ' +
      'directory](operating.md#the-working-directory).',
  },
  kong_env: {
    type: 'boolean',
    default: false,
    help:
      "Reads [Kong's `KONG_*` environment variables](kong-variables.md), so you can keep using your " +
      "existing Compose files and manifests. Some defaults change to match Kong's, such as port 8001 " +
      'for the Admin API. Values in `troop.yml` and `TROOP_*` variables override `KONG_*` variables. ' +
      "This setting is enabled in Troop's container image.",
  },
  kong_import: {
    type: 'boolean',
    default: true,
    help:
      "With `kong_env`, a node [imports Kong 3's tables](../from-kong/import.md) the first time it " +
      'starts on a database that contains them. If `false`, the gateway starts empty, reports ready ' +
      'even after a rejected import, and does not warn about later changes to those tables.',
  },
  kong_dbless: {
    type: 'boolean',
    default: false,
    help:
      'With the embedded Postgres, makes the node [present itself as a DB-less ' +
      'Kong](ingress-controller.md#a-node-without-a-database). Unless it has files to apply, the node ' +
      'does not report ready until it has at least one entity. `KONG_DATABASE=off` enables this ' +
      'setting.',
  },
  vault_env_prefix: {
    type: 'text',
    defaultText: 'no prefix',
    guard: true,
    help:
      'Prefix added to the environment variable name in a [vault reference](vaults.md) such as ' +
      '`{vault://env/name}`. Use the same value on all nodes.',
  },
  vault_fs_prefix: {
    type: 'path',
    defaultText: 'the `fs` vault is disabled',
    guard: true,
    help:
      'Directory that contains the [files](vaults.md#files) that references such as ' +
      '`{vault://fs/name}` can read. Do not store any other secrets there.',
  },
  apply: {
    type: 'paths',
    default: [],
    help:
      'Kong or decK configuration files, or directories of them, to apply at startup and whenever they ' +
      'change. See [running a gateway from a file](kong-file.md).',
  },
  apply_text: {
    type: 'text',
    secret: true,
    help:
      'The contents of an additional file for `apply`, for platforms that can set environment ' +
      'variables but cannot mount files.',
  },
  apply_env: {
    type: 'boolean',
    default: false,
    help:
      'Replaces placeholders such as `$API_KEY` in the `apply` files with the environment variables of ' +
      'the same name.',
  },
  apply_skip_unknown: {
    type: 'boolean',
    default: false,
    help:
      'Skips unsupported plugins and entities in the `apply` files instead of rejecting the files. ' +
      'This can [leave a route without a security plugin](commands.md#plugins-that-troop-lacks).',
  },
  workers: {
    type: 'number',
    defaultWord: 'auto',
    defaultText:
      "one per core, up to the container's CPU limit and at most one per 170 MB of its memory limit",
    minimum: 1,
    maximum: 256,
    help:
      'Number of worker threads that serve traffic. Each worker uses up to one core and has its own ' +
      'cache. On macOS and Windows, a node always runs a single worker.',
  },
  workers_without_cpu_limit: {
    type: 'number',
    defaultText: 'no limit; 4 in the container image',
    minimum: 1,
    maximum: 256,
    help:
      'Maximum number of workers to start when neither `workers` nor a CPU limit is set. This saves ' +
      'memory when a container runs on a large machine.',
  },
  worker_timeout: {
    type: 'duration',
    default: '10s',
    minimum: '0ms',
    reload: true,
    help:
      'How long a worker can be blocked, for example by an infinite loop in a plugin, before it is ' +
      'replaced and its connections are closed. The minimum is `1s`; use `0ms` to disable the timeout.',
  },
  strict_start: {
    type: 'boolean',
    default: false,
    help:
      'Makes startup fail if the node would have to wait for Postgres or is missing a configured ' +
      'plugin. By default, the node waits for Postgres, and returns 503 for requests that need a ' +
      'missing plugin. See [strict startup](operating.md#a-strict-start).',
  },
  stop_on_sigterm: {
    type: 'text',
    default: 'stop',
    choices: ['stop', 'quit'],
    reload: true,
    help:
      'How the node handles SIGTERM. `stop` terminates open requests after one second, and `quit` ' +
      '[drains the node](operating.md#stop-without-losing-requests) and lets them finish.',
  },
  custom_plugins: {
    type: 'list',
    defaultWord: 'bundled',
    default: [],
    reload: true,
    help:
      'Additional plugins to load, given as installed module names, module paths, or paths to ' +
      'directories that contain [Lua plugins](lua-plugins.md). Relative paths must begin with `./` or ' +
      "`../` and are resolved against the directory of the settings file. Prefix a Lua plugin's path " +
      'with `replace:` to [replace the bundled plugin](lua-plugins.md#replace-a-shipped-plugin) of the ' +
      'same name.',
  },
  plugin_servers: {
    type: 'servers',
    reload: true,
    help:
      'Servers for [Go, Python and JavaScript plugins](plugin-servers.md), keyed by name, such as ' +
      '`{my-plugin: {start: /usr/local/bin/my-plugin}}`. Each server accepts the options `start`, ' +
      '`query`, `socket` and `timeout`.',
  },
  'lua.enabled': {
    type: 'boolean',
    default: true,
    reload: true,
    guard: true,
    help:
      "Allows [Lua code in plugin configurations](lua.md), such as pre-function's, to run. If `false`, " +
      'requests that need this code receive a 500. Plugins listed in `custom_plugins` run regardless ' +
      'of this setting.',
  },
  'lua.modules': {
    type: 'list',
    default: [],
    reload: true,
    guard: true,
    help:
      'Network modules that Lua code in plugin configurations is allowed to `require`, such as ' +
      '`resty.http`, or `*` for all of them. Anyone who can write a configuration can then reach every ' +
      'address that the node can reach.',
  },
  'lua.instructions_max': {
    type: 'number',
    default: 10_000_000,
    minimum: 10_000,
    reload: true,
    guard: true,
    help:
      'Maximum number of instructions that a single Lua call can execute before the request fails with ' +
      "a 500. With a higher limit, an infinite loop blocks the worker's other requests for longer.",
  },
  'lua.cpu_time_max': {
    type: 'duration',
    default: '1s',
    minimum: '10ms',
    reload: true,
    help:
      'Maximum CPU time that a single Lua call can use before the request fails with a 500. Time spent ' +
      'waiting is not counted.',
  },
  'lua.memory_max': {
    type: 'number',
    default: 64,
    unit: 'MB',
    minimum: 32,
    maximum: 1024,
    reload: true,
    guard: true,
    help: 'Maximum memory that Lua can use in each worker. A request that needs more fails with a 500.',
  },
  'lua.shared_dicts': {
    type: 'list',
    default: [],
    items: 'shared-dict',
    help:
      'The sizes of `ngx.shared` dictionaries, such as `bans 50m`. No entry is evicted from a dictionary ' +
      'that stays within its size. All dictionaries also share 8 MB. The sizes are reduced ' +
      'proportionally if they add up to more than 128 MB or a quarter of the memory limit.',
  },
  memory_cache_size: {
    type: 'number',
    defaultText: '128 MB; in a container with less than 960 MB, (its limit − 192 MB) / 6, down to 8 MB',
    unit: 'MB',
    fractional: true,
    minimum: 32,
    help:
      'Memory for the entity cache. The workers share nine tenths of it (half on a node without a ' +
      'local copy), and the main thread uses the rest. A larger cache reduces reads from the local ' +
      'copy or Postgres. Entries larger than a tenth of their cache are not stored. If you set a ' +
      'value, it must be at least 32 MB; only the default in a small container can be lower.',
  },
  filter_keys_max: {
    type: 'number',
    default: 10_000_000,
    minimum: 0,
    help:
      'Maximum number of keys in the in-memory filter that lets a node reject unknown credentials ' +
      'without a query. Each key uses 9 to 15 bytes. If there are more keys than this, or the value is ' +
      '`0`, every unknown key costs a query.',
  },
} as const satisfies Record<string, Setting>
