// Reads and writes the headers that carry a trace from one service to the next. All ids are in lower-case
// hex.
import type { PluginHeaders } from '../../api/request.ts'

export const formatNames = ['aws', 'b3', 'b3-single', 'datadog', 'gcp', 'jaeger', 'ot', 'w3c'] as const

export type FormatName = (typeof formatNames)[number]

/** The reader of `b3` also reads `b3-single`. */
export type ReaderName = Exclude<FormatName, 'b3-single'>

/**
 * The caller's part of a trace. B3 can send a sampling decision without ids, and an AWS load balancer only
 * the trace id.
 */
export interface Caller {
  readonly format: FormatName
  /** 16 or 32 digits. */
  readonly traceId: string | undefined
  readonly spanId: string | undefined
  readonly parentId?: string | undefined
  /** Undefined leaves the decision to the gateway. */
  readonly isSampled: boolean | undefined
  /** B3's debug flag, which requires that no service or collector drops the trace. */
  readonly isDebug?: boolean
  /**
   * The flags of W3C or Jaeger, or the priority of Datadog, which carry more information than `isSampled`.
   */
  readonly flags?: number
  /** The further fields of AWS, such as `Lineage=…`. */
  readonly fields?: readonly string[]
}

/** The ids that the service gets. */
export interface PassedTrace {
  readonly id: string
  /** The gateway's span for the whole request. */
  readonly requestSpanId: string
  /** The child of that span, which becomes the parent of the service's span. */
  readonly upstreamSpanId: string
  readonly isSampled: boolean
  readonly isDebug?: boolean
  readonly caller?: Caller | undefined
}

type Received = Pick<PluginHeaders, 'get'>

/** Each returns undefined if its headers are missing or malformed. */
export const readers: Readonly<Record<ReaderName, (headers: Received) => Caller | undefined>> = {
  aws: readAws,
  b3: (headers) => readB3Single(headers) ?? readB3(headers),
  datadog: readDatadog,
  gcp: readGcp,
  jaeger: readJaeger,
  ot: readOt,
  w3c: readW3c,
}

export const writers: Readonly<Record<FormatName, (headers: PluginHeaders, trace: PassedTrace) => void>> = {
  aws(headers, { id, upstreamSpanId, isSampled, caller }) {
    const gatewayFields = [`Root=${awsRoot(id)}`, `Parent=${upstreamSpanId}`, `Sampled=${bit(isSampled)}`]
    headers.set('x-amzn-trace-id', [...gatewayFields, ...(caller?.fields ?? [])].join(';'))
  },
  // A service may read either form of B3, so the other form must not keep the client's ids.
  b3(headers, trace) {
    writeB3(headers, trace)
    if (headers.has('b3')) writeB3Single(headers, trace)
  },
  'b3-single'(headers, trace) {
    writeB3Single(headers, trace)
    if (headers.has('x-b3-traceid')) writeB3(headers, trace)
  },
  datadog(headers, trace) {
    const { id, upstreamSpanId } = trace
    headers.set('x-datadog-trace-id', decimal(id))
    headers.set('x-datadog-parent-id', decimal(upstreamSpanId))
    headers.set('x-datadog-sampling-priority', String(flagsOf('datadog', trace)))
  },
  gcp(headers, { id, upstreamSpanId, isSampled }) {
    headers.set('x-cloud-trace-context', `${longId(id)}/${decimal(upstreamSpanId)};o=${bit(isSampled)}`)
  },
  jaeger(headers, trace) {
    const { id, requestSpanId, upstreamSpanId } = trace
    headers.set(
      'uber-trace-id',
      `${id}:${upstreamSpanId}:${requestSpanId}:${hexByte(flagsOf('jaeger', trace))}`,
    )
  },
  ot(headers, { id, upstreamSpanId, isSampled }) {
    headers.set('ot-tracer-traceid', id)
    headers.set('ot-tracer-spanid', upstreamSpanId)
    headers.set('ot-tracer-sampled', bit(isSampled))
  },
  w3c(headers, { id, upstreamSpanId, isSampled, caller }) {
    // The flag describes the id, so it stays whatever the decision is. Unknown flags must be cleared (Trace
    // Context 2, 3.2.2.5).
    const randomId = caller?.format === 'w3c' ? (caller.flags ?? 0) & 2 : 0
    headers.set('traceparent', `00-${longId(id)}-${upstreamSpanId}-${hexByte(randomId + Number(isSampled))}`)
  },
}

