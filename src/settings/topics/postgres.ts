// Declares the settings for the Postgres connection, the embedded Postgres server and the keyring.
import type { Setting } from '../setting.ts'

export const postgresSettings = {
  database: {
    type: 'text',
    defaultText: 'the embedded server, unless a `postgres` connection setting is given',
    choices: ['postgres'],
    defaultWord: 'off',
    help: 'Uses the server in the `postgres.*` settings instead of the embedded one.',
  },
  'postgres.url': {
    type: 'text',
    defaultText: 'the individual settings',
    form: 'postgres-url',
    secret: true,
    help:
      'A [libpq connection string](postgres.md), such as ' +
      '`postgres://troop@one,two/troop?sslmode=require`. Among several hosts, the node finds the ' +
      'primary. Missing parts come from the other `postgres.*` settings.',
  },
  'postgres.url_file': {
    type: 'secret-file',
    holds: 'postgres.url',
    defaultText: 'none',
    reload: true,
    help: 'Path to a [file](#secrets-from-files) that contains `postgres.url`.',
  },
  'postgres.host': {
    type: 'text',
    defaultText: '127.0.0.1, or the embedded server',
    form: 'host',
    help:
      'Host name, IP address or Unix socket directory of the Postgres server. ' +
      '[PgBouncer](postgres.md#pgbouncer) is supported in session or transaction mode.',
  },
  'postgres.port': {
    type: 'number',
    defaultText: '5432',
    minimum: 1,
    maximum: 65535,
    help: 'Port of the Postgres server.',
  },
  'postgres.user': {
    type: 'text',
    defaultText: 'troop',
    reload: true,
    help:
      'The Postgres user, which you can [change while running](postgres.md#a-new-password-or-user). It ' +
      'must be able to create tables, unless [another user runs the ' +
      'migrations](postgres.md#a-role-with-limited-rights).',
  },
  'postgres.user_file': {
    type: 'secret-file',
    holds: 'postgres.user',
    defaultText: 'none',
    reload: true,
    help:
      'Path to a [file](#secrets-from-files) that contains `postgres.user`, for credentials with a ' +
      'rotating user name.',
  },
  'postgres.password': {
    type: 'text',
    defaultText: 'none',
    secret: true,
    reload: true,
    help:
      'Password for `postgres.user`. If unset, the node tries `PGPASSWORD`, and then `~/.pgpass` or ' +
      '`PGPASSFILE`.',
  },
  'postgres.password_file': {
    type: 'secret-file',
    holds: 'postgres.password',
    defaultText: 'none',
    reload: true,
    help: 'Path to a [file](#secrets-from-files) that contains `postgres.password`.',
  },
  'postgres.database': {
    type: 'text',
    defaultText: 'troop',
    help: 'Name of the database, which must already exist.',
  },
  'postgres.schema': {
    type: 'text',
    defaultText: "the first schema in the user's `search_path`",
    form: 'schema',
    help:
      "Schema that holds Troop's tables. It is created if it does not exist. Nodes that use different " +
      'schemas in the same database form separate clusters.',
  },
  'postgres.ssl.enabled': {
    type: 'boolean',
    defaultText: 'TLS if the server offers it, as with `sslmode=prefer`',
    guard: true,
    help:
      'Requires [TLS](postgres.md#tls) for Postgres connections, or disables it if `false`. An `sslmode` ' +
      'in `postgres.url` overrides this setting.',
  },
  'postgres.ssl.verify': {
    type: 'boolean',
    default: true,
    guard: true,
    help:
      "Verifies the Postgres server's certificate and host name when `postgres.ssl.enabled` is on and " +
      '`postgres.url` has no `sslmode`. If `false`, anyone on the network path can read and modify the ' +
      'traffic.',
  },
  'postgres.ssl.certificate_authority': {
    type: 'file',
    defaultText: "Node's list",
    help: "PEM certificates of a private CA that issued the Postgres server's certificate.",
  },
  'postgres.pool_size': {
    type: 'number',
    default: 10,
    minimum: 2,
    maximum: 1000,
    help:
      "Size of each node's [connection pool](postgres.md#connections) for writes and cache misses. A " +
      'read replica gets a second pool of this size. An idle node keeps one connection, or up to four ' +
      'with `cluster.profile: wan`.',
  },
  'postgres.connect_timeout': {
    type: 'duration',
    default: '3s',
    minimum: '10ms',
    help:
      'How long to wait for a new connection, or for a free one from the pool, before Postgres is ' +
      'considered down.',
  },
  'postgres.query_timeout': {
    type: 'duration',
    default: '5s',
    minimum: '10ms',
    help:
      'How long a statement can run before Postgres is considered down. Increase it to let large reads ' +
      'finish on a slow server.',
  },
  'postgres.read_url': {
    type: 'text',
    defaultText: 'all reads use the primary',
    form: 'replica-url',
    secret: true,
    help:
      'The `postgres://…` URL of a read replica for uncached lookups, which also serves them while the ' +
      'primary is unreachable. If it lags or does not respond, the primary is used. Credentials default ' +
      "to the primary's.",
  },
  'postgres.read_url_file': {
    type: 'secret-file',
    holds: 'postgres.read_url',
    defaultText: 'none',
    reload: true,
    help: 'Path to a [file](#secrets-from-files) that contains `postgres.read_url`.',
  },
  'postgres.embedded_dir': {
    type: 'path',
    defaultText:
      '`~/.troop/postgres`; for root `/var/lib/troop/postgres`; with `kong_env`, `postgres` in `working_dir`',
    help:
      'Data directory for the embedded Postgres server, which runs when no `postgres` connection ' +
      'setting is given. Nodes that use the same directory share one server, and must run on the same ' +
      'machine and in the same PID namespace.',
  },
  keyring_keys: {
    type: 'list',
    default: [],
    items: 'keyring-key',
    secret: true,
    reload: true,
    guard: true,
    help:
      'Keys that [encrypt secrets](secrets.md) in Postgres and in the local copy. Each key is 32 ' +
      'bytes, base64-encoded. In a new database, the first key becomes the active one. If you lose the ' +
      'active key, you lose the configuration.',
  },
  keyring_keys_file: {
    type: 'secret-file',
    holds: 'keyring_keys',
    defaultText: 'none',
    reload: true,
    help:
      'Path to a [file](#secrets-from-files) that contains `keyring_keys`, one per line. The file must ' +
      'not be inside `working_dir`.',
  },
} as const satisfies Record<string, Setting>
