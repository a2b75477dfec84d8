// Translates Kong's variables for its database, and for the declarative configuration of DB-less mode.
import {
  each,
  fatalVariable,
  flag,
  isOn,
  oneOf,
  type SettingTexts,
  setting,
  switchedOff,
  type TranslationContext,
  translated,
  unneeded,
  type VariableEffect,
  type VariableRule,
} from './variable-rule.ts'

/** Without `KONG_DATABASE`, any of these variables implies that an external Postgres server is used. */
export const serverVariables = ['PG_HOST', 'PG_PORT', 'PG_USER', 'PG_PASSWORD', 'PG_DATABASE']

const connectionVariables: Record<string, VariableRule> = {
  PG_HOST: setting('postgres.host'),
  PG_PORT: setting('postgres.port'),
  PG_USER: setting('postgres.user', 'The default is `kong`.'),
  PG_PASSWORD: setting('postgres.password'),
  PG_DATABASE: setting('postgres.database', 'The default is `kong`.'),
  PG_SCHEMA: setting('postgres.schema'),
  PG_TIMEOUT: translated(['postgres.query_timeout', 'postgres.connect_timeout'], '', (text) => ({
    texts: { 'postgres.query_timeout': `${text}ms`, 'postgres.connect_timeout': `${text}ms` },
  })),
  PG_SSL: flag('postgres.ssl.enabled', 'When it is on, a server without TLS is rejected.'),
  PG_SSL_REQUIRED: translated(['postgres.ssl.enabled'], '', (text) =>
    isOn(text) ? { texts: { 'postgres.ssl.enabled': 'true' } } : {},
  ),
  PG_SSL_VERIFY: flag('postgres.ssl.verify', 'Unlike in Kong, the default is `on`.'),
  PG_SSL_VERSION: fatalVariable(
    'Troop accepts TLS 1.2 and 1.3 from Postgres',
    'set ssl_min_protocol_version on the server, and remove the variable',
    oneOf('tlsv1', 'tlsv1_1', 'tlsv1_2', 'any'),
  ),
  ...each(
    'PG_SSL_CERT PG_SSL_CERT_KEY',
    fatalVariable(
      'Troop accepts a Postgres client certificate only in a URL',
      'set sslcert and sslkey in postgres.url, and remove the variable',
    ),
  ),
  ...each(
    'PG_IAM_AUTH PG_AZURE_AUTH PG_GCP_AUTH',
    fatalVariable(
      'Troop does not fetch Postgres login tokens from a cloud provider',
      'have a sidecar or a timer renew the token in the file that TROOP_POSTGRES_PASSWORD_FILE points ' +
        'to, or use a password, and remove the variable',
      switchedOff,
    ),
  ),
}

export const postgresVariables: Record<string, VariableRule> = {
  DATABASE: translated(
    ['database'],
    '`off` runs the embedded Postgres and enables `kong_dbless`. Without this variable, a Postgres ' +
      'server is used if `KONG_PG_HOST`, `_PORT`, `_USER`, `_PASSWORD` or `_DATABASE` is set.',
    database,
  ),
  KIC: translated(['kong_dbless'], '`on` enables it, unless a Postgres server is used.', ingressController),
  DECLARATIVE_CONFIG: withoutPostgres(
    translated(['apply'], 'As in Kong, it is ignored if a Postgres server is used.', configurationFile),
  ),
  DECLARATIVE_CONFIG_STRING: withoutPostgres(
    translated(
      ['apply_text'],
      'As in Kong, it is ignored if a database or a file is configured.',
      configurationText,
    ),
  ),
  ...Object.fromEntries(
    Object.entries(connectionVariables).map(([name, rule]) => [name, withPostgres(rule)]),
  ),
  ...each(
    'PG_MAX_CONCURRENT_QUERIES PG_SEMAPHORE_TIMEOUT PG_KEEPALIVE_TIMEOUT PG_POOL_SIZE PG_BACKLOG',
    unneeded('all workers of a node share one pool, sized by postgres.pool_size'),
  ),
  ...each(
    `PG_RO_HOST PG_RO_PORT PG_RO_DATABASE PG_RO_SCHEMA PG_RO_TIMEOUT PG_RO_USER PG_RO_PASSWORD PG_RO_SSL
     PG_RO_SSL_VERIFY PG_RO_MAX_CONCURRENT_QUERIES PG_RO_SEMAPHORE_TIMEOUT PG_RO_KEEPALIVE_TIMEOUT PG_RO_POOL_SIZE
     PG_RO_BACKLOG`,
    unneeded('all reads use the primary, unless postgres.read_url points to a replica'),
  ),
  ...each(
    `DB_UPDATE_FREQUENCY DB_UPDATE_PROPAGATION DB_CACHE_TTL DB_CACHE_NEG_TTL DB_RESURRECT_TTL
     DB_CACHE_WARMUP_ENTITIES WORKER_CONSISTENCY WORKER_STATE_UPDATE_FREQUENCY`,
    unneeded('each change is sent to all nodes and workers immediately'),
  ),
}

/**
 * Kong's defaults for a Postgres server. They do not apply with `postgres.url`, which has its own user and
 * database.
 */
export function postgresDefaults({ usesPostgres, isSetInTroop }: TranslationContext): SettingTexts {
  if (!usesPostgres || isSetInTroop('postgres.url')) return {}
  return {
    'postgres.user': 'kong',
    'postgres.database': 'kong',
  }
}

function database(text: string): VariableEffect {
  if (text === 'postgres') return { texts: { database: text } }
  if (text === 'off') return { texts: { kong_dbless: 'true' } }
  return { refusal: { reason: 'must be postgres or off', remedy: 'use one of these, in lowercase' } }
}

function ingressController(text: string, { usesPostgres }: TranslationContext): VariableEffect {
  return isOn(text) && !usesPostgres ? { texts: { kong_dbless: 'true' } } : {}
}

function configurationFile(text: string, { isSetInTroop }: TranslationContext): VariableEffect {
  return isSetInTroop('apply_text')
    ? { unused: 'apply_text is also set and takes precedence' }
    : { texts: { apply: text } }
}

function configurationText(
  text: string,
  { variableValue, isSetInTroop }: TranslationContext,
): VariableEffect {
  const hasFile = variableValue('DECLARATIVE_CONFIG') !== undefined || isSetInTroop('apply')
  return hasFile ? { unused: 'a file is also set and takes precedence' } : { texts: { apply_text: text } }
}

/**
 * A file replaces all entities, so it must never be applied to a database that Kong would have left alone.
 */
function withoutPostgres(rule: VariableRule): VariableRule {
  const unused = 'as in Kong, it is read only with KONG_DATABASE=off'
  return {
    ...rule,
    translate: (text, context) => (context.usesPostgres ? { unused } : rule.translate(text, context)),
  }
}

function withPostgres(rule: VariableRule): VariableRule {
  const unused = 'it is read only with KONG_DATABASE=postgres'
  return {
    ...rule,
    translate: (text, context) => (context.usesPostgres ? rule.translate(text, context) : { unused }),
  }
}