function writeB3(headers: PluginHeaders, trace: PassedTrace): void {
  const { id, requestSpanId, upstreamSpanId, isSampled, isDebug } = trace
  headers.set('x-b3-traceid', id)
  headers.set('x-b3-spanid', upstreamSpanId)
  headers.set('x-b3-parentspanid', requestSpanId)
  // The debug flag implies the decision, and B3 forbids sending both.
  headers.set(isDebug ? 'x-b3-flags' : 'x-b3-sampled', bit(isSampled))
  headers.remove(isDebug ? 'x-b3-sampled' : 'x-b3-flags')
}

function writeB3Single(headers: PluginHeaders, trace: PassedTrace): void {
  const { id, requestSpanId, upstreamSpanId, isSampled, isDebug } = trace
  headers.set('b3', `${id}-${upstreamSpanId}-${isDebug ? 'd' : bit(isSampled)}-${requestSpanId}`)
}

/** Returns the caller's flags while the gateway keeps its format and its decision. */
function flagsOf(format: FormatName, { caller, isSampled }: PassedTrace): number {
  const isKept = caller?.format === format && caller.isSampled === isSampled
  return (isKept ? caller.flags : undefined) ?? Number(isSampled)
}

/** Returns the member of a log record's `trace_id`, with the id as the tools of that format show it. */
export function loggedId(format: FormatName, id: string): [name: string, id: string] {
  if (format === 'datadog') return [format, decimal(id)]
  if (format === 'b3-single') return ['b3', id]
  return [format, format === 'w3c' || format === 'aws' || format === 'gcp' ? longId(id) : id]
}

/** For formats that have only trace ids of 16 bytes. */
export function longId(id: string): string {
  return id.padStart(32, '0')
}

/** Later versions may append fields (W3C Trace Context, 3.2.4). */
const traceparent = /^(?!ff|00.{53}-)[\da-f]{2}-[\da-f]{32}-[\da-f]{16}-[\da-f]{2}(?:-|$)/

function readW3c(headers: Received): Caller | undefined {
  const value = headers.get('traceparent')
  if (value === undefined || !traceparent.test(value)) return undefined
  const flags = Number.parseInt(value.slice(53, 55), 16)
  const caller = withIds('w3c', nonZero(value.slice(3, 35)), nonZero(value.slice(36, 52)), flags % 2 === 1)
  return caller && { ...caller, flags }
}

function readB3Single(headers: Received): Caller | undefined {
  const parts = headers.get('b3')?.split('-')
  if (!parts) return undefined
  const [traceId, spanId, state, parentId] = parts
  if (parts.length === 1) return withoutIds('b3-single', parseSamplingDecision(traceId), traceId === 'd')
  const caller = withIds('b3-single', traceIdOf(traceId), spanIdOf(spanId), parseSamplingDecision(state))
  return caller && { ...caller, parentId: spanIdOf(parentId), isDebug: state === 'd' }
}

function readB3(headers: Received): Caller | undefined {
  const isDebug = headers.get('x-b3-flags') === '1'
  const isSampled = isDebug || parseSamplingDecision(headers.get('x-b3-sampled'))
  const traceId = traceIdOf(headers.get('x-b3-traceid'))
  if (traceId === undefined) return withoutIds('b3', isSampled, isDebug)
  const parentId = spanIdOf(headers.get('x-b3-parentspanid'))
  return { format: 'b3', traceId, spanId: spanIdOf(headers.get('x-b3-spanid')), parentId, isSampled, isDebug }
}

function readJaeger(headers: Received): Caller | undefined {
  // Some clients encode the value as a part of a URL.
  const parts = headers.get('uber-trace-id')?.split(/:|%3A/i)
  if (parts?.length !== 4) return undefined
  const [traceId, spanId, , digits = ''] = parts
  const flags = Number.parseInt(digits, 16) & 0xff
  const caller = withIds('jaeger', traceIdOf(traceId), spanIdOf(spanId), flags % 2 === 1)
  return caller && { ...caller, flags }
}

