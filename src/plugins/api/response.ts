// A response as plugins see it in the phase `headers`.
import type { BodyPipe, PluginHeaders } from './request.ts'

/** The response head before it goes to the client, from the upstream or the gateway. */
export interface PluginResponse {
  status: number
  readonly headers: PluginHeaders
  /**
   * `service`: the upstream or a cloud function has sent it, or it is a cache hit. `error`: the call has
   * failed. `exit`: the gateway or a plugin has created it without a call.
   */
  readonly source: 'service' | 'error' | 'exit'
  /** The status before plugins changed it. */
  readonly originalStatus: number
  /** Sends no body and stops reading it from the upstream. */
  dropBody(): void
  /** Like `dropBody`, but sends `body`. Changes of the body by other plugins do not apply to it. */
  replaceBody(body: Uint8Array): void
  /**
   * Buffers the body, passes it to `change` and sends the result. Changes run in plugin order, and not at all
   * without a body.
   *
   * Compressed bodies (gzip, deflate, br, zstd) arrive decompressed and go out uncompressed, unless `change`
   * returns the same buffer. A body that exceeds `proxy.held_body_max` or can't be decompressed becomes a
   * 502, never an unchanged response. A `Content-Encoding` that the plugin sets describes the result of
   * `change`, and stays.
   */
  changeBody(change: BodyChange): void
  /**
   * Transforms the body as it streams through, decompressed. The head is sent first, so an error in `pipe`
   * aborts the response. If another plugin calls `changeBody`, the body is buffered all the same.
   *
   * With `holdsHead`, the head waits for the first chunk or the end of `pipe`, which can change `status` and
   * `headers` until then. Trailers follow a changed body, unless `dropsTrailers` is set.
   */
  pipeBody(pipe: BodyPipe, options?: { readonly holdsHead?: boolean; readonly dropsTrailers?: boolean }): void
  /**
   * Delays the head of a service's response that has no body (204, 304, or to HEAD) until `act` has ended,
   * which can change the response until then. For a response with a body, `changeBody` does this.
   */
  holdHead(act: () => Promise<unknown>): void
  /**
   * For a plugin that decodes and encodes the body itself: from now on, the gateway neither decompresses it
   * nor removes `Content-Encoding`.
   */
  keepCoding(): void
}

export type BodyChange = (body: Buffer) => Uint8Array | Promise<Uint8Array>

/**
 * Thrown by a response pipe that cannot read the service's body. This counts as a failure of the service: the
 * status is 502.
 */
export class InvalidResponse extends Error {}
