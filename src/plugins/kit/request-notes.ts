// The notes that one shipped plugin leaves on a request for another.
import type { BodyChange } from '../api/response.ts'
import { PerRequest } from './per-request.ts'

export type WrittenPairs = Readonly<
  Record<'rename' | 'replace' | 'add' | 'append', readonly (readonly [string, string])[]>
>

/** The headers and query parameters that request-transformer has written, for ai-proxy. */
export const transformerEdits = new PerRequest<Readonly<Record<'headers' | 'querystring', WrittenPairs>>>()

/**
 * ai-response-transformer sets this list in `access`, and response-transformer adds to it. The changes apply
 * to the model's completion.
 */
export const completionChanges = new PerRequest<BodyChange[]>()

/** Set if cors leaves a preflight to the service, so that validators skip it. */
export const forwardedPreflight = new PerRequest<true>()

/** The header in which correlation-id sends its id, so that proxy-cache leaves it out of the key. */
export const correlationHeader = new PerRequest<string>()
