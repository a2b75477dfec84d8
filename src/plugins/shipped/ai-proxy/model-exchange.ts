// Follows one request from provider to provider, and then its response to the client and to the log.
import type { Clock } from '../../../base/clock.ts'
import { appendChunk } from '../../api/body-hold.ts'
import { holdBodyOf, type TypedRowsRequest } from '../../api/internal-request.ts'
import type { BodyPipe, LogRecord } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import type { Destination } from '../../api/substitute.ts'
import { noUsage } from '../../kit/ai/completion-meter.ts'
import { KeyFilter } from '../../kit/ai/key-filter.ts'
import type { Model } from '../../kit/ai/llm-fields.ts'
import { reserveForPrompt } from '../../kit/ai/prompt-body.ts'
import { type CallableProvider, type ProviderRequest, providerCall } from '../../kit/ai/provider-call.ts'
import type { CloudSession } from '../../kit/ai/sign-in/sign-in.ts'
import { meterOf, type UsageMeter } from '../../kit/ai/usage-meter.ts'
import { addModelUse } from '../../kit/ai/usage-record.ts'
import { recordStatus } from '../../kit/logging/record-member.ts'
import { type ProxyConfig, providersOf } from './proxy-fields.ts'

/**
 * The most bytes of a prompt or a completion in a log record, since the queues of logging plugins hold many
 * records.
 */
const payloadBytesMax = 256 * 1024

const siteHeaders = ['set-cookie', 'alt-svc', 'strict-transport-security']
/** Errors repeat their values. */
const accountHeaders = ['openai-organization', 'openai-project', 'anthropic-organization-id']

export class ModelExchange {
  readonly meter: UsageMeter
  readonly #request: TypedRowsRequest
  readonly #config: ProxyConfig
  readonly #clock: Clock
  readonly #keys: KeyFilter
  /** The model of the newest attempt. It stays undefined if a later plugin responds to the request. */
  #model: Model | undefined
  #session: CloudSession | undefined
  #sentAt = 0
  /** A request without a body can only retrieve a stored response, whose usage was counted before. */
  #isRetrieval = false
  #loggedPrompt = ''
  readonly #loggedResponse: Uint8Array[] = []

  constructor(request: TypedRowsRequest, config: ProxyConfig, clock: Clock) {
    this.#request = request
    this.#config = config
    this.#clock = clock
    this.#keys = new KeyFilter(providersOf(config))
    this.meter = meterOf(request)
    this.meter.hasStatistics = config.logging.log_statistics
    this.meter.mayRequestUsage = config.include_usage
    request.observeResponse({
      onHead: (status, headers) => this.#cleanHead(status, headers),
      onData() {},
      onEnd() {},
    })
  }

  /** Redacts further keys in addition to the configured keys. */
  addKeys(keys: readonly string[]): void {
    this.#keys.add(keys)
  }

  beginAttempt(
    provider: CallableProvider,
    providerRequest: ProviderRequest,
    session?: CloudSession,
  ): Destination {
    const call = this.#buildCall(provider, providerRequest)
    this.#session = session
    if (!session) return call
    this.#keys.add(session.secrets)
    return session.authorize(call, this.#request.method)
  }

  #buildCall(provider: CallableProvider, providerRequest: ProviderRequest): Destination {
    this.#model = provider.model
    this.#sentAt = this.#clock.monotonic()
    this.#isRetrieval = Buffer.isBuffer(providerRequest.body) && providerRequest.body.length === 0
    if (Buffer.isBuffer(providerRequest.body)) return providerCall(provider, providerRequest)
    using _reservation = reserveForPrompt(this.#request)
    if (this.#config.logging.log_payloads)
      this.#loggedPrompt = Buffer.from(JSON.stringify(providerRequest.body)).toString(
        'utf8',
        0,
        payloadBytesMax,
      )
    return providerCall(provider, providerRequest, (prompt, endpoint) => this.meter.prepare(prompt, endpoint))
  }

  onResponse(response: PluginResponse): void {
    if (response.source !== 'service') return
    if (response.originalStatus === 401 || response.originalStatus === 403) this.#session?.onRejected()
    const type = response.headers.get('content-type') ?? ''
    const clean: BodyPipe = (body) =>
      response.originalStatus < 300 ? this.#keys.cleanCompletion(body, type) : this.#keys.cleanBody(body)
    response.pipeBody(clean, { dropsTrailers: true })
    this.meter.hideUsageEvent(response)
    if (this.#config.logging.log_payloads) response.pipeBody((body) => this.#keepForLog(body))
    if (this.#config.model_name_header && this.#model?.name)
      response.headers.set(
        'X-Kong-LLM-Model',
        `${this.#model.provider}/${this.#model.name}`.replace(/[^\x20-\x7e]/g, '?'),
      )
  }

  /**
   * Redacts keys, and drops the headers that concern the provider's own site or identify the account.
   * Plugins run later, so their cookies stay.
   */
  #cleanHead(status: number, headers: PluginResponse['headers']): void {
    const account = accountHeaders.flatMap((name) => headers.all(name))
    for (const name of [...siteHeaders, ...accountHeaders]) headers.remove(name)
    this.#keys.cleanHeaders(headers)
    if (status >= 300) this.#keys.add(account)
  }

  addTo(record: LogRecord, pluginId: string): void {
    if (!this.#model) return
    const { status, usage, model } = this.meter.attempt
    const missedProvider = status === undefined && Number(recordStatus(record)) >= 500
    addModelUse(record, 'proxy', this.#config.logging, {
      pluginId,
      model: this.#model,
      responseModel: model && this.#keys.cleanText(model),
      usage: missedProvider || this.#isRetrieval ? noUsage : usage,
      latencyMs: this.#clock.monotonic() - this.#sentAt,
      payload: {
        request: this.#loggedPrompt,
        response: Buffer.concat(this.#loggedResponse).toString('utf8', 0, payloadBytesMax),
      },
    })
  }

  async *#keepForLog(body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    const hold = holdBodyOf(this.#request)
    let bytes = 0
    let hasCapacity = true
    for await (const chunk of body) {
      hasCapacity &&= bytes < payloadBytesMax && hold.keep(bytes + chunk.length)
      bytes += chunk.length
      if (hasCapacity) appendChunk(this.#loggedResponse, chunk, bytes)
      yield chunk
    }
  }
}
