import type { Json, Row } from '../../base/json.ts'
import { coreFields, defineEntity, type FieldVerdict } from '../../model/tables/define.ts'
import { maskUrl } from '../../model/tables/masks.ts'
import { parseUpstreamUrl } from './upstream-url.ts'

/** A Kong 0.8 API: matches requests by host or path, and defines their upstream. */
export const api = defineEntity({
  name: 'apis',
  alias: 'name',
  fields: {
    ...coreFields,
    name: {
      type: 'string',
      unique: true,
      default: ({ values }) => defaultName(values),
      check: checkName,
      example: 'mockbin',
      help: 'unique; letters, digits and `. _ - ~`; derived from the host or path if not set',
    },
    request_host: {
      type: 'string',
      unique: true,
      check: checkHost,
      example: 'mockbin.com',
      help: 'unique; a host name, optionally with a wildcard at one end: `*.example.com`, `example.*`',
    },
    request_path: {
      type: 'string',
      unique: true,
      check: checkPath,
      example: '/mockbin',
      help: 'unique; a path prefix, matched in whole segments',
    },
    strip_request_path: {
      type: 'boolean',
      default: false,
      help: 'strip `request_path` before sending the request upstream',
    },
    upstream_url: {
      type: 'url',
      required: true,
      check: checkUpstream,
      redact: maskUrl,
      example: 'http://mockbin.com',
      help: '`http` or `https` URL of the upstream; for a gRPC server `grpc://host:port` or `grpcs://host:port`',
    },
    preserve_host: {
      type: 'boolean',
      default: false,
      help: "send the client's `Host` header to the upstream",
    },
  },
  lookups: [],
  whole: true,
  atLeastOneOf: ['request_host', 'request_path'],
})

function defaultName({ request_host, request_path }: Row): string | undefined {
  const source =
    typeof request_host === 'string' && request_host !== ''
      ? request_host
      : typeof request_path === 'string'
        ? request_path.replace(/^\//, '').replaceAll('/', '-')
        : undefined
  return source?.replace(/[^\w.\-~]/g, '-')
}

function checkName(value: Json): FieldVerdict {
  if (/^[\w.\-~]*$/.test(String(value))) return undefined
  return { error: "name must only contain alphanumeric and '., -, _, ~' characters" }
}

function checkHost(value: Json): FieldVerdict {
  const host = String(value)
  if (host === '') return undefined
  const wildcards = host.split('*').length - 1
  if (wildcards > 1) return { error: `Only one wildcard is allowed: ${host}` }
  if (wildcards === 1) {
    const rest = host.startsWith('*.') ? host.slice(2) : host.endsWith('.*') ? host.slice(0, -2) : ''
    if (rest === '') return { error: `Invalid wildcard placement: ${host}` }
    return rest.split('.').every(isLabel) ? undefined : { error: `Invalid value: ${host}` }
  }
  return host.split('.').every(isLabel) ? undefined : { error: `Invalid value: ${host}` }
}

function isLabel(label: string): boolean {
  return /^[a-z0-9_](?:[a-z0-9_-]*[a-z0-9_])?$/i.test(label)
}

function checkPath(value: Json): FieldVerdict {
  const path = String(value)
  if (path === '') return undefined
  if (!path.startsWith('/')) return { error: `must be prefixed with slash: '${path}'` }
  if (path.includes('//')) return { error: `invalid: '${path}'` }
  if (!/^[\w.\-~/]*$/.test(path))
    return { error: "must only contain alphanumeric and '., -, _, ~, /' characters" }
  return { value: path === '/' ? path : path.replace(/\/$/, '') }
}

function checkUpstream(value: Json): FieldVerdict {
  const url = String(value)
  if (!/^(?:https?|grpcs?):\/\//i.test(url)) return { error: 'Supported protocols are HTTP and HTTPS' }
  const upstream = parseUpstreamUrl(url)
  if (!upstream) return { error: 'upstream_url is not a url' }
  if (upstream.isGrpc && (upstream.path !== '' || upstream.query !== undefined))
    return { error: `a gRPC upstream_url must be a host and port, without a path or query: ${url}` }
  return undefined
}
