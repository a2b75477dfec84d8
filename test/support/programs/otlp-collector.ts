// Runs the OTLP receiver of the OpenTelemetry Collector (test/clients/programs/otlp-receiver) on loopback.
import { until } from '../wait.ts'
import { ServerProcess } from './server-process.ts'

type Attributes = Record<string, string | number | undefined>

export interface CollectedSpan {
  readonly traceId: string
  readonly spanId: string
  readonly parentSpanId?: string
  readonly name: string
  readonly kind: number
  readonly isError: boolean
  readonly attributes: Attributes
  readonly resource: Attributes
}

type PrintedAttributes = readonly { key: string; value: { stringValue?: string; intValue?: string } }[]

type PrintedSpan = Omit<CollectedSpan, 'isError' | 'attributes' | 'resource'> & {
  readonly status?: { readonly code?: number }
  readonly attributes: PrintedAttributes
}

export class OtlpCollector {
  readonly port: number
  readonly #server: ServerProcess

  private constructor(server: ServerProcess) {
    this.#server = server
    this.port = server.port
  }

  static async start(program: string): Promise<OtlpCollector> {
    return new OtlpCollector(await ServerProcess.start(program, (port) => [`127.0.0.1:${port}`]))
  }

  stop(): Promise<void> {
    return this.#server.stop()
  }

  /** Resolves with the spans of a trace in the order of their arrival, once there are `count` of them. */
  async waitFor(traceId: string, count: number): Promise<CollectedSpan[]> {
    await until(() => this.#spansOf(traceId).length >= count)
    return this.#spansOf(traceId)
  }

  #spansOf(traceId: string): CollectedSpan[] {
    const wholeLines = this.#server.output.split('\n').slice(0, -1)
    return wholeLines.flatMap(parseBatch).filter((span) => span.traceId === traceId)
  }
}

function parseBatch(line: string): CollectedSpan[] {
  const [{ resource, scopeSpans }] = JSON.parse(line).resourceSpans
  return scopeSpans[0].spans.map((span: PrintedSpan) => ({
    ...span,
    isError: span.status?.code === 2,
    attributes: attributesOf(span.attributes),
    resource: attributesOf(resource.attributes),
  }))
}

function attributesOf(list: PrintedAttributes): Attributes {
  return Object.fromEntries(list.map(({ key, value }) => [key, value.stringValue ?? Number(value.intValue)]))
}
