// Identifies requests by the certificate of their connection.

import type { X509Certificate } from 'node:crypto'
import type { TLSSocket } from 'node:tls'
import type { Row } from '../../../base/json.ts'
import { LogThrottle } from '../../../base/logs/log-throttle.ts'
import { memoize } from '../../../base/memoize.ts'
import { normalizeHostName } from '../../../base/net/host-name.ts'
import { presentedOn } from '../../../base/net/x509/presented.ts'
import type { NodeHost } from '../../api/node-host.ts'
import { type AccessTools, andThen, Refusal } from '../../api/plugin.ts'
import type { PluginRequest } from '../../api/request.ts'
import { Authenticator, unauthorized } from '../../kit/auth/authenticator.ts'
import { removeClientCopies, setIdentityHeader } from '../../kit/auth/identity.ts'
import { endSessionAt } from '../../kit/auth/login-limit.ts'
import { deny } from '../../kit/denial.ts'
import { type Client, ClientVerifier, distinguishedNameOf } from './client.ts'
import type { MtlsConfig } from './mtls-fields.ts'
import { credentialOf, findConsumerByName, findMapping, mappings } from './owner.ts'
import { Revocations } from './revocations.ts'

const headers = { subject: 'X-Client-Cert-Dn', names: 'X-Client-Cert-San' } as const
const headerNames = Object.values(headers)

const unusableReason =
  "The issuer's CRL or OCSP response is unusable: see the log, or set revocation_check_mode to SKIP"

type Done = undefined | Promise<undefined>

interface AuthenticationAttempt {
  readonly request: PluginRequest
  readonly config: MtlsConfig
  readonly tools: AccessTools
}

export class CertificateAuthenticator {
  readonly #host: NodeHost
  /**
   * Sessions check that a stored credential still exists, so mapped (stored) and unmapped credentials have
   * separate authenticators.
   */
  readonly #mapped: Authenticator
  readonly #unmapped: Authenticator
  readonly #verifiers = new WeakMap<MtlsConfig, ClientVerifier>()
  readonly #logThrottle: LogThrottle
  #revocations: Revocations | undefined

  constructor(host: NodeHost) {
    const options = { ...host, scheme: 'Certificate', identifier: 'subject_name' }
    this.#host = host
    this.#mapped = new Authenticator({ ...options, table: mappings })
    this.#unmapped = new Authenticator(options)
    this.#logThrottle = new LogThrottle(host.clock)
  }

  authenticate(request: PluginRequest, config: MtlsConfig, tools: AccessTools): Done {
    const { catalog, explain } = tools
    removeClientCopies(request.headers, headerNames)
    if (config.anonymous !== null && request.credential) return undefined
    const attempt = { request, config, tools }
    const presented = presentedOn(request.incoming.connection ?? request.incoming)
    const [leaf] = presented
    if (!leaf) {
      if (explain && hasClosed(request)) return void explain('the connection has closed', 'unknown')
      explain?.('this request has no client certificate; --consumer stands in for one')
      if (config.anonymous === null && isCoalesced(request))
        throw new Refusal(421, 'The host differs from the server name of the TLS connection')
      return this.#finishAuthentication(attempt, 'No required TLS certificate was sent')
    }
    // The authorities come from the current tables, which must be consistent with the configuration that the
    // request was matched with.
    catalog.noteLookup?.()
    return andThen(this.#verify(presented, attempt), (client) =>
      typeof client === 'string'
        ? this.#reject(attempt, leaf, client, 'TLS certificate failed verification')
        : client && this.#identify(attempt, client),
    )
  }

  stop(): void {
    this.#revocations?.close()
  }

