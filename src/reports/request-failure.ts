// Readable messages that explain why a request was rejected or has failed.
import { notifyOnly, type RequestRecord, serviceError, shed } from './request-record.ts'

export type RequestFailure = Pick<RequestRecord, 'status' | 'plugin' | 'reason' | 'address' | 'crowded_by'>

interface Violation {
  readonly operation?: string | undefined
  readonly violation?: string | undefined
}

/** For each upstream failure reason: what happened, and what that usually means. */
const addressFailures: Readonly<Record<string, readonly [deed: string, advice: string]>> = {
  refused: ['refused the connection', 'Nothing is listening on that port, or the host is unreachable.'],
  unresolved: ['was not found in DNS', 'The name has no address, or the name server is not responding.'],
  tls: [
    'failed the TLS handshake',
    'Its certificate is not trusted, it requires a client certificate, or that port does not use TLS.',
  ],
  broken: [
    'closed the connection',
    'The response was incomplete. The service may have crashed or restarted.',
  ],
  protocol: [
    'sent no valid HTTP',
    'That port may use a different protocol than the one configured for the service.',
  ],
  unchangeable: [
    'sent what a plugin cannot change',
    'The response is too large, has an unknown encoding, or is not valid JSON.',
  ],
  'connect-timeout': ['did not connect in time', "The limit is the service's connect timeout."],
  'send-timeout': ['did not read the request in time', "The limit is the service's write timeout."],
  'read-timeout': ['did not answer in time', "The limit is the service's read timeout."],
  busy: ['had no free connection', 'The node had reached its connection limit for this address.'],
}

const gatewayFailures: Readonly<Record<string, string>> = {
  'no-target': 'no target was available',
  ended: 'an administrator ended the request',
  'no-service': 'the route has no service',
  exhausted: 'the node had no file descriptor or port left',
  'body-budget': 'the node had no room left for the bodies of this route',
  'parse-memory': 'the node had no memory to parse the body',
  unknown: 'Postgres did not answer',
  'write-failed': 'Postgres took no write',
  'not-fresh': 'the node may have lacked changes',
  'position-not-reached': 'the node lacked the change that the client asked for',
  'path-ambiguous': 'the path can be read in two ways',
  'row-unusable': 'a stored route or plugin cannot run',
}

/** Returns a clause such as `192.0.2.1:80 refused the connection: 502`. */
export function causeOf({ status, plugin, reason, address, crowded_by: holder }: RequestFailure): string {
  const who = plugin ?? 'Troop'
  if (reason === null && plugin === null && status >= 500) return `Troop reported no reason: ${status}`
  if (reason === null) return `${who} refused it with ${status}`
  if (reason === serviceError) return `${address ?? 'the service'} answered with ${status}`
  if (reason === 'status') return `${address ?? 'the service'} answered with ${status}, so it was sent again`
  if (reason === shed) return `Troop shed it${holder ? ` because of the ${holder}` : ''}: ${status}`
  if (reason === notifyOnly) return `${who} found it invalid, but forwarded it: ${status}`
  const [symptom] = addressFailures[reason] ?? []
  if (symptom) return `${address ?? 'the service'} ${symptom}: ${status}`
  return `${gatewayFailures[reason] ?? `${who} failed (${reason.replaceAll('-', ' ')})`}: ${status}`
}

/** Returns a string such as `POST /payments: body /amount must be an integer`, if the request is invalid. */
export function violationOf({ operation, violation }: Violation): string | undefined {
  return operation ? `${operation}: ${violation}` : violation
}

/** Returns the details of a rejection, such as `Invalid signature`, if there are any. */
export function detailOf(record: RequestRecord): string | undefined {
  const { plugin, status, reason, client, denial } = record
  if (record.violation || reason !== null) return violationOf(record) ?? denial
  if (plugin === 'acl') return status === 403 ? 'Not in an allowed group, or in a denied one' : undefined
  if (plugin === 'ip-restriction') return `The address ${client} is not allowed`
  return plugin && plugin !== 'request-termination' && status === 429 ? 'A limit is used up' : denial
}

/** Returns a sentence about the likely cause; it is empty if there is nothing to add. */
export function adviceFor({ reason }: RequestFailure): string {
  if (reason === null || reason in gatewayFailures) return ''
  if (reason === serviceError) return 'The error came from the service, and Troop passed it on.'
  if (reason === 'status') return 'This is a single attempt. The client received the response to a later one.'
  if (reason === notifyOnly) return 'The plugin is configured to only report invalid requests.'
  if (reason === shed)
    return 'The worker was at capacity, and that service had the most open requests. It may be slow or hanging.'
  return addressFailures[reason]?.[1] ?? "See the node's log for the error."
}
