// Translates the directives that Kong injects into nginx. For example, `KONG_NGINX_PROXY_DENY` is `deny` in
// the proxy's server block.
import { type SettingName, settings } from '../settings.ts'
import { sharedDictForm } from '../shared-dicts.ts'
import { differingDirectives, differingStreamDirectives, differingWorkerDirectives } from './differences.ts'
import { gzipDirectives } from './gzip-variables.ts'
import { harmlessDirectives } from './harmless-directives.ts'
import { readConstants } from './nginx-constants.ts'
import { retryDirectives } from './retry-variables.ts'
import {
  clientVerificationDirectives,
  defaultClientCertificate,
  fixedProtocols,
  protocols,
  trustedAuthorities,
} from './tls-variables.ts'
import {
  bytesOf,
  difference,
  durationOf,
  each,
  fatalVariable,
  flag,
  oneOf,
  setting,
  type Translate,
  type TranslationContext,
  translated,
  unneeded,
  type VariableEffect,
  type VariableRule,
  wordsOf,
} from './variable-rule.ts'

export const tuning = unneeded('it tunes nginx, which Troop does not use')

/** Kong's default is 8k. Troop's plugins can read 8 MiB anyway, so a smaller buffer changes nothing. */
export const bodyBuffer = translated(['proxy.held_body_max'], 'It only raises the limit.', (text) => {
  const bytes = bytesOf(text.replace(/\s*;.*/s, ''))
  if (!Number.isSafeInteger(bytes)) return { unused: 'it must be a size, such as 16m' }
  return bytes > settings['proxy.held_body_max'].default
    ? { texts: { 'proxy.held_body_max': String(bytes) } }
    : {}
})

/** The directives that become settings, if they are in a block that applies to the proxy. */
export const proxyDirectives: Record<string, VariableRule> = {
  CLIENT_MAX_BODY_SIZE: setting('proxy.body_max'),
  CLIENT_BODY_BUFFER_SIZE: withEmbeddedDirectives(bodyBuffer),
  LARGE_CLIENT_HEADER_BUFFERS: translated(
    ['proxy.head_line_max', 'proxy.request_line_max', 'proxy.head_max'],
    'The buffer size limits each line, and the total of all buffers limits the request head.',
    headerBuffers,
  ),
  CLIENT_HEADER_TIMEOUT: timeout('proxy.head_timeout'),
  CLIENT_BODY_TIMEOUT: timeout('proxy.upload_grace'),
  SEND_TIMEOUT: timeout('proxy.download_grace'),
  KEEPALIVE_TIMEOUT: timeout('proxy.idle_timeout'),
  HTTP2_MAX_CONCURRENT_STREAMS: setting('proxy.http2_streams_max'),
  ...gzipDirectives,
  ...retryDirectives,
  REAL_IP_HEADER: setting('real_ip_header'),
  REAL_IP_RECURSIVE: flag('real_ip_recursive'),
  SSL_PROTOCOLS: protocols,
  SSL_CIPHERS: setting('ssl_ciphers'),
  SSL_VERIFY_CLIENT: setting('ssl_verify_client', 'Only in the `PROXY` block.'),
  ...Object.fromEntries(
    Object.entries(clientVerificationDirectives).map(([name, rule]) => [name, withEmbeddedDirectives(rule)]),
  ),
  LUA_SSL_TRUSTED_CERTIFICATE: {
    ...trustedAuthorities,
    help: 'It is read in the same way as the variable of the same name.',
  },
  LUA_SHARED_DICT: withEmbeddedDirectives(translated(['lua.shared_dicts'], '', sharedDicts)),
  SET: withEmbeddedDirectives(
    translated(['lua.variables'], 'Only constants.', (_, { variableValue }) =>
      readConstants(proxyBlocks.flatMap((block) => variableValue(`NGINX_${block}_SET`) ?? [])),
    ),
    'set',
  ),
  PROXY_SSL_VERIFY: flag('proxy.upstream_verify', 'Unlike in Kong, the default is `on`.'),
  PROXY_SSL_TRUSTED_CERTIFICATE: setting('proxy.upstream_certificate_authority'),
}

const serviceTimeouts = unneeded("as in Kong, each service's own timeouts apply")