function readOt(headers: Received): Caller | undefined {
  const traceId = traceIdOf(headers.get('ot-tracer-traceid'))
  if (traceId === undefined) return undefined
  const isSampled = parseSamplingDecision(headers.get('ot-tracer-sampled'))
  return withIds('ot', traceId, spanIdOf(headers.get('ot-tracer-spanid')), isSampled)
}

function readDatadog(headers: Received): Caller | undefined {
  const low = fromDecimal(headers.get('x-datadog-trace-id'))
  if (low === undefined) return undefined
  const [, high = ''] =
    /(?:^|,)_dd\.p\.tid=([\da-f]{16})(?:,|$)/.exec(headers.get('x-datadog-tags') ?? '') ?? []
  const priority = headers.get('x-datadog-sampling-priority')
  const spanId = fromDecimal(headers.get('x-datadog-parent-id'))
  return {
    format: 'datadog',
    traceId: high + low,
    spanId,
    isSampled: priority ? Number(priority) > 0 : undefined,
    ...(/^-?\d$/.test(priority ?? '') && { flags: Number(priority) }),
  }
}

function readAws(headers: Received): Caller | undefined {
  const value = headers.get('x-amzn-trace-id')
  if (value === undefined) return undefined
  const [, time = '', rest = ''] = /\bRoot=1-([\da-f]{8})-([\da-f]{24})\b/i.exec(value) ?? []
  const traceId = traceIdOf(time + rest)
  if (traceId === undefined) return undefined
  const spanId = spanIdOf(/\bParent=(\w+)/.exec(value)?.[1])
  const fields = value.split(';').filter((field) => /^(?!\s*(?:Root|Parent|Sampled)=).+=/i.test(field))
  return {
    format: 'aws',
    traceId,
    spanId,
    fields,
    isSampled: parseSamplingDecision(/\bSampled=(\d)/.exec(value)?.[1]),
  }
}

function readGcp(headers: Received): Caller | undefined {
  const value = headers.get('x-cloud-trace-context')
  if (value === undefined) return undefined
  const [, id, spanId, option] = /^(\w{32})(?:\/(\d+))?(?:;o=(\d))?$/.exec(value) ?? []
  const traceId = traceIdOf(id)
  if (traceId === undefined) return undefined
  return { format: 'gcp', traceId, spanId: fromDecimal(spanId), isSampled: parseSamplingDecision(option) }
}

function withIds(
  format: FormatName,
  traceId: string | undefined,
  spanId: string | undefined,
  isSampled: boolean | undefined,
): Caller | undefined {
  return traceId && spanId ? { format, traceId, spanId, isSampled } : undefined
}

function withoutIds(
  format: FormatName,
  isSampled: boolean | undefined,
  isDebug: boolean,
): Caller | undefined {
  if (isSampled === undefined) return undefined
  return { format, traceId: undefined, spanId: undefined, isSampled, isDebug }
}

/** B3 has `d` for a trace that is debugged. */
function parseSamplingDecision(text: string | undefined): boolean | undefined {
  if (text === '1' || text === 'true' || text === 'd') return true
  return text === '0' || text === 'false' ? false : undefined
}

function traceIdOf(text: string | undefined): string | undefined {
  return text === undefined ? undefined : idOf(text, text.length > 16 ? 32 : 16)
}

function spanIdOf(text: string | undefined): string | undefined {
  return text === undefined ? undefined : idOf(text, 16)
}

/** Jaeger's clients leave out leading zeros. */
function idOf(text: string, digits: number): string | undefined {
  if (text.length > digits || !/^[\da-f]+$/i.test(text)) return undefined
  return nonZero(text.toLowerCase().padStart(digits, '0'))
}

/** All formats reserve the id 0 for "no id". */
function nonZero(id: string): string | undefined {
  return /[^0]/.test(id) ? id : undefined
}

function fromDecimal(text: string | undefined): string | undefined {
  return text !== undefined && /^\d{1,20}$/.test(text) ? spanIdOf(BigInt(text).toString(16)) : undefined
}

/** Takes the last 8 bytes. */
function decimal(id: string): string {
  return BigInt(`0x${id.slice(-16)}`).toString()
}

function awsRoot(id: string): string {
  return `1-${longId(id).slice(0, 8)}-${id.padStart(24, '0').slice(-24)}`
}

function hexByte(value: number): string {
  return value.toString(16).padStart(2, '0')
}

function bit(isSet: boolean): string {
  return isSet ? '1' : '0'
}
