// Reads the header `Retry-After`, which has seconds or a date (RFC 9110, 10.2.3).

/** Returns 0 for a missing or malformed value, and for a date that has passed. */
export function retryAfterMs(value: string | undefined, nowMs: number): number {
  const text = value ?? ''
  const ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - nowMs
  return ms > 0 ? ms : 0
}
