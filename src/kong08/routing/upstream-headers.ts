import { headerFlags, headerNameOf } from '../../proxy/http/field-names.ts'
import { createHeaderField, createNamedField } from '../../proxy/http/header-field.ts'
import { Headers } from '../../proxy/http/headers.ts'
import type { ProxyRequest } from '../../proxy/pipeline/proxy-request.ts'

/** As `Dialect.upstreamHeaders`. */
export function upstreamHeaders(request: ProxyRequest): Headers {
  const { clientAddress, scheme, port, host } = request
  const fields = [createNamedField(names.host, host)]
  let forwardedFor = ''
  let seen = 0
  for (const field of request.forwardedFields) {
    seen |= field.flags
    if ((field.flags & headerFlags.setByGateway) === 0) fields.push(field)
    else if ((field.flags & headerFlags.forwardedFor) !== 0) forwardedFor += `${field.value}, `
  }
  fields.push(createNamedField(names.realIp, clientAddress))
  fields.push(createNamedField(names.forwardedFor, forwardedFor + clientAddress))
  fields.push(scheme === 'https' ? protoHttps : protoHttp)
  // A value from a trusted proxy or a plugin is kept.
  if (port !== undefined && (seen & headerFlags.forwardedPort) === 0)
    fields.push(createNamedField(names.forwardedPort, port))
  return new Headers(fields)
}

/** Looked up once instead of for each request. */
const names = {
  host: headerNameOf('Host'),
  realIp: headerNameOf('X-Real-IP'),
  forwardedFor: headerNameOf('X-Forwarded-For'),
  forwardedPort: headerNameOf('X-Forwarded-Port'),
}
const protoHttps = createHeaderField('X-Forwarded-Proto', 'https')
const protoHttp = createHeaderField('X-Forwarded-Proto', 'http')
