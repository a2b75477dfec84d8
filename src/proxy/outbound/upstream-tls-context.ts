// TLS options for HTTPS upstreams, with their trusted certificate authorities (CAs).
import { createHash } from 'node:crypto'
import {
  type ConnectionOptions,
  createSecureContext,
  type DetailedPeerCertificate,
  type SecureContext,
} from 'node:tls'
import QuickLRU from 'quick-lru'
import { trustedAuthorities } from '../../base/net/authorities.ts'
import { certificateName } from '../../base/net/certificate.ts'
import type { TrustSettings } from '../../base/net/rejected-certificates.ts'
import { UpstreamFailed } from '../http/errors.ts'
import type { ClientCertificate, ServiceConnection } from '../http/upstream.ts'

export interface UpstreamTlsContextOptions {
  /** Authorities (PEM) in addition to the system's. */
  readonly authorities?: string | undefined
  /** False accepts any certificate for any name. */
  readonly verify: boolean
}

/** The TLS options that a service can override. */
type ServiceTls = Pick<ServiceConnection, 'authorities' | 'verifiesTls' | 'verifyDepth' | 'clientCertificate'>

/**
 * The number of cached per-service contexts. A context with a client certificate and the system's CAs takes
 * up to 1 MB and 40 ms to create; with few CAs it takes 30 KB. QuickLRU keeps up to twice this number.
 */
const servicesMax = 50

export class UpstreamTlsContext {
  /**
   * Connections with different keys are pooled separately. Empty for the default context, which has no
   * service options.
   */
  readonly key: string
  /** Set if the client certificate cannot be presented. No request may be sent then. */
  readonly certificateError: UpstreamFailed | undefined
  readonly #authorities: string | undefined
  readonly #verify: boolean
  readonly #service: ServiceTls | undefined
  readonly #byService = new WeakMap<ServiceTls, UpstreamTlsContext>()
  /** Services with the same options share a context. */
  readonly #byKey = new QuickLRU<string, UpstreamTlsContext>({ maxSize: servicesMax })
  #options: ConnectionOptions | undefined

  constructor({ authorities, verify }: UpstreamTlsContextOptions, service?: ServiceTls, key = '') {
    this.#authorities = authorities
    this.#verify = verify
    this.#service = service
    this.key = key
    this.certificateError = service?.clientCertificate && validateClientCertificate(service.clientCertificate)
  }

  /** Returns this context, unless the service has options of its own. */
  forService(service: ServiceTls | undefined): UpstreamTlsContext {
    if (!service) return this
    const context = this.#byService.get(service) ?? this.#findContext(service)
    this.#byService.set(service, context)
    return context
  }

  #findContext(service: ServiceTls): UpstreamTlsContext {
    const { verifiesTls, verifyDepth, authorities, clientCertificate } = service
    const verify = verifiesTls ?? this.#verify
    if (verify === this.#verify && verifyDepth === null && !authorities && !clientCertificate) return this
    const json = JSON.stringify([verify, verifyDepth, authorities, clientCertificate])
    const key = createHash('sha256').update(json).digest('base64')
    const context =
      this.#byKey.get(key) ?? new UpstreamTlsContext({ authorities: this.#authorities, verify }, service, key)
    this.#byKey.set(key, context)
    return context
  }

  /** Returns an error if a valid chain has too many intermediate certificates. */
  checkDepth(certificate: DetailedPeerCertificate): Error | undefined {
    const depthMax = this.#service?.verifyDepth ?? Number.POSITIVE_INFINITY
    let depth = 0
    // The root is its own issuer.
    for (let { issuerCertificate: issuer } = certificate; issuer !== issuer?.issuerCertificate; depth++)
      issuer = issuer.issuerCertificate
    return depth > depthMax ? new Error(`the certificate chain is longer than ${depthMax}`) : undefined
  }

  /**
   * Created on first access, since loading the authorities takes 100 ms. All connections share one context: a
   * list of certificates would be hashed for each of them.
   */
  get options(): ConnectionOptions {
    this.#options ??= { rejectUnauthorized: this.#verify, secureContext: this.#createContext() }
    return this.#options
  }

  /** A service's own CAs replace those of the node. */
  get trustSettings(): TrustSettings {
    return this.#service?.authorities ? { authority: "the service's ca_certificates" } : {}
  }

  hasOptions({ authorities, verify }: UpstreamTlsContextOptions): boolean {
    return this.#authorities === authorities && this.#verify === verify
  }

  #createContext(): SecureContext {
    const trusted = this.#verify ? { ca: this.#trustedAuthorities() } : {}
    // Without the client certificate, a health check probe can still detect whether a target is up.
    const client = this.certificateError ? undefined : this.#service?.clientCertificate
    return createSecureContext({ ...trusted, ...(client && { cert: client.certificate, key: client.key }) })
  }

  #trustedAuthorities(): string[] {
    const serviceAuthorities = this.#service?.authorities
    return serviceAuthorities ? [...serviceAuthorities] : trustedAuthorities(this.#authorities)
  }
}

function validateClientCertificate(client: ClientCertificate): UpstreamFailed | undefined {
  const { certificate, key } = client
  const name = `the client certificate ${certificateName(client)}`
  // node:tls would ignore an empty string.
  if (certificate === '' || key === '')
    return new UpstreamFailed('client-certificate', `${name} or its key is missing`)
  try {
    createSecureContext({ cert: certificate, key })
    return undefined
  } catch (cause) {
    return new UpstreamFailed('client-certificate', `TLS rejects ${name}`, cause)
  }
}
