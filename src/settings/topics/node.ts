// Declares the settings for the node itself: its directory, applied files, workers, plugins and caches.
import type { Setting } from '../setting.ts'

export const nodeSettings = {
  working_dir: {
    type: 'path',
    default: '~/.troop',
    alias: 'nginx_working_dir',
    help:
      "[Directory](operating.md#the-working-directory) for the node's name, PID, control token, logs and " +
      'local copy, which contains secrets. Each node needs its own.',
  },
  kong_env: {
    type: 'boolean',
    default: false,
    help:
      "Reads [Kong's `KONG_*` variables](kong-variables.md), and uses some of Kong's defaults, such as " +
      'port 8001 for the Admin API. The container image enables it.',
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
      'Number of threads that serve traffic, each with up to one core and its own cache. macOS and ' +
      'Windows always run one.',
  },
  workers_without_cpu_limit: {
    type: 'number',
    defaultText: 'no limit; 4 in the container image',
    minimum: 1,
    maximum: 256,
    help:
      'Maximum number of workers when neither `workers` nor a CPU limit is set, to save memory on large ' +
      'machines.',
  },
  worker_timeout: {
    type: 'duration',
    default: '10s',
    minimum: '0ms',
    reload: true,
    help:
      'How long a worker can be blocked before it is replaced and its connections are closed. Use at ' +
      'least `1s`, or `0ms` for no limit.',
  },
  strict_start: {
    type: 'boolean',
    default: false,
    help:
      '[Fails startup](operating.md#a-strict-start) instead of waiting for Postgres, or returning 503 ' +
      'for requests that need a missing plugin.',
  },
  stop_on_sigterm: {
    type: 'text',
    default: 'quit',
    choices: ['stop', 'quit'],
    reload: true,
    help:
      'How the node handles SIGTERM. `quit` [drains the node](operating.md#stop-without-losing-requests) and ' +
      'lets open requests finish, and `stop` terminates them after one second.',
  },
  stop_timeout: {
    type: 'duration',
    defaultText: 'after SIGTERM, one minute more than `proxy.drain_delay`; otherwise no limit',
    minimum: '0ms',
    reload: true,
    help:
      'How long a node may drain after a signal or `troop quit`, including `proxy.drain_delay`. It then aborts ' +
      'open connections, leaves the cluster, and exits within five seconds. Set it to five seconds less than ' +
      "your [supervisor's timeout](operating.md#stop-without-losing-requests), or `0ms` for no limit.",
  },
  custom_plugins: {
    type: 'list',
    defaultWord: 'bundled',
    default: [],
    reload: true,
    help:
      'Plugins to load: installed modules, module paths, or directories of [Lua ' +
      'plugins](lua-plugins.md). Relative paths begin with `./` or `../`, and start at the settings ' +
      "file's directory. Prefix a Lua plugin's path with `replace:` to [replace a bundled " +
      'plugin](lua-plugins.md#replace-a-shipped-plugin).',
  },
  plugin_servers: {
    type: 'servers',
    reload: true,
    help:
      'Servers for [Go, Python and JavaScript plugins](plugin-servers.md), such as `{my-plugin: {start: ' +
      '/usr/local/bin/my-plugin}}`. Each accepts `start`, `query`, `socket` and `timeout`.',
  },
  'lua.enabled': {
    type: 'boolean',
    default: true,
    reload: true,
    guard: true,
    help:
      'Runs [Lua code in plugin configurations](lua.md). If `false`, requests that need it receive a ' +
      '500. `custom_plugins` always run.',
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
  'lua.variables': {
    type: 'text',
    defaultText: 'none',
    secret: true,
    reload: true,
    help:
      'Further variables for `ngx.var` with their initial values, as a URL-encoded query string, such as ' +
      '`session_secret=abc&region=eu`. All Lua code can read them.',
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
      'Memory for the entity cache, which saves reads from the local copy or Postgres. The workers share ' +
      'nine tenths (half without a local copy), and the main thread uses the rest. Entries larger than a ' +
      'tenth of their cache are not stored.',
  },
  filter_keys_max: {
    type: 'number',
    default: 10_000_000,
    minimum: 0,
    help:
      'Maximum number of keys in the filter that rejects unknown credentials, at 9 to 15 bytes each. ' +
      'With more keys, or with `0`, every unknown key costs a query.',
  },
} as const satisfies Record<string, Setting>
