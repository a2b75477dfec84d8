// The failures of an attempt that cause a retry. The keywords come from nginx's `proxy_next_upstream`.
import type { UpstreamFailed } from '../http/errors.ts'

export interface RetryRules {
  /** A connection that fails or breaks. */
  readonly afterError: boolean
  readonly afterTimeout: boolean
  readonly afterInvalidHead: boolean
  readonly afterStatuses: ReadonlySet<number>
  /** True if a POST, PATCH or LOCK may reach a service twice. */
  readonly repeatsAllMethods: boolean
  /** An upper limit for each service's `retries`. */
  readonly retriesMax: number
  /** No retry begins later than this after the first attempt. */
  readonly withinMs: number
}

/**
 * @param keywords  the keywords of the setting `proxy.retry_on`
 * @param triesMax  includes the first attempt; 0 for no limit, like `withinMs`
 */
export function retryRules(keywords: readonly string[], triesMax = 0, withinMs = 0): RetryRules {
  const listed = keywords.includes('off') ? [] : keywords
  const statuses = listed.filter((word) => word.startsWith('http_'))
  return {
    afterError: listed.includes('error'),
    afterTimeout: listed.includes('timeout'),
    afterInvalidHead: listed.includes('invalid_header'),
    afterStatuses: new Set(statuses.map((word) => Number(word.slice('http_'.length)))),
    repeatsAllMethods: listed.includes('non_idempotent'),
    retriesMax: (triesMax || Number.POSITIVE_INFINITY) - 1,
    withinMs: withinMs || Number.POSITIVE_INFINITY,
  }
}

export const defaultRetryRules = retryRules(['error', 'timeout'])

/** The rules of a request that has a fallback. No setting changes them. */
export const fallbackRules: RetryRules = {
  ...defaultRetryRules,
  afterStatuses: new Set([402, 429, ...Array.from({ length: 100 }, (_, i) => 500 + i)]),
  retriesMax: 0,
}

export function isRetryableFailure(rules: RetryRules, { reason, kind }: UpstreamFailed): boolean {
  // An attempt reports these two as repeatable only if the rules list them.
  if (reason === 'status' || (reason === 'protocol' && rules.afterInvalidHead)) return true
  return kind === 'timeout' ? rules.afterTimeout : rules.afterError
}
