// Decides for which requests a partial body may be forwarded, after the client has paused or disconnected.
//
// That client may have retried its request meanwhile, through any node. A service that writes in place would
// overwrite the complete body of the retry with the partial body of the first try. So a partial body is only
// forwarded if the service can detect that it is late: the service rejects a stale offset, and each creation
// request gets its own resource (tus 1.0, and the IETF draft "Resumable Uploads for HTTP"). `Content-Range`
// does not qualify, since a service that does not support it mistakes the part for the entire file.
import type { OutboundRequest } from './outbound.ts'

/** Checks the request after plugins have modified it, since the service has to see these headers. */
export function isResumableUpload({ method, headers }: OutboundRequest): boolean {
  if (headers.has('upload-offset')) return true
  return method === 'POST' && (headers.has('upload-length') || headers.has('upload-complete'))
}
