// The members of a request that only shipped plugins and Lua use. The package does not export these types.
// A value that only plugins exchange belongs in kit/request-notes.ts instead.
import type { ParseMemory } from '../../base/parsing/parse-memory.ts'
import type { ConsumerRow, RouteRow, ServiceRow, Unchecked } from '../../model/entity-rows.ts'
import type { ValidationResult } from '../../reports/request-violation.ts'
import type { BodyHold } from './body-hold.ts'
import type { LateReaderSource } from './late-reader.ts'
import { scopedSignal } from './plugin-scope.ts'
import type { LogRecord, PluginHeaders, PluginRequest, RequestTimes } from './request.ts'
import type { AccessStep, Substitute } from './substitute.ts'

export interface DenialNote {
  /** The plugin's own message, which must not quote the request. */
  readonly message: string | undefined
  /** The consumer that owns the rejected API key or JWT, by id. */
  readonly consumer: string | undefined
  /** True if the caller has that credential, which has expired, for example. Otherwise it may be anyone. */
  readonly isProven: boolean
}

/** A request with the members through which shipped plugins and the proxy work together. */
export interface InternalRequest extends PluginRequest {
  /** Change the request's log record before the first plugin gets it. */
  recordEdits?: readonly ((record: LogRecord) => void)[] | undefined
  /**
   * A snapshot of the request before each plugin's `access`. It is only recorded if ai-proxy runs together
   * with custom code.
   */
  accessSnapshots?: readonly AccessSnapshot[]
  /** The vault values that plugins have read for the request; see request-secrets.ts. */
  secrets?: readonly string[]
  /** Set in the phase `log`. The response headers have their real values, unlike those of the record. */
  completed?: {
    readonly responseHeaders: Pick<PluginHeaders, 'toObject'>
    readonly secretNames: { maskUrl(url: string): string }
  }
  /** True if a plugin has let the request pass unchecked; see preflight.ts. */
  hasSkippedCheck?: boolean
  /** Set if an AI provider's stream has status 200, but reports a failure with this meaning in an event. */
  errorEventStatus?: number
  /** The result of the last validator that has run. With a violation, the request may still be forwarded. */
  validation?: ValidationResult | undefined
  /** Why a plugin has rejected the request. */
  denial?: DenialNote | undefined
  /**
   * Set in `access`. The request waits for it once the later plugins have run or rejected the request. It may
   * throw a `Refusal`.
   */
  afterAccess?: (() => void | Promise<void>) | undefined
  /** Set in `access`. It runs once all plugins have let the request pass, and may throw a `Refusal`. */
  lastAccess?: (() => undefined | Promise<undefined>) | undefined
  /** Edits the headers of the service's response before any observer or plugin sees them. */
  cleanHead?: (headers: PluginHeaders) => void
  /**
   * Reserves a header name: for `X-Role`, the service gets neither the client's `X_Role` nor its trailer
   * `X-Role`, just as if a plugin had changed that header.
   */
  reserveHeader?(name: string): void
  /**
   * Call it before leaving a header alone because it exists. The client's `X_Role` is then forwarded unless a
   * plugin removes `X-Role`. If one has done so already, `X_Role` is removed now, so the caller sets its own.
   */
  keepHeader?(name: string): void
  /**
   * Gets the service's response headers after the phase `headers` of all plugins. The client waits for the
   * result, which must not reject.
   */
  delayHead?: ((headers: PluginHeaders) => Promise<unknown>) | undefined
  /** Called at the end of a request that the upstream may have received, if no response has begun. */
  onUnanswered?: (() => unknown) | undefined
  /** Called when the gateway releases the request's body, so that Lua releases it too. */
  onBodyRelease?: () => void
  /**
   * The body that has gone upstream, if a plugin has `readsSentBody` and the memory budget allowed a copy.
   */
  readonly sentBody?: Buffer | undefined
  /** The value of the route's `paths` that has matched. */
  readonly routePath?: string | undefined
  /** Identifies the canary that the request will go to; undefined for the service itself. */
  variantKey?: string
  /** Undefined on a route without the plugin canary. */
  variant?: 'canary' | 'original'
  /** Replaces the port of the target that a balancer chooses. */
  targetPort?: number
  /** The plugins run again if the upstream with this name is removed before they have finished. */
  chosenUpstream?: string
  /** Serves the request in place of the service. Set in `access`; see substitute.ts. */
  substitute?: Substitute | undefined
  /** Set in `access`; see late-reader.ts. */
  lateReader?: LateReaderSource
}

export interface AccessSnapshot extends Pick<PluginRequest, 'query' | 'consumer' | 'credential'> {
  readonly step: AccessStep
  readonly headers: Pick<PluginHeaders, 'toObject'>
}

/** A request with the types of its rows. The released `PluginRequest` keeps `Row` for them. */
export interface TypedRowsRequest extends InternalRequest {
  readonly route: RouteRow | null
  readonly service: ServiceRow | null
  consumer: Unchecked<ConsumerRow> | null
}

/** The request that the phases of a node get. */
export interface NodeRequest extends TypedRowsRequest {
  /**
   * Aborts when the client has left or the response has ended. The first read creates it, so read it only
   * before a wait.
   */
  readonly abortSignal: AbortSignal
  /**
   * Makes the client of a WebSocket handshake count as disconnected if it closes its side before the
   * response.
   */
  endOnHalfClose(): void
  /** Returns an empty hold in the worker's budget, for a body or a copy that the plugin collects itself. */
  holdBody(): BodyHold
  /**
   * Replaces a body in gzip or deflate with its content. Resolves with false for another coding or bad data.
   * @throws {Refusal} if the body or its content is too large, as `readBody` does
   */
  decodeBody(): Promise<boolean>
  /** The budget against which a plugin reserves before it parses a body. */
  readonly parseMemory: ParseMemory
}

/** Returns a signal that aborts when the client of the request has left, or its response has ended. */
export function abortSignalOf(request: PluginRequest): AbortSignal {
  return scopedSignal((request as NodeRequest).abortSignal)
}

/** Calls `NodeRequest.endOnHalfClose` of the request that a phase receives. */
export function endOnHalfClose(request: PluginRequest): void {
  const nodeRequest = request as NodeRequest
  nodeRequest.endOnHalfClose()
}

/** Calls `NodeRequest.holdBody` of the request that a phase receives. */
export function holdBodyOf(request: PluginRequest): BodyHold {
  return (request as NodeRequest).holdBody()
}

/** Calls `NodeRequest.decodeBody` of the request that a phase receives. */
export function decodeBodyOf(request: PluginRequest): Promise<boolean> {
  return (request as NodeRequest).decodeBody()
}

/** Returns `NodeRequest.parseMemory` of the request that a phase receives. */
export function parseMemoryOf(request: Pick<PluginRequest, 'headers'>): ParseMemory {
  return (request as NodeRequest).parseMemory
}

/** Returns the outcome of a request (proxy/pipeline/request-outcome.ts), from the times of `log`. */
export function outcomeOf(times: RequestTimes): number {
  return (times as RequestTimes & { readonly outcome: number }).outcome
}
