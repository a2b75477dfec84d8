// Determines from `Content-Type` whether a body is a single JSON document.

/**
 * The suffix `+json` is that of RFC 6839, 3.1. As in Kong's request-transformer
 * (kong/plugins/request-transformer/access.lua), but not in its response-transformer, `application/json` also
 * counts among the parameters.
 */
const json = /(?:^|[;,])\s*application\/json|^[^;]*\+json\s*(?:[;,]|$)/i

/** These types are sequences of JSON documents. They may never end, so they must not be buffered. */
const sequence = /^\s*application\/(?:jsonl|json-seq|(?:stream|connect|grpc[\w-]*)\+json)/i

export function isJsonType(contentType: string): boolean {
  return json.test(contentType) && !isJsonSequence(contentType)
}

export function isJsonSequence(contentType: string): boolean {
  return sequence.test(contentType)
}
