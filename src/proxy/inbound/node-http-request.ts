// A request that node:http has parsed. It is also the stream of its body.

import { http } from '../../base/http/http.ts'
import { bufferedChunks, isDumped } from '../../base/node-internals/unread-body.ts'
import type { BodyWatcher, RequestStream } from '../http/request.ts'

export class NodeHttpRequest extends http.IncomingMessage implements RequestStream {
  #watcher: BodyWatcher | undefined

  watch(watcher: BodyWatcher): void {
    this.#watcher = watcher
    // The body of a pipelined request can arrive while the request is still queued.
    for (const chunk of bufferedChunks(this)) watcher.onData(chunk)
    if (this.complete) watcher.onEnd()
  }

  override push(chunk: Buffer | null): boolean {
    if (chunk) this.#watcher?.onData(chunk)
    else if (!isDumped(this)) this.#watcher?.onEnd()
    return super.push(chunk)
  }
}