/** The directives that have no corresponding setting. */
export const commonDirectives: Record<string, VariableRule> = {
  ...each('SSL_PROTOCOLS PROXY_SSL_PROTOCOLS LUA_SSL_PROTOCOLS', fixedProtocols),
  ...each(
    'SSL_CIPHERS PROXY_SSL_CIPHERS',
    fatalVariable(
      'Troop cannot restrict the ciphers for these connections only',
      'use ssl_ciphers for all listeners, or enforce it at the other end, and remove the variable',
    ),
  ),
  UNDERSCORES_IN_HEADERS: fatalVariable(
    'Troop forwards headers that contain underscores',
    'remove such headers with request-transformer, and remove the variable',
    oneOf('on'),
  ),
  SSL_VERIFY_CLIENT: fatalVariable(
    'Troop verifies client certificates only for HTTPS requests to the proxy',
    'use KONG_NGINX_PROXY_SSL_VERIFY_CLIENT for those, protect other listeners in another way, and remove ' +
      'the variable',
    oneOf('off'),
  ),
  ...each(
    'ADD_HEADER MORE_SET_HEADERS MORE_CLEAR_HEADERS PROXY_HIDE_HEADER',
    headerRule('response-transformer'),
  ),
  ...each(
    'PROXY_SET_HEADER MORE_SET_INPUT_HEADERS MORE_CLEAR_INPUT_HEADERS',
    headerRule('request-transformer'),
  ),
  ...each(
    'PROXY_SSL_CERTIFICATE PROXY_SSL_CERTIFICATE_KEY GRPC_SSL_CERTIFICATE GRPC_SSL_CERTIFICATE_KEY',
    fatalVariable(...defaultClientCertificate),
  ),
  ...each(
    'SSL_CERTIFICATE SSL_CERTIFICATE_KEY',
    fatalVariable(
      "Troop does not read a listener's certificate from a directive",
      'use KONG_SSL_CERT and KONG_SSL_CERT_KEY, or their KONG_ADMIN_ forms, and remove the variable',
    ),
  ),
  ...differingDirectives,
  ...each('PROXY_CONNECT_TIMEOUT PROXY_READ_TIMEOUT PROXY_SEND_TIMEOUT', serviceTimeouts),
  ...each(
    `SENDFILE TCP_NODELAY TCP_NOPUSH KEEPALIVE SERVER_TOKENS LOG_FORMAT MAP PROXY_BUFFERS
     PROXY_MAX_TEMP_FILE_SIZE LUA_REGEX_MATCH_LIMIT LUA_REGEX_CACHE_MAX_ENTRIES LUA_MAX_RUNNING_TIMERS
     LUA_MAX_PENDING_TIMERS LUA_CODE_CACHE LUA_PACKAGE_PATH LUA_PACKAGE_CPATH OUTPUT_BUFFERS PROXY_TEMP_FILE_WRITE_SIZE
     LUA_SHARED_DICT`,
    tuning,
  ),
}

/** Families of directives that only tune nginx's performance. */
const tuningPattern =
  /^(GZIP|BROTLI|OPEN_FILE_CACHE|LINGERING|LUA_SOCKET|HTTP2|UPSTREAM_KEEPALIVE)(_|$)|_(BUFFERS?|HASH_MAX|HASH_BUCKET)_SIZE$|_TEMP_PATH$/

/**
 * An unknown directive prevents startup, since it may be protecting something, as `allow`, `deny` and
 * `limit_req` do.
 */
export const unknownDirective = fatalVariable(
  'Troop cannot run this nginx directive, which may restrict access',
  'look for a setting, a service field or a plugin with the same effect, such as ip-restriction for allow and deny, and remove the variable',
)

const proxyOnly = difference(
  'Troop applies this directive only to the proxy, in the HTTP, PROXY and LOCATION blocks',
)

const upstreamKeepalive = difference(
  'proxy.upstream_idle_timeout and proxy.upstream_requests_max control when a connection to a service ' +
    'is closed',
)

/** Lists the blocks that apply to the proxy, the outermost first. */
export const proxyBlocks = ['HTTP', 'PROXY', 'LOCATION']

/** @param name  a variable name, without `KONG_`; the result is undefined if Kong would not inject it */
export function directiveRule(name: string): VariableRule | undefined {
  const [, block = '', directive = ''] = /^NGINX_([A-Z]+)_(.+)$/.exec(name) ?? []
  if (['STREAM', 'SPROXY', 'SUPSTREAM'].includes(block)) return streamRule(directive)
  if (block === 'UPSTREAM' && /^KEEPALIVE(_(REQUESTS|TIME|TIMEOUT))?$/.test(directive))
    return upstreamKeepalive
  const workerRule = (directive.startsWith('WORKER_') && differingWorkerDirectives[directive]) || tuning
  if (block === 'EVENTS' || block === 'WASM') return workerRule
  if (block === 'MAIN') return /^(INCLUDE|LOAD_MODULE)$/.test(directive) ? unknownDirective : workerRule
  const isProxyBlock = proxyBlocks.includes(block)
  if (!isProxyBlock && !['ADMIN', 'STATUS', 'UPSTREAM'].includes(block)) return undefined
  // In the HTTP block, nginx also applies it to the Admin API.
  if (directive === 'SSL_VERIFY_CLIENT' && block !== 'PROXY') return commonRule(directive)
  return (isProxyBlock && proxyDirectives[directive]) || commonRule(directive)
}

function commonRule(directive: string): VariableRule {
  return withEmbeddedDirectives(
    proxyDirectives[directive] && !commonDirectives[directive] ? proxyOnly : ignoredRule(directive),
  )
}

