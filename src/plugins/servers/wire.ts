// The common interface of the two plugin server protocols. A connection carries one conversation at a time.
import type { LuaValue } from '../lua/runtime/values.ts'

/**
 * A call from a plugin to the PDK (Kong's Plugin Development Kit). Strings are decoded, and bodies are bytes.
 */
export interface PdkCall {
  /** For example `kong.request.get_header`. */
  readonly name: string
  readonly args: readonly unknown[]
}

export interface PdkResult {
  readonly value: LuaValue
  /** Set if the function has returned nil and a message. */
  readonly error?: string
}

/** Each method rejects if the server returns an error or violates the protocol, or if the connection ends. */
export interface Wire {
  /** Starts an instance, and returns its id. */
  start(plugin: string, config: string): Promise<number>
  close(instance: number): Promise<unknown>
  /** Begins a phase, and returns the plugin's first call. Undefined means that the phase has returned. */
  begin(instance: number, phase: string): Promise<PdkCall | undefined>
  /**
   * Replies to a call, and returns the next call.
   * @throws {Refusal} at once, if the server could not read the result
   */
  reply(call: PdkCall, result: PdkResult): Promise<PdkCall | undefined>
  /** Ends a phase whose plugin has responded to the client. */
  leave(): void
  /** Resolves if the server could begin a phase. */
  probe(): Promise<unknown>
}

export interface Channel {
  write(bytes: Uint8Array): void
  /** Returns the next frame. */
  read(): Buffer | Promise<Buffer>
  close(): void
}

export interface Protocol {
  /**
   * Returns the length of the first frame. While that is incomplete, it may return any length greater than
   * `data.length`.
   */
  measure(data: Buffer): number
  open(channel: Channel): Wire
}
