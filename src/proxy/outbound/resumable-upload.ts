// Decides which requests may reach their service in part, after their client has paused or left.
//
// That client may have repeated its request meanwhile, through any node. A service that writes in place
// would replace the whole body of the retry with the part of the first try. So a part goes on only if the
// service can tell that it is late: it refuses an outdated offset, and a creation gets a resource of its own
// (tus 1.0, and the IETF's draft "Resumable Uploads for HTTP"). `Content-Range` does not qualify, since a
// service that does not know it takes the part for the file.
import type { OutboundRequest } from './outbound.ts'

/** Reads the request as plugins have left it, since the service has to see these headers. */
export function isResumableUpload({ method, headers }: OutboundRequest): boolean {
  if (headers.has('upload-offset')) return true
  return method === 'POST' && (headers.has('upload-length') || headers.has('upload-complete'))
}