function ignoredRule(directive: string): VariableRule {
  const other = tuningPattern.test(directive) ? tuning : unknownDirective
  return harmlessDirectives[directive] ?? commonDirectives[directive] ?? other
}

/**
 * Also checks any further directives inside the value. Kong inserts a value into nginx.conf unchanged, so
 * `off; deny all` is two directives, and so is `$a $b {…} deny all`.
 * @param own  the name of an nginx directive that `rule` parses itself, also when it is repeated
 */
function withEmbeddedDirectives(rule: VariableRule, own?: string): VariableRule {
  const outcomesOf = (text: string, context: TranslationContext) =>
    text
      .replace(/(?<![^\s;{}])(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')|\$\{\w+\}/gs, 'text')
      .split(/\{[^}]*\}|;/)
      .slice(1)
      .map(wordsOf)
      .filter(([name]) => name !== '' && name !== own)
      .map(([name = '', ...values]) => ignoredRule(name.toUpperCase()).translate(values.join(' '), context))
  const refuseEmbedded = (text: string, context: TranslationContext) =>
    outcomesOf(text, context).find(({ refusal }) => refusal)
  const translate: Translate = (text, context) => {
    const outcome = refuseEmbedded(text, context) ?? rule.translate(text, context)
    const warning = outcomesOf(text, context).find(({ warning }) => warning)?.warning
    return warning ? { warning, ...outcome } : outcome
  }
  return { ...rule, translate, refuseEmbedded }
}

function headerRule(plugin: string): VariableRule {
  return fatalVariable(
    'Troop cannot run this nginx directive, and its header may protect something',
    `set or remove the header with a global ${plugin} plugin, and remove the variable`,
  )
}

/**
 * Kong has one variable for the directive, so further dictionaries are appended, as in `a 1m; lua_shared_dict
 * b 2m`.
 */
function sharedDicts(text: string): VariableEffect {
  const entries = `lua_shared_dict ${text}`.split(';').flatMap((statement) => {
    const [directive, ...values] = wordsOf(statement)
    return directive === 'lua_shared_dict' ? values.join(' ') : []
  })
  const valid = entries.filter((entry) => sharedDictForm.test(entry))
  const texts = { 'lua.shared_dicts': valid.join(',') }
  if (valid.length === entries.length) return { texts }
  return { texts, warning: 'is partly ignored: each dictionary needs a name and a size, such as cache 10m' }
}

const proxyProtocol = translated(['stream_proxy_protocol'], '', (text) =>
  // Unlike Kong's own flags, nginx flags accept `on` and `off` in any letter case, and nothing else.
  /^(on|off)$/i.test(text)
    ? { texts: { stream_proxy_protocol: text } }
    : { refusal: { reason: 'must be on or off', remedy: 'use on for version 1 of the PROXY header' } },
)

/** A stream directive only matters, even a security-relevant one, if the node has a stream listener. */
function streamRule(directive: string): VariableRule {
  const other = directive === 'PROXY_PROTOCOL' ? proxyProtocol : commonRule(directive)
  const rule =
    directive === 'PROXY_TIMEOUT' ? serviceTimeouts : (differingStreamDirectives[directive] ?? other)
  const translate: Translate = (text, context) => {
    const hasStreamListener =
      context.isSetInTroop('stream_listen') || (context.variableValue('STREAM_LISTEN') ?? 'off') !== 'off'
    return hasStreamListener ? rule.translate(text, context) : { unused: 'the node has no stream_listen' }
  }
  return { ...rule, translate }
}

/** Parses `large_client_header_buffers`: a count and a size, such as `4 16k`. */
function headerBuffers(text: string): VariableEffect {
  const [, count, digits, unit = ''] = /^(\d+)\s+(\d+)([km]?)$/i.exec(text) ?? []
  if (count === undefined) {
    return { refusal: { reason: 'must be a number and a size', remedy: 'use the form 4 16k' } }
  }
  return {
    texts: {
      'proxy.head_line_max': `${digits}${unit}`,
      'proxy.request_line_max': `${digits}${unit}`,
      'proxy.head_max': `${Number(count) * Number(digits)}${unit}`,
    },
  }
}

/** Troop does not allow a timeout of 0, so 0 becomes the minimum timeout. */
function timeout(name: SettingName): VariableRule {
  return translated([name], '', (text) => {
    // Only `keepalive_timeout` has a second time argument, for the `Keep-Alive` header.
    const [time = '', announced = time] = wordsOf(text)
    if (/^0+[a-z]*$/.test(time))
      return { texts: { [name]: '100ms' }, warning: `differs from Kong: ${name} is at least 100ms` }
    const texts = { [name]: durationOf(time) }
    if (durationOf(announced) === durationOf(time)) return { texts }
    return { texts, warning: `differs from Kong: the Keep-Alive header always announces ${name}` }
  })
}
