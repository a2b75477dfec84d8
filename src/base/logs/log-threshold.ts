// The lowest level that a node logs. It is stored in shared memory, so a change applies to all threads at
// once.

const severities = { debug: 0, info: 1, warn: 2, error: 3 }

export type LogLevel = keyof typeof severities

export class LogThreshold {
  readonly memory: SharedArrayBuffer
  readonly #severity: Uint8Array

  /** @param source  the initial level, or the `memory` of another thread's threshold */
  constructor(source: LogLevel | SharedArrayBuffer) {
    this.memory = typeof source === 'string' ? new SharedArrayBuffer(1) : source
    this.#severity = new Uint8Array(this.memory)
    if (typeof source === 'string') this.set(source)
  }

  set(level: LogLevel): void {
    Atomics.store(this.#severity, 0, severities[level])
  }

  admits(level: LogLevel): boolean {
    return severities[level] >= Atomics.load(this.#severity, 0)
  }
}
