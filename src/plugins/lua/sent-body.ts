// Detects from Lua source whether it reads the request body after the `access` phase. A copy of the body is
// kept only for such code.

/** @param source  the result is false if this is not a string */
export function referencesSentBody(source: unknown): boolean {
  return typeof source === 'string' && /\b(?:request_body|get_body_data|get_post_args)\b/.test(source)
}