  /**
   * Returns the client, or the reason for a rejection. Returns undefined if a dry run (`troop explain`)
   * cannot decide.
   */
  #verify(
    presented: readonly X509Certificate[],
    { request, config, tools: { explain } }: AuthenticationAttempt,
  ): Client | string | undefined | Promise<Client | string> {
    const client = this.#verifierOf(config).verify(presented, this.#host.clock.now())
    const mode = config.revocation_check_mode
    if (typeof client === 'string' || mode === 'SKIP') return client
    this.#revocations ??= new Revocations(this.#host)
    // A dry run uses only cached results. Real requests share the results, so a call with a planned
    // configuration's timeout could affect them.
    const found = explain
      ? this.#revocations.lastStatusOf(client)
      : this.#revocations.statusOf(client, config, request)
    if (!found) return void explain?.('its issuer is asked whether it is revoked', 'unknown')
    return andThen(found, (status) => {
      if (status === 'revoked') return 'its issuer has revoked it'
      if (status === 'unusable')
        throw deny(request, 503, 'TLS certificate cannot be verified', unusableReason)
      return status === 'unknown' && mode === 'STRICT'
        ? 'its issuer did not report whether it is revoked'
        : client
    })
  }

  #verifierOf(config: MtlsConfig): ClientVerifier {
    const rows = config.ca_certificates
      .map((id) => this.#host.caCertificate?.(id))
      .filter((row) => row != null)
    const known = this.#verifiers.get(config)
    if (known?.isFor(rows)) return known
    const verifier = new ClientVerifier(rows, config.allow_partial_chain)
    this.#verifiers.set(config, verifier)
    return verifier
  }

  #identify(attempt: AuthenticationAttempt, client: Client): Done {
    const { request, config } = attempt
    const { catalog } = attempt.tools
    if (config.skip_consumer_lookup) {
      const group = config.authenticated_group_by === 'DN' ? client.distinguishedName : client.commonName
      request.authenticatedGroups = group ? [group] : []
      return this.#accept(attempt, client, credentialOf(client, null))
    }
    return andThen(findMapping(client, catalog), (mapping) => {
      if (mapping) return this.#accept(attempt, client, mapping, this.#mapped)
      return andThen(findConsumerByName(client, config, catalog), (credential) => {
        if (credential) return this.#accept(attempt, client, credential)
        const reason = `no consumer matches any of its names: ${client.subjectNames.join(', ')}`
        return this.#reject(attempt, client.chain[0], reason, unauthorized)
      })
    })
  }

  #accept(
    attempt: AuthenticationAttempt,
    client: Client,
    credential: Row,
    authenticator = this.#unmapped,
  ): Done {
    const { request } = attempt
    setIdentityHeader(request.headers, headers.subject, client.distinguishedName || undefined)
    // A comma within a name would let the service read two names.
    const names = client.alternativeNames.map((name) => name.replaceAll(',', '%2C'))
    setIdentityHeader(request.headers, headers.names, names.join(',') || undefined)
    // The service may vary its response by these headers, which differ between the certificates of one
    // consumer.
    request.callerToken = `${request.callerToken ?? ''} ${client.fingerprint}`
    endSessionAt(request, expiryOf(client))
    return this.#finishAuthentication(attempt, credential, authenticator)
  }

  /** Only the log gets the reason, since it reveals details of the configuration. */
  #reject(
    attempt: AuthenticationAttempt,
    certificate: X509Certificate,
    reason: string,
    message: string,
  ): Done {
    if (attempt.tools.explain) return this.#finishAuthentication(attempt, message)
    this.#logThrottle.log(message, (keptBack) => {
      const fields = { subject: distinguishedNameOf(certificate), reason, keptBack }
      this.#host.logger.warn('a client certificate was not accepted', fields)
    })
    return this.#finishAuthentication(attempt, message)
  }

  #finishAuthentication(
    { request, config, tools }: AuthenticationAttempt,
    found: Row | string,
    authenticator = this.#unmapped,
  ): Done {
    return authenticator.authenticate(
      request,
      { anonymous: config.anonymous, realm: null },
      tools,
      () => found,
    )
  }
}

/**
 * A shadow run (a replay of a request against a planned configuration) can happen after the connection has
 * closed, when its certificates are no longer available.
 */
function hasClosed({ incoming }: PluginRequest): boolean {
  return incoming.encrypted && (incoming.connection as Partial<TLSSocket>).destroyed === true
}

/**
 * True for a request on an HTTP/2 connection that was opened for another server name, where no client
 * certificate may have been requested. Browsers retry on a new connection after a 421 (RFC 9113, 9.1.2).
 */
function isCoalesced({ incoming }: PluginRequest): boolean {
  const { servername, alpnProtocol } = (incoming.connection ?? {}) as Partial<TLSSocket>
  if (!servername || alpnProtocol !== 'h2') return false
  const host = (incoming.headers.get('host') ?? '').replace(/:\d+$/, '')
  return normalizeHostName(host) !== normalizeHostName(servername)
}

/** In seconds since 1970. */
const expiryOf = memoize(
  ({ chain }: Client) => Math.min(...chain.map(({ validToDate }) => Number(validToDate))) / 1000,
)
