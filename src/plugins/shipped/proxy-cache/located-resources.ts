// Finds the resources that the response to a write has in `Location` and `Content-Location` (RFC 9111, 4.4).
import type { PluginHeaders, PluginRequest } from '../../api/request.ts'
import { clientUrlOf, resourceAt } from './cache-key.ts'

/** The base host of relative references, since a request may lack a valid `Host`. */
const baseHost = 'relative.invalid'

/**
 * Returns only resources on the client's host. A service that is unaware of the gateway writes its own host
 * and path, so these count too.
 */
export function locatedResources(request: PluginRequest, headers: PluginHeaders): string[] {
  const references = [...headers.all('location'), ...headers.all('content-location')]
  if (references.length === 0) return []
  const { host, path } = clientUrlOf(request)
  const hostnames = [baseHost, host, request.host, request.service?.host ?? baseHost].map(hostnameOf)
  const [clientPrefix, servicePrefix] = differingPrefixes(path, request.path)
  return references.flatMap((reference) => {
    const url = URL.parse(encodeBytes(reference), `http://${baseHost}${encodeBytes(path)}`)
    if (!url || !/^https?:$/.test(url.protocol) || !hostnames.includes(hostnameOf(url.host))) return []
    const paths = [url.pathname]
    if (`${url.pathname}/`.startsWith(`${servicePrefix}/`))
      paths.push(clientPrefix + url.pathname.slice(servicePrefix.length))
    return paths.map((one) => resourceAt({ host, path: one }))
  })
}

function hostnameOf(authority: unknown): string | undefined {
  return URL.parse(`http://${authority}`)?.hostname.replace(/\.$/, '')
}

/** Removes the segments with which both paths end: `/shop/orders` and `/v1/orders` give `/shop` and `/v1`. */
function differingPrefixes(clientPath: string, servicePath: string): [string, string] {
  const segmentsOf = (path: string) => path.replace(/\/$/, '').split('/')
  const [client, service] = [segmentsOf(clientPath), segmentsOf(servicePath)]
  while (client.length > 1 && client.at(-1) === service.at(-1)) {
    client.pop()
    service.pop()
  }
  return [client.join('/'), service.join('/')]
}

/** A header has one character per byte, which `URL` would encode as UTF-8 a second time. */
function encodeBytes(text: string): string {
  return text.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`)
}
