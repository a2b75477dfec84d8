// One HTTP/2 connection, of a client or a server, as a state machine without a socket or a timer (RFC 9113).
// Its caller does the I/O, as session-socket.ts does:
//
//   session.receive(bytes, now)     bytes have arrived
//   session.takeOutput()            soon after `onPending`: returns the bytes to send
//   session.onOutputSent()          these bytes have left, and their memory can be reused
//   session.reportClosedStreams()   after each of these
//
// DESIGN.md has the invariants.
import assert from 'node:assert/strict'
import type { HeaderField } from '../http/header-field.ts'
import { Budget, costs, youngStreamMs } from './budget.ts'
import { ConnectionError, PeerReset, StreamError } from './errors.ts'
import { type FrameHandler, FrameReader } from './frame-reader.ts'
import { FrameWriter } from './frame-writer.ts'
import {
  errorCodes,
  payloadBytesMax,
  type Setting,
  settingIds,
  streamIdMax,
  windowBytesMax,
} from './frames.ts'
import type { HeaderSection, SectionLimits } from './header-section.ts'
import { ReceiveWindows } from './receive-windows.ts'
import { SendWindows } from './send-windows.ts'
import { Stream, type StreamContext } from './stream.ts'

export interface SessionOptions {
  readonly role: 'client' | 'server'
  /** Streams that the peer may have open; 0 for a client. */
  readonly streamsMax: number
  /** Bytes that the peer may send on a stream before they are read; 65,535 at least. */
  readonly windowBytes: number
  readonly headers: SectionLimits
}

export interface SessionObserver {
  /** A well-formed request has opened a stream. Its body waits for a reader. */
  onRequest?(stream: Stream, head: HeaderSection): void
  /**
   * A response was completed before its request body was fully received. The owner has to call `stopUploads`
   * soon.
   */
  onEarlyResponse?(): void
  /** The peer has sent SETTINGS, or has acknowledged this side's. */
  onSettings?(): void
  onGoaway(errorCode: number): void
  /**
   * The peer has violated the protocol or exhausted its flood-protection budget. GOAWAY is in the output, and
   * all streams are closed.
   */
  onError(error: ConnectionError): void
}

/**
 * The maximum number of PING and SETTINGS acknowledgements queued for a peer that does not read
 * (CVE-2019-9512, CVE-2019-9515).
 */
const unsentAcksMax = 1000

/** Changing the windows of this many streams is charged to the flood-protection budget like one frame. */
const streamsPerFrameCost = 100

const closingPing = Buffer.from('draining')

export class Session implements FrameHandler {
  readonly #options: SessionOptions
  readonly #observer: SessionObserver
  readonly #onPending: () => void
  readonly #isServer: boolean
  readonly #reader: FrameReader
  readonly #writer: FrameWriter
  readonly #budget: Budget
  readonly #sendWindows: SendWindows
  readonly #receiveWindows: ReceiveWindows
  readonly #context: StreamContext
  readonly #streams = new Map<number, Stream>()
  /**
   * Streams that are closed on this side after an early response, while the client may still be sending the
   * request body.
   */
  readonly #droppedUploads = new Set<number>()
  /** Closed streams whose observers have not been notified yet. */
  #closedStreams: Stream[] = []
  /**
   * `announced`: the first GOAWAY was sent, but new streams are still accepted. `closing`: only open streams
   * continue. `ended`: input is ignored.
   */
  #state: 'open' | 'announced' | 'closing' | 'ended' = 'open'
  /** The highest id in use. Without push, only the client opens streams. */
  #lastId = 0
  /** The highest stream id that was passed to `onRequest`. */
  #lastRequestId = 0
  /**
   * The highest id that this side has reset or ignored. Frames for streams up to this id may have been in
   * flight at that time.
   */
  #lastResetId = 0
  #peerStreamsMax = Number.POSITIVE_INFINITY
  #peerHeaderBytesMax: number | undefined
  #hasReceivedGoaway = false
  #unsentAcks = 0
  /** The time of the last input. */
  #now = 0

  /**
   * @param onPending  called when there is new output or a closed stream; it must not call the session
   *   synchronously
   */
  constructor(options: SessionOptions, observer: SessionObserver, onPending: () => void) {
    this.#options = options
    this.#observer = observer
    this.#onPending = onPending
    this.#isServer = options.role === 'server'
    this.#reader = new FrameReader(this, options.headers, this.#isServer)
    this.#writer = new FrameWriter(onPending)
    this.#budget = new Budget(options.streamsMax)
    this.#sendWindows = new SendWindows(this.#writer, this.#budget)
    if (!this.#isServer) this.#writer.preface()
    this.#receiveWindows = new ReceiveWindows(this.#writer, options.windowBytes, firstSettings(options))
    this.#context = {
      isServer: this.#isServer,
      writer: this.#writer,
      sendWindows: this.#sendWindows,
      receiveWindows: this.#receiveWindows,
      sendReset: (id, errorCode, isPeerSending) => this.#sendReset(id, errorCode, isPeerSending),
      dropUpload: (id) => this.#dropUpload(id),
      onClosed: (stream) => this.#onStreamClosed(stream),
    }
  }

