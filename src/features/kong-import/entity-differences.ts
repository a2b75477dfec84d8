// Finds the differences from Kong that a stored row reveals. The differences for plugins are in
// plugin-differences.ts.
import { isObject, type Json, type JsonObject, memberAt, type Row, stringsIn } from '../../base/json.ts'
import { tokensOf } from '../../model/regex/regex-tokens.ts'
import { listsOnlyStreams } from '../../model/stream-plugins.ts'
import {
  act,
  type Differences,
  findPluginDifferences,
  hasMatch,
  luaCodeDifference,
} from './plugin-differences.ts'

export interface Difference {
  readonly rank: 'act' | 'note'
  readonly text: string
}

export interface DifferenceOptions {
  /** The setting `proxy.upstream_verify`. */
  readonly verifiesTls: boolean
  /** The names of the plugins in Lua and in plugin servers. */
  readonly customPlugins: ReadonlySet<unknown>
}

const authority = 'proxy.upstream_certificate_authority'

/** The hosts of cloud and AI providers, whose certificates come from public authorities. */
const providerHost =
  /^(?:https:\/\/)?[^/]*\.(?:(?:amazonaws|anthropic|azure|googleapis|openai)\.com|mistral\.ai)(?:[:/]|$)/i

const byEntity: Readonly<Record<string, (row: Row, options: DifferenceOptions) => Differences>> = {
  services: ({ protocol, tls_verify }, { verifiesTls }) => [
    verifiesTls &&
      tls_verify === null &&
      hasMatch(protocol, /^(?:https|grpcs|tls)$/) &&
      act(
        'tls_verify is not set, so Troop verifies their certificates whereas Kong did not by default; ' +
          `for a private CA, set ca_certificates or ${authority}`,
      ),
    hasMatch(protocol, /^grpc/) &&
      'write_timeout has no effect on gRPC, and errors have different gRPC statuses',
  ],
  routes: routeDifferences,
  upstreams: upstreamDifferences,
  targets: ({ weight }) => [
    weight === 0 && 'with weight 0, a target gets no requests even if all others fail',
  ],
  plugins: pluginDifferences,
}

export function findDifferences(entity: string, row: Row, options: DifferenceOptions): Difference[] {
  const found = byEntity[entity]?.(row, options) ?? []
  return found
    .filter(Boolean)
    .map((one) =>
      isObject(one) ? { rank: 'act', text: String(one.act) } : { rank: 'note', text: String(one) },
    )
}

function routeDifferences(route: Row): Differences {
  const { hosts, paths, methods, headers, snis, protocols, expression, regex_priority, strip_path } = route
  const regexes = stringsIn(paths).filter((path) => path.startsWith('~'))
  const conditions = [hosts, paths, methods, headers, snis].filter((one) => stringsIn(one).length > 0)
  const isStream = hasMatch(protocols, /^(?:tcp|tls|udp)/)
  return [
    regexes.length > 0 &&
      regex_priority !== 0 &&
      regex_priority !== 1 &&
      act('the higher regex_priority always wins'),
    conditions.length >= 4 &&
      'with four or more conditions, exact hosts and regular expressions still rank first',
    Array.isArray(hosts) && hosts.length === 0 && "an empty hosts list does not raise the route's rank",
    regexes.some(hasAlternatives) &&
      act('each alternative in a path regex matches only at the start of the path'),
    !isStream &&
      hasMatch(expression, /net\.dst\.port/) &&
      act("net.dst.port is the listener's port, not the one in Host"),
    strip_path &&
      hasMatch(expression, /http\.path\s*(?:=\^|~\s*(?:r#)?"[^^])/) &&
      act('strip_path only removes a match at the start of the path'),
    !expression &&
      String(protocols) === 'http' &&
      "HTTPS requests match too, unlike with Kong's router_flavor expressions",
    isStream && "a connection must match the route's protocols and snis",
    !isStream && hasMatch(snis, /./) && 'a request with a different server name receives a 421',
  ]
}

/** True for `a|b`, but not for `(a|b)`. */
function hasAlternatives(regex: string): boolean {
  let depth = 0
  return tokensOf(regex).some(({ text, inClass }) => {
    if (!inClass) depth += Number(text === '(') - Number(text === ')')
    return text === '|' && !inClass && depth === 0
  })
}

function upstreamDifferences(upstream: Row): Differences {
  const { algorithm, hash_on, hash_on_header, hash_fallback_header, healthchecks } = upstream
  const isOn = (...paths: string[]) => paths.some((path) => memberAt(healthchecks, path.split('.')))
  const isActive = isOn('active.healthy.interval', 'active.unhealthy.interval')
  const isPassive = isOn(
    ...['tcp_failures', 'http_failures', 'timeouts'].map((name) => `passive.unhealthy.${name}`),
  )
  return [
    isPassive && 'passive health checks count one failure per request, including refused connections',
    isPassive && !isActive && 'trial requests restore an unhealthy target',
    isActive && 'active health checks send probes of every type, even where Kong sent none',
    hasMatch(algorithm, /latency|least/) && 'open requests are counted per node, and affect target selection',
    hash_on !== 'none' &&
      'hashing may select different targets, e.g. for SRV records, empty values or hidden credentials',
    hasMatch(hash_on_header ?? hash_fallback_header, /-/) &&
      'a header whose name contains - is hashed, whereas Kong never found it',
  ]
}

function pluginDifferences(row: Row, { verifiesTls, customPlugins }: DifferenceOptions): Differences {
  const { name, config, service } = row
  const isSelfHosted = (address: Json | undefined) =>
    typeof address === 'string' && !providerHost.test(address)
  const url = memberAt(config, ['model', 'options', 'upstream_url'])
  if (customPlugins.has(name)) return [luaCodeDifference]
  return [
    name === 'aws-lambda' &&
      !memberAt(config, ['disable_https']) &&
      isSelfHosted(memberAt(config, ['host'])) &&
      act(
        'config.host: Troop verifies its certificate whereas Kong did not; for a private CA, set ' +
          `${authority}`,
      ),
    verifiesTls &&
      hasMatch(url, /^https:/i) &&
      isSelfHosted(url) &&
      act(
        'Troop verifies the certificate of upstream_url whereas Kong did not by default; for a private ' +
          `CA, set ${authority}, or give the route's service the protocol https and ca_certificates`,
      ),
    sendsLogsOverTls(name, config) &&
      act(
        `Troop verifies the receiver's certificate whereas Kong did not; for a private CA, set ${authority}`,
      ),
    service != null &&
      listsOnlyStreams(row) &&
      act("unless it is a logging plugin, it also runs on the service's HTTP requests"),
    ...findPluginDifferences(String(name), config as JsonObject),
  ]
}

function sendsLogsOverTls(name: Json | undefined, config: Json | undefined): boolean {
  if (name === 'tcp-log') return memberAt(config, ['tls']) === true
  const endpoints = ['http_endpoint', 'traces_endpoint', 'logs_endpoint']
  return endpoints.some((field) => hasMatch(memberAt(config, [field]), /^https:/i))
}
