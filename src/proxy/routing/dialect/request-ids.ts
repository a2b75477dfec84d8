import type { Random } from '../../../base/random.ts'

/**
 * Makes ids of requests, 32 hex digits as in Kong (`$kong_request_id` in kong/templates/nginx_kong.lua):
 * random ones of a thread, then a number. Randomness for each would cost more.
 */
export class RequestIds {
  readonly #thread: string
  #last = 0
  /** All but the last two digits, which repeat for 256 ids. */
  #beginning = ''

  constructor(random: Random) {
    this.#thread = random.hex(10)
  }

  next(): string {
    const low = this.#last++ & 255
    if (low === 0)
      this.#beginning =
        this.#thread +
        Math.floor(this.#last / 256)
          .toString(16)
          .padStart(10, '0')
    return this.#beginning + lastDigits[low]
  }
}

const lastDigits = Array.from({ length: 256 }, (_, i) => i.toString(16).padStart(2, '0'))
