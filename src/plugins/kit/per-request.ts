// Passes values of a plugin from one phase of a request to the next.

/**
 * Stores the value on the request itself. With thousands of requests per second, a WeakMap would cost more in
 * garbage collection than most plugins do.
 */
export class PerRequest<T> {
  readonly #key = Symbol('remembered')

  get(request: object): T | undefined {
    return (request as { [place: symbol]: T | undefined })[this.#key]
  }

  set(request: object, value: T): void {
    ;(request as { [place: symbol]: T | undefined })[this.#key] = value
  }
}
