// Takes the keys of providers out of their responses. Providers quote a key in their errors, and an error can
// also be an event of a stream with status 200. The keys of callers are likewise kept from providers.
import { replaceSecrets, secretCharsMin, spellingsOf } from '../../../base/secret-text.ts'
import type { PluginHeaders } from '../../api/request.ts'
import type { TypedRequest } from '../../api/shipped.ts'
import type { Provider } from './llm-fields.ts'

export class KeyFilter {
  /** The longest comes first, since one key can be a part of another. */
  readonly #spellings: readonly string[]

  constructor(providers: readonly Provider[]) {
    // A short API key is a placeholder, such as `none`, and can occur as a word in the model's response.
    this.#spellings = spellingsOf(providers.flatMap(keysOf).filter((key) => key.length >= secretCharsMin))
  }

  cleanText(text: string): string {
    return replaceSecrets(text, this.#spellings, 'REDACTED')
  }

  cleanHeaders(headers: PluginHeaders): void {
    for (const [name, value] of Object.entries(headers.toObject())) {
      const cleaned = this.cleanText(value)
      if (cleaned !== value) headers.set(name, cleaned)
    }
  }

  /** Holds back only an end that could begin a key. An event ends with a line break, so it never waits. */
  async *cleanBody(body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let held = ''
    for await (const chunk of body) {
      const text = this.cleanText(held + chunk.toString('latin1'))
      const end = this.#findPartialKey(text)
      held = text.slice(end)
      yield Buffer.from(text.slice(0, end), 'latin1')
    }
    yield Buffer.from(held, 'latin1')
  }

  /** Returns the length of `text` if it does not end with the start of a key. */
  #findPartialKey(text: string): number {
    let at = Math.max(0, text.length - (this.#spellings[0]?.length ?? 0))
    while (at < text.length && !this.#spellings.some((key) => key.startsWith(text.slice(at)))) at++
    return at
  }
}

/** A body can hold the caller's key, and a service can quote it. */
export function withoutApiKey(text: string, request: TypedRequest): string {
  const key = apiKeyOf(request) ?? ''
  return key.length < secretCharsMin ? text : replaceSecrets(text, spellingsOf([key]), 'REDACTED')
}

/** The `key` of a jwt credential is no secret, but the name of its issuer. */
export function apiKeyOf({ credential, verifiedJwt }: TypedRequest): string | undefined {
  return !verifiedJwt && typeof credential?.key === 'string' ? credential.key : undefined
}

function keysOf({ auth, model }: Provider): string[] {
  const query = [...(URL.parse(model.options?.upstream_url ?? '')?.searchParams ?? [])]
  const inUrl = query.filter(([name]) => name !== 'api-version').map(([, value]) => value)
  const withoutScheme = auth?.header_value?.trim().replace(/^\S+ +/, '')
  return [withoutScheme ?? '', auth?.param_value ?? '', ...inUrl]
}
