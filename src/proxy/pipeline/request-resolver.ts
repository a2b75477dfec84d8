// Resolves a request: matches its route and runs its plugins, all against one version (log position) of the
// configuration. If a lookup finds that the configuration has changed, the request starts over;
// match-attempt.ts has the rule.

import { codeOf } from '../../base/errors.ts'
import type { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { LogFields, Logger } from '../../base/logs/logger.ts'
import { ParseRejected } from '../../base/parsing/parse-memory.ts'
import type { Position } from '../../base/stamp.ts'
import type { NamedRow } from '../../model/entity-rows.ts'
import { BodyBudgetSpent } from '../../plugins/api/body-hold.ts'
import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import type { ClientAddress } from '../http/client-address.ts'
import {
  BodyRefused,
  changedTooOften,
  failureTexts,
  NotFresh,
  overFairShare,
  PathAmbiguous,
  PositionNotReached,
  resolutionFailed,
  unusableRowOf,
} from '../http/errors.ts'
import type { Headers } from '../http/headers.ts'
import type { Client, GatewayResponse, IncomingRequest } from '../http/request.ts'
import { parseTarget, type Target } from '../http/url.ts'
import { WatchedHeaders } from '../http/watched-headers.ts'
import { AccessPhase } from './access-phase.ts'
import type { Admission } from './fair-share.ts'
import type { Match, OpenOptions, RoutedRequest } from './match.ts'
import { type AttemptDeps, MatchAttempt } from './match-attempt.ts'
import type { PluginStep } from './plugin-chains.ts'
import type { ProxyRequest } from './proxy-request.ts'

/**
 * The number of attempts to resolve a request before it gets 503. Each retry is caused by a change to a row
 * that the request looked up. A last attempt at a pinned position is impossible: the catalog has the newest
 * version of each row only.
 */
const attemptsMax = 5

/** This rejection closes the connection, because the rest of the body is still unread. */
const tooLarge = new Refusal(413, 'Payload too large', { Connection: 'close' })

/**
 * The fair share that requests count against until the canary plugin has chosen their variant. If they
 * counted against the original service, they could not reach a healthy canary while the original hangs.
 */
const undecidedVariant = 'undecided'

export const bodyBudgetExhaustedMessage = 'requests answered 503: the budget for bodies is spent'

export interface Resolution {
  /** Null without a match. */
  readonly match: Match | null
  /** The request as modified by plugins. Null without a match. */
  readonly request: ProxyRequest | null
  /** The plugins whose later phases run. */
  readonly steps: readonly PluginStep[]
  /** Undefined when the request goes upstream. */
  readonly response: GatewayResponse | undefined
  /** The position at which the request was matched; undefined if it did not get that far. */
  readonly position: Position | undefined
  /** The plugin that generated the response, or failed. */
  readonly plugin?: string | undefined
  /** If the response is the page for a thrown error, this is that error. */
  readonly error?: unknown
}

export interface RequestResolverDeps extends OpenOptions, AttemptDeps {
  readonly clientAddress: ClientAddress
  /** Undefined without a limit. */
  readonly bodyBytesMax: number | undefined
  readonly logger: Logger
  readonly logThrottle: LogThrottle
}

export class RequestResolver {
  readonly #deps: RequestResolverDeps

  constructor(deps: RequestResolverDeps) {
    this.#deps = deps
  }

  /**
   * Never throws nor rejects: an error becomes a response. Synchronous when the catalog has all rows in
   * memory.
   * @param admission  default: the request is not shed
   */
  resolve(
    incoming: IncomingRequest,
    client: Client,
    admission?: Admission,
  ): Resolution | Promise<Resolution> {
    const onError = (error: unknown) => ({ ...unrouted(this.#errorResponse(error)), error })
    try {
      const resolution = this.#resolve(incoming, client, admission)
      return resolution instanceof Promise ? resolution.catch(onError) : resolution
    } catch (error) {
      return onError(error)
    }
  }

  /** @throws {LookupUnavailable} (or rejects with it) when the catalog cannot look up the configuration */
  #resolve(
    incoming: IncomingRequest,
    client: Client,
    admission: Admission | undefined,
  ): Resolution | Promise<Resolution> {
    const target = parseTarget(incoming.target)
    if (!target) return unrouted(this.#deps.routing.dialect.invalidTarget(incoming))
    const headers = headersOf(incoming, target)
    const { readConsistency } = this.#deps
    const minPosition = readConsistency.minPosition(incoming, headers)
    const input = { incoming, target, headers, minPosition, client, admission }
    const wait = readConsistency.wait(minPosition, client)
    return wait ? wait.then(() => this.#attempt(input, 1)) : this.#attempt(input, 1)
  }

  #attempt(input: ResolverInput, count: number, previous?: MatchAttempt): Resolution | Promise<Resolution> {
    const attempt = new MatchAttempt(this.#deps, input.minPosition, previous)
    const match = attempt.match(input)
    if (!match) return unrouted(this.#deps.routing.dialect.notFound(input), attempt.view.position)

    const resolution = match.isProvisional
      ? this.#rewriteAndRoute(input, match, attempt)
      : this.#runAccessPhase(input, match, this.#open(input, match), attempt)
    return andThen(resolution, (resolution) => {
      if (attempt.accept(resolution.response === undefined, resolution.request)) return resolution
      // The result can't be used, not even a rejection: the rejecting plugin may have been deleted.
      if (count === attemptsMax) return { ...resolution, response: changedTooOften, plugin: undefined }
      return this.#attempt({ ...input, id: resolution.request?.id }, count + 1, attempt)
    })
  }

  /**
   * Runs the phase `rewrite` of a provisional match, chooses the route by its result, and runs the plugins of
   * that route.
   */
  #rewriteAndRoute(
    input: ResolverInput,
    provisional: Match,
    attempt: MatchAttempt,
  ): Resolution | Promise<Resolution> {
    const request = this.#open(input, provisional)
    const headers = new WatchedHeaders([...request.headers.fields])
    request.headers = headers
    // `#runAccessPhase` sets no body limit for a match with an answer, but `rewrite` can read the body.
    this.#limitBody(provisional, request)
    return andThen(this.#runAccessPhase(input, provisional, request, attempt), (early) => {
      if (early.response !== provisional.answer) return early
      const { id, method, query } = request
      const routed = { ...input, id, rewritten: { method, query, headers: headers.appliedTo(input.headers) } }
      const match = attempt.match(routed)
      if (!match) return early
      // An API takes the request if its route no longer matches. It gets the request as the client sent it.
      const opened = this.#open(routed, match)
      const next = match.dialect === provisional.dialect ? request.takeRouteOf(opened) : opened
      input.client.onMatch?.(next)
      return this.#runAccessPhase(input, match, next, attempt)
    })
  }

  #open(input: ResolverInput, match: Match): ProxyRequest {
    const request = match.open(input, this.#deps.clientAddress(input.incoming, input.headers), this.#deps)
    request.client = input.client
    input.client.onMatch?.(request)
    return request
  }

  #runAccessPhase(
    { admission }: ResolverInput,
    match: Match,
    request: ProxyRequest,
    attempt: MatchAttempt,
  ): Resolution | Promise<Resolution> {
    const variant = match.hasVariants ? undecidedVariant : undefined
    const answer =
      match.answer ?? this.#limitBody(match, request) ?? admitOrShed(admission, match, request, variant)
    const admitVariant = () => admitOrShed(admission, match, request, request.variantKey)
    const phase = new AccessPhase(attempt, match, request, answer, admitVariant)
    const resolve = (response: GatewayResponse | undefined, error?: unknown) => ({
      match,
      request,
      steps: phase.steps,
      response: response ?? rejectOversizedReadBody(match, request) ?? admitVariant(),
      position: attempt.view.position,
      plugin: response && phase.currentPlugin,
      error,
    })
    const onError = (error: unknown) =>
      resolve(this.#errorResponse(error, match, request, phase.currentPlugin), error)
    try {
      const response = phase.start()
      return response instanceof Promise ? response.then(resolve).catch(onError) : resolve(response)
    } catch (error) {
      return onError(error)
    }
  }

  /**
   * Returns the rejection for a body that is declared too large. Other bodies are counted while they are
   * streamed.
   */
  #limitBody({ dialect }: Match, request: ProxyRequest): GatewayResponse | undefined {
    const { bodyBytesMax: bytesMax } = this.#deps
    if (bytesMax === undefined) return undefined
    request.bodyLimit ??= { bytesMax, answer: tooLarge.answer }
    const bytes = Number(request.incoming.headers.get('content-length') ?? 0)
    return bytes > bytesMax ? dialect.rejectionResponse(tooLarge, request) : undefined
  }

  #errorResponse(error: unknown, match?: Match, request?: ProxyRequest, plugin?: string): GatewayResponse {
    const { logger, logThrottle } = this.#deps
    if (error instanceof Refusal)
      return match && request ? match.dialect.rejectionResponse(error, request) : error.answer
    if (error instanceof PathAmbiguous && request)
      request.denial = { message: error.advice, consumer: undefined, isProven: false }
    const { level, message, key, ...fields } = logLineFor(error, match, plugin)
    logThrottle.log(key ?? message, (suppressed) =>
      logger[level](message, { ...fields, keptBack: suppressed }),
    )
    const failed = resolutionFailed(error)
    if (failed.status !== 500 || !match || !request) return failed
    return match.dialect.rejectionResponse(new Refusal(500, failureTexts[500] as string), request)
  }
}

interface LogLine extends LogFields {
  readonly level: 'warn' | 'error'
  readonly message: string
  /** Lines with equal keys are throttled together. Default: the message. */
  readonly key?: string
}

function logLineFor(error: unknown, match: Match | undefined, plugin: string | undefined): LogLine {
  const fields = { error, ...(match && { [match.dialect.subject]: match.subject.id }) }
  const unusable = unusableRowOf(error)
  if (unusable) {
    const message = 'requests answered 503: this node cannot run a row that concerns them'
    return { level: 'error', message, key: unusable.message, ...fields }
  }
  if (error instanceof NotFresh)
    return { level: 'warn', message: 'requests answered 503: this node may be missing changes' }
  if (error instanceof PositionNotReached)
    return {
      level: 'warn',
      message: 'requests answered 503: their minimum position is not applied',
      ...fields,
    }
  if (error instanceof BodyBudgetSpent)
    return { level: 'warn', message: bodyBudgetExhaustedMessage, ...fields }
  if (error instanceof ParseRejected)
    return {
      level: 'warn',
      message: 'requests rejected: no memory to parse their bodies',
      ...fields,
      plugin,
    }
  if (error instanceof PathAmbiguous)
    return { level: 'warn', message: 'requests answered 400: their path is ambiguous', ...fields }
  if (codeOf(error) === 'unknown')
    return { level: 'warn', message: 'requests answered 503: the datastore is unreachable', ...fields }
  if (codeOf(error) === 'write-failed') {
    const message = 'requests answered 503: a plugin cannot write to the datastore'
    return { level: 'warn', message, key: `write ${plugin}`, ...fields, plugin }
  }
  if (plugin === undefined)
    return { level: 'error', message: 'requests answered 500: they cannot be resolved', ...fields }
  const message = 'requests answered 500: a plugin failed'
  return { level: 'error', message, key: `access ${plugin} ${match?.subject.id}`, ...fields, plugin }
}

/** This input stays the same for all match attempts of a request. */
interface ResolverInput extends RoutedRequest {
  /** The response must not come from an older state of the log. */
  readonly minPosition: Position
  readonly client: Client
  readonly admission: Admission | undefined
}

/**
 * Returns the rejection for an oversized body that one plugin had already read before another plugin set the
 * limit.
 */
function rejectOversizedReadBody({ dialect }: Match, request: ProxyRequest): GatewayResponse | undefined {
  const { bodyLimit, isOverLimit } = request
  return bodyLimit && isOverLimit
    ? dialect.rejectionResponse(new BodyRefused(bodyLimit.answer), request)
    : undefined
}

/** Takes a slot in the fair share of the request's destination, or returns the rejection. */
function admitOrShed(
  admission: Admission | undefined,
  { dialect, subject }: Match,
  request: ProxyRequest,
  variant: string | undefined,
): GatewayResponse | undefined {
  const { service } = request
  const kind = service ? 'service' : dialect.subject
  if (!admission || admission.admit(kind, service ?? (subject as NamedRow), variant)) return undefined
  return dialect.rejectionResponse(overFairShare, request)
}

/**
 * Returns the headers with the host of an absolute target. They are copied only then, so callers must not
 * change them.
 */
function headersOf(incoming: IncomingRequest, { authority }: Target): Headers {
  if (authority === undefined) return incoming.headers
  const headers = incoming.headers.copy()
  headers.set('Host', authority)
  return headers
}

function unrouted(response: GatewayResponse, position?: Position): Resolution {
  return { match: null, request: null, steps: [], response, position }
}
