import type { Random } from '../../../base/random.ts'

/**
 * Generates request ids of 32 hex digits, as in Kong (`$kong_request_id` in kong/templates/nginx_kong.lua).
 * An id is a random prefix for the thread, followed by a counter. Random bytes for each request would cost
 * more.
 */
export class RequestIds {
  readonly #threadPrefix: string
  #last = 0
  /** All but the last two digits, which repeat for 256 ids. */
  #prefix = ''

  constructor(random: Random) {
    this.#threadPrefix = random.hex(10)
  }

  next(): string {
    const low = this.#last++ & 255
    if (low === 0)
      this.#prefix =
        this.#threadPrefix +
        Math.floor(this.#last / 256)
          .toString(16)
          .padStart(10, '0')
    return this.#prefix + lastDigits[low]
  }
}

const lastDigits = Array.from({ length: 256 }, (_, i) => i.toString(16).padStart(2, '0'))
