// RPC between two threads, or between this process and a child process. Both ends can call methods of the
// other one.
import { codeOf, describeError, TroopError } from '../errors.ts'

/** `Worker`, `parentPort` and `MessagePort` implement this interface. */
export interface ThreadPort {
  postMessage(message: unknown): void
  on(event: 'message', listener: (message: Message) => void): unknown
}

/**
 * @param end  a `ChildProcess`, or in the child its `process`. If it has disconnected, messages are dropped.
 */
export function portOf(end: Pick<NodeJS.Process, 'send'> & Pick<ThreadPort, 'on'>): ThreadPort {
  return {
    postMessage: (message) => end.send?.(message, () => {}),
    on: (event, listener) => end.on(event, listener),
  }
}

/** An error thrown in the other thread. */
export interface CallFailure {
  readonly method: string
  /** With the messages of its causes. */
  readonly message: string
  readonly code: string | undefined
  readonly hint: string | undefined
}

interface Call {
  /** Undefined if the caller wants no reply. */
  readonly id?: number
  readonly method: string
  readonly args: readonly unknown[]
}

type Reply = { readonly id: number } & ({ readonly result: unknown } | { readonly failure: CallFailure })

type Message = Call | Reply

type Methods<Names extends PropertyKey> = { readonly [Name in Names]: (...args: never[]) => unknown }

export class ThreadRpc<Remote extends Methods<keyof Remote>> {
  readonly #port: ThreadPort
  readonly #toError: (failure: CallFailure) => Error
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>()
  #lastId = 0

  /** @param methods  called by the other thread */
  constructor(port: ThreadPort, methods: object, toError: (failure: CallFailure) => Error) {
    this.#port = port
    this.#toError = toError
    port.on('message', (message) => {
      if ('method' in message) void this.#execute(methods as Methods<string>, message)
      else this.#settle(message)
    })
  }

  /** Rejects with `toError(failure)` if the method throws. */
  call<Name extends keyof Remote & string>(
    method: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    const pending = Promise.withResolvers<unknown>()
    this.#pending.set(++this.#lastId, pending)
    this.#port.postMessage({ id: this.#lastId, method, args } satisfies Call)
    return pending.promise as Promise<Awaited<ReturnType<Remote[Name]>>>
  }

  /**
   * Returns asynchronous methods of the other thread as functions of this one.
   * @param around  wraps the result of each call
   */
  forward<Name extends keyof Remote & string>(
    names: readonly Name[],
    around = (result: Promise<unknown>) => result,
  ): Pick<Remote, Name> {
    const methodOf =
      (name: Name) =>
      (...args: Parameters<Remote[Name]>) =>
        around(this.call(name, ...args))
    return Object.fromEntries(names.map((name) => [name, methodOf(name)])) as unknown as Pick<Remote, Name>
  }

  /**
   * Calls a method without waiting for it.
   * @throws if the arguments can't be cloned
   */
  notify<Name extends keyof Remote & string>(method: Name, ...args: Parameters<Remote[Name]>): void {
    this.#port.postMessage({ method, args } satisfies Call)
  }

  /** Rejects all pending calls. */
  abort(error: Error): void {
    for (const { reject } of this.#pending.values()) reject(error)
    this.#pending.clear()
  }

  async #execute(methods: Methods<string>, { id, method, args }: Call): Promise<void> {
    try {
      const result = await methods[method]?.(...(args as never[]))
      if (id !== undefined) this.#port.postMessage({ id, result } satisfies Reply)
    } catch (error) {
      const hint = error instanceof TroopError ? error.hint : undefined
      const failure = { method, message: describeError(error), code: codeOf(error), hint }
      if (id !== undefined) this.#port.postMessage({ id, failure } satisfies Reply)
    }
  }

  #settle(reply: Reply): void {
    const pending = this.#pending.get(reply.id)
    this.#pending.delete(reply.id)
    if ('result' in reply) pending?.resolve(reply.result)
    else pending?.reject(this.#toError(reply.failure))
  }
}
