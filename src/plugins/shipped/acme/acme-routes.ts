// The plugin's Admin API routes, as in Kong.
import type { AdminHost, AdminRoute } from '../../api/admin.ts'
import { Refusal } from '../../api/plugin.ts'
import type { CertificateRenewer } from './certificate-renewer.ts'

/** A node has a certificate renewer while the plugin is configured. */
export const certificateRenewers = new WeakMap<AdminHost, Promise<CertificateRenewer>>()

const notConfigured = 'The acme plugin is not configured.'

export const acmeRoutes: readonly AdminRoute[] = [
  {
    method: 'post',
    path: '/acme',
    summary: 'Order a certificate for `host` immediately',
    responses: {
      201: 'The certificate is stored.',
      202: 'The order continues in the background.',
      400: 'The plugin does not order certificates for this host.',
      404: notConfigured,
      502: 'The order failed.',
    },
    async handle({ body }, host) {
      const renewer = await renewerOf(host)
      if (typeof body.host !== 'string') throw new Refusal(400, 'host must be provided')
      if (String(body.test_http_challenge_flow) === 'true')
        throw new Refusal(400, "test_http_challenge_flow is not supported: try the issuer's staging api_uri")
      const name = body.host.toLowerCase()
      return (await renewer.orderNow(name))
        ? { status: 201, body: { message: `certificate for host ${name} is created` } }
        : { status: 202, body: { message: `certificate for host ${name} is being ordered` } }
    },
  },
  {
    method: 'patch',
    path: '/acme',
    summary: 'Renew certificates that are due and retry failed orders immediately',
    responses: { 202: 'The nodes will check each name.', 404: notConfigured },
    async handle(_request, host) {
      await (await renewerOf(host)).checkNow()
      return { status: 202, body: { message: 'Renewal process started successfully' } }
    },
  },
  {
    method: 'get',
    path: '/acme/certificates',
    summary: 'List the certificates obtained by the acme plugin',
    responses: { 200: 'The certificates, without their keys.', 404: notConfigured },
    handle: async (_request, host) => ({ status: 200, body: { data: (await renewerOf(host)).describe() } }),
  },
  {
    method: 'get',
    path: '/acme/certificates/:host',
    summary: 'Describe the certificate that the acme plugin obtained for a host',
    parameters: { host: 'The host name that the certificate is for.' },
    responses: { 200: 'The certificate, without its key.', 404: 'The host has no such certificate.' },
    async handle({ params }, host) {
      const data = (await renewerOf(host)).describe().find((one) => one.host === params.host?.toLowerCase())
      if (!data) throw new Refusal(404, 'Certificate for host not found')
      return { status: 200, body: { data } }
    },
  },
]

function renewerOf(host: AdminHost): Promise<CertificateRenewer> {
  const renewer = certificateRenewers.get(host)
  if (!renewer) throw new Refusal(404, 'The acme plugin is not configured')
  return renewer
}
