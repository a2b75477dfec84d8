import { detachText } from '../../base/detach-text.ts'
import type { Row } from '../../base/json.ts'
import type { PluginRequest } from '../plugin.ts'
import { RecentTextCache } from '../recent-text-cache.ts'
import { HttpDateCache, usualChars } from './http-date.ts'
import { parseSignature, type Signed, signedValues, verifiedText } from './signature.ts'

/** Total size of the cached headers of a thread: some 10,000. The signed values take about as much again. */
const charsMax = 4 * 1024 * 1024

/** Requests that sign more text are verified each time: a short header can name long ones. */
const signedCharsMax = 1024

type Values = readonly (string | undefined)[]

interface Known extends Signed {
  /** The verified values, and the row whose secret matched; a change makes a new row. */
  readonly of?: { readonly values: Values; readonly credential: Row; readonly dateMs: number | undefined }
}

/** A request has the header and the signed values of one that was verified, a date among them. */
export interface Repetition {
  readonly signed: Signed
  readonly credential: Row
  readonly dateMs: number
}

/**
 * Caches verified signatures: requests that sign only the date share one per second. Each request checks the date
 * itself.
 */
export class SignatureCache {
  readonly #known = new RecentTextCache<Known>(charsMax)
  readonly #dates = new HttpDateCache()
  readonly #readsAlgorithms: boolean

  constructor(readsAlgorithms = false) {
    this.#readsAlgorithms = readsAlgorithms
  }

  read(value: string): Known | undefined {
    return this.#known.get(value) ?? parseSignature(value, this.#readsAlgorithms)
  }

  repetitionOf(value: string, incoming: PluginRequest['incoming']): Repetition | undefined {
    const signed = this.#known.get(value)
    if (signed?.of?.dateMs === undefined) return undefined
    const { values, credential, dateMs } = signed.of
    return areSame(values, signedValues(incoming, signed)) ? { signed, credential, dateMs } : undefined
  }

  /**
   * Verifies the signature with the secret of `credential`.
   * @param signed  result of `read(value)`
   */
  isRight(value: string, signed: Known, incoming: PluginRequest['incoming'], credential: Row): boolean {
    const values = signedValues(incoming, signed)
    if (signed.of?.credential === credential && areSame(signed.of.values, values)) return true
    const text = verifiedText(signed, values, String(credential.secret))
    if (text === undefined) return false
    if (text.length <= signedCharsMax) this.#remember(detachText(value), values.map(own), credential)
    return true
  }

  #remember(value: string, values: Values, credential: Row): void {
    // Parsing the copy avoids slices of the request head.
    const signed = parseSignature(value, this.#readsAlgorithms)
    if (signed)
      this.#known.set(value, {
        ...signed,
        of: { values, credential, dateMs: dateOf(signed, values, this.#dates) },
      })
  }
}

/** Parses the signed `Date` or `X-Date` header. Obsolete formats are left out: a two-digit year depends on the clock. */
function dateOf({ headers }: Signed, values: Values, dates: HttpDateCache): number | undefined {
  const date = values[headers.findIndex((name) => /^(?:x-)?date$/i.test(name))]
  return date?.length === usualChars ? dates.parse(date, 0) : undefined
}

function own(value: string | undefined): string | undefined {
  return value === undefined ? undefined : detachText(value)
}

function areSame(one: Values, other: Values): boolean {
  return one.length === other.length && one.every((value, i) => value === other[i])
}