  // Input and output.

  /**
   * Keeps no reference to `bytes`.
   * @param now  in ms on a monotonic clock
   */
  receive(bytes: Buffer, now: number): void {
    if (this.#state === 'ended') return
    this.#now = now
    this.#budget.refill(now)
    try {
      this.#reader.read(bytes)
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error
      this.#writer.goaway(this.#lastRequestId, error.errorCode)
      this.end()
      this.#observer.onError(error)
    }
    this.#sendWindows.serveWaiting()
  }

  /** Returns undefined if there is no output, or while the previous output has not been sent. */
  takeOutput(): readonly Buffer[] | undefined {
    const output = this.#writer.take()
    if (output) this.#unsentAcks = 0
    return output
  }

  onOutputSent(): void {
    this.#writer.release()
    if (this.unsentBytes > 0) this.#onPending()
    this.#sendWindows.serveWaiting()
  }

  get unsentBytes(): number {
    return this.#writer.unsentBytes
  }

  reportClosedStreams(): void {
    if (this.#closedStreams.length === 0) return
    const streams = this.#closedStreams
    this.#closedStreams = []
    for (const stream of streams) {
      stream.observer?.onClose()
      // A discarded internal table of the `Map` can keep the stream alive for a long time. It must not retain
      // the request too.
      stream.observer = undefined
    }
  }

  /** Sends RST_STREAM (NO_ERROR) to stop the uploads whose responses are already complete (RFC 9113, 8.1). */
  stopUploads(): void {
    for (const id of this.#droppedUploads) this.#stopUpload(id)
  }

  // Requests of a client.

  /** Permanently false after GOAWAY in either direction, or when the stream ids are exhausted. */
  get canRequest(): boolean {
    return this.#state === 'open' && !this.#hasReceivedGoaway && this.#lastId < streamIdMax
  }

  /** The caller has to keep its open streams within this. */
  get peerStreamsMax(): number {
    return this.#peerStreamsMax
  }

  /** The caller has to keep each header section within this. Undefined if the peer has announced no limit. */
  get peerHeaderBytesMax(): number | undefined {
    return this.#peerHeaderBytesMax
  }

  /** @param fields  `:method` first */
  request(fields: readonly HeaderField[], hasBody: boolean): Stream {
    assert(!this.#isServer && this.canRequest)
    const stream = this.#openStream(this.#lastId === 0 ? 1 : this.#lastId + 2, fields[0]?.value)
    stream.writeHead(fields, !hasBody)
    return stream
  }

  // The stream receive window.

  get windowBytes(): number {
    return this.#receiveWindows.streamBytes
  }

  /** True once the peer has acknowledged all SETTINGS. */
  get isAcknowledged(): boolean {
    return this.#receiveWindows.isAcknowledged
  }

  /** Sends SETTINGS, even for the same size. */
  announceWindow(bytes: number): void {
    if (this.isFinished) return
    this.#receiveWindows.announce(bytes)
    // With a smaller window, the peer may be unable to send the data that would cause the next update.
    for (const stream of this.#streams.values()) stream.updateWindow()
  }

  // Connection shutdown.

  /** True if no stream is open or can be opened. The socket should close after the output. */
  get isFinished(): boolean {
    return (
      (this.#state === 'closing' || this.#state === 'ended') &&
      this.#streams.size + this.#droppedUploads.size === 0
    )
  }

  /**
   * Begins a graceful shutdown: sends GOAWAY and a PING, and closes once the client acknowledges the PING
   * (RFC 9113, 6.8). No request is lost.
   */
  announceClose(): void {
    if (this.#state !== 'open') return
    this.#state = 'announced'
    this.#writer.goaway(streamIdMax, errorCodes.noError)
    this.#writer.ping(closingPing, false)
  }

  /**
   * Lets open streams finish. GOAWAY contains the id of the last accepted request, so a client can safely
   * retry later requests.
   */
  close(): void {
    if (this.#state === 'closing' || this.#state === 'ended') return
    this.#state = 'closing'
    this.stopUploads()
    this.#writer.goaway(this.#lastRequestId, errorCodes.noError)
  }

  /**
   * Closes all streams without sending a frame, since the connection is closed. Must not be called from
   * within `receive`.
   */
  end(): void {
    this.#state = 'ended'
    this.#droppedUploads.clear()
    for (const stream of this.#streams.values())
      stream.close(new StreamError('cancel', 'the connection was closed'))
  }

  // Frames from the peer, which the reader reports.

  onHeaders(id: number, section: HeaderSection, isLast: boolean, error: StreamError | undefined): void {
    if (this.#isServer && id > this.#lastId && id % 2 === 1) {
      this.#onRequest(id, section, isLast, error)
      return
    }
    const stream = this.#findStream(id)
    if (!stream && isLast) this.#stopUpload(id)
    if (stream) this.#resetIf(stream, error ?? stream.onHeaders(section, isLast))
    else if (this.#isServer && id > this.#lastResetId)
      throw new ConnectionError('protocol', `stream ${id} cannot be opened again`)
    // Only trailers can legitimately have been in flight when the stream was reset.
    else this.#chargeClient(isLast && !section.validateTrailers() ? costs.frame : costs.violation)
  }

  onData(id: number, data: Buffer, windowBytes: number, isLast: boolean): void {
    const stream = this.#findStream(id)
    this.#receiveWindows.onData(windowBytes)
    if (data.length === 0 && !isLast) this.#budget.spend(costs.violation)
    if (!stream && isLast) this.#stopUpload(id)
    if (stream) this.#resetIf(stream, stream.onData(data, windowBytes, isLast))
    else if (id > this.#lastResetId) {
      this.#budget.spend(costs.violation)
      this.#sendReset(id, errorCodes.streamClosed, !isLast)
    } else if (isLast || !this.#receiveWindows.tolerateLateData(windowBytes)) this.#chargeClient(costs.frame)
  }

  onPriority(id: number, error: StreamError | undefined): void {
    this.#budget.spend(costs.frame)
    const stream = this.#streams.get(id)
    if (stream) this.#resetIf(stream, error)
    // A stream that is not open cannot be reset.
    else if (error) throw new ConnectionError(error.errorCode, error.message)
  }

  onReset(id: number, errorCode: number): void {
    const stream = this.#findStream(id)
    this.#droppedUploads.delete(id)
    stream?.close(new PeerReset(errorCode))
    if (!stream) this.#chargeClient(costs.frame)
    else if (this.#isPremature(stream)) this.#budget.spend(costs.cancellation)
  }

  onWindowUpdate(id: number, bytes: number): void {
    this.#budget.spendReply()
    if (id === 0) {
      this.#sendWindows.applyWindowUpdate(bytes)
      return
    }
    const stream = this.#findStream(id)
    if (!stream) return
    this.#resetIf(
      stream,
      bytes > 0 ? stream.onWindowChange(bytes) : new StreamError('protocol', 'a window update is 0'),
    )
  }

  onSettings(settings: readonly Setting[]): void {
    this.#budget.spend(costs.frame * (1 + settings.length))
    for (const [id, value] of settings) this.#applySetting(id, value)
    this.#unsentAcks++
    this.#writer.settingsAck()
    this.#observer.onSettings?.()
  }

  onSettingsAck(): void {
    this.#receiveWindows.onAcknowledged()
    this.#observer.onSettings?.()
  }

  onPing(payload: Buffer, isAck: boolean): void {
    this.#budget.spendReply()
    if (!isAck) {
      this.#unsentAcks++
      this.#writer.ping(payload, true)
    } else if (this.#state === 'announced' && payload.equals(closingPing)) this.close()
  }

  onGoaway(lastId: number, errorCode: number): void {
    this.#budget.spend(costs.violation)
    this.#hasReceivedGoaway = true
    for (const stream of this.#isServer ? [] : this.#streams.values())
      if (stream.id > lastId) stream.close(new StreamError('refusedStream', 'GOAWAY has refused the request'))
    this.#observer.onGoaway(errorCode)
  }

  onUnknown(): void {
    this.#budget.spend(costs.frame)
  }

  afterFrame(): void {
    if (this.#budget.isExhausted)
      throw new ConnectionError('enhanceYourCalm', 'too many resets, or frames that serve no request')
    if (this.#unsentAcks > unsentAcksMax)
      throw new ConnectionError('enhanceYourCalm', 'too many acknowledgements are not read')
  }

  #onRequest(id: number, head: HeaderSection, isLast: boolean, error: StreamError | undefined): void {
    const stream = this.#openStream(id, head.method)
    this.#resetIf(stream, error ?? stream.onHeaders(head, isLast))
    if (stream.isClosed) return
    if (this.#state === 'closing' || this.#streams.size > this.#options.streamsMax) {
      this.#budget.spend(costs.cancellation)
      stream.reset(new StreamError('refusedStream', 'the connection takes no further request'))
      return
    }
    this.#lastRequestId = id
    this.#observer.onRequest?.(stream, head)
  }

  #openStream(id: number, method: string | undefined): Stream {
    const stream = new Stream(this.#context, id, method, this.#now)
    this.#lastId = id
    this.#streams.set(id, stream)
    return stream
  }

  /**
   * Returns undefined for a closed stream.
   * @throws {ConnectionError} for a stream that was never opened
   */
  #findStream(id: number): Stream | undefined {
    if (id > this.#lastId || id % 2 === 0)
      throw new ConnectionError('protocol', `stream ${id} was not opened`)
    return this.#streams.get(id)
  }

  #resetIf(stream: Stream, error: StreamError | undefined): void {
    if (!error) return
    this.#chargeClient(costs.violation)
    stream.reset(error)
  }

  #sendReset(id: number, errorCode: number, isPeerSending: boolean): void {
    this.#lastResetId = Math.max(this.#lastResetId, id)
    if (isPeerSending) this.#receiveWindows.expectLateData()
    this.#writer.reset(id, errorCode)
  }

  #dropUpload(id: number): void {
    this.#lastResetId = Math.max(this.#lastResetId, id)
    this.#receiveWindows.expectLateData()
    // With that many dropped uploads, the client could open no further stream.
    if (this.#droppedUploads.add(id).size >= this.#options.streamsMax) this.stopUploads()
    else this.#observer.onEarlyResponse?.()
  }

  /**
   * A client that ends a dropped upload gets the reset at once: curl 7.88 would otherwise wait for input
   * forever.
   */
  #stopUpload(id: number): void {
    if (this.#droppedUploads.delete(id)) this.#writer.reset(id, errorCodes.noError)
  }

  /**
   * Charges the flood-protection budget only if the peer is a client. An upstream is not charged for resets,
   * or for frames in flight during a reset: clients can cause these, and they share the upstream connection.
   */
  #chargeClient(points: number): void {
    if (this.#isServer) this.#budget.spend(points)
  }

  /**
   * True if a client's stream is ending shortly after it was opened and without a response, as in a rapid
   * reset flood.
   */
  #isPremature({ hasResponded, openedAt }: Stream): boolean {
    return this.#isServer && !hasResponded && this.#now - openedAt < youngStreamMs
  }

  #onStreamClosed(stream: Stream): void {
    this.#streams.delete(stream.id)
    if (this.#isPremature(stream)) this.#budget.spend(costs.reset)
    else if (stream.isSent || !this.#isServer) this.#budget.onRequestFinished()
    if (this.#closedStreams.push(stream) === 1) this.#onPending()
  }

  /** Unknown settings are ignored (RFC 9113, 6.5.2). */
  #applySetting(id: number, value: number): void {
    const isInvalid =
      (id === settingIds.enablePush && value > (this.#isServer ? 1 : 0)) ||
      (id === settingIds.maxFrameSize && (value < payloadBytesMax || value >= 2 ** 24))
    if (isInvalid) throw new ConnectionError('protocol', `setting ${id} cannot be ${value}`)
    if (id === settingIds.headerTableSize) this.#writer.encoder.limitTable(value)
    else if (id === settingIds.maxConcurrentStreams) this.#peerStreamsMax = value
    else if (id === settingIds.maxHeaderListSize) this.#peerHeaderBytesMax = value
    else if (id === settingIds.initialWindowSize) this.#changeSendWindows(value)
  }

  #changeSendWindows(bytes: number): void {
    this.#budget.spend((costs.frame * this.#streams.size) / streamsPerFrameCost)
    this.#sendWindows.streamBytes = bytes
    const isTooLarge =
      bytes > windowBytesMax || this.#streams.values().some((stream) => stream.onWindowChange(0))
    if (isTooLarge) throw new ConnectionError('flowControl', `a window of ${bytes} bytes is too large`)
  }
}

/**
 * A client announces no limit for headers: grpc-java closes the whole connection if the trailers of one call
 * exceed it.
 */
function firstSettings({ role, streamsMax, headers }: SessionOptions): Setting[] {
  if (role === 'client') return [[settingIds.enablePush, 0]]
  return [
    [settingIds.maxConcurrentStreams, streamsMax],
    [settingIds.maxHeaderListSize, headers.bytesMax],
  ]
}
