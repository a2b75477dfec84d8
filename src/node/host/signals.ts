// Signal handlers of a node in the foreground. SIGSTOP and SIGCONT have none: see
// cluster/delivery/heartbeat.ts.

export interface SignalHandlers {
  /** SIGTERM. */
  terminate(): void
  /** SIGINT. */
  stop(): void
  /** SIGQUIT. */
  quit(): void
  /** SIGHUP. */
  reload(): void
  /** SIGUSR1, after a log rotation. */
  reopenLog(): void
  /** An uncaught exception or an unhandled rejection. */
  readonly failed: NodeJS.UncaughtExceptionListener
}

/** Returns a function that removes the handlers. */
export function handleSignals(handlers: SignalHandlers): () => void {
  const bindings: [NodeJS.Signals, () => void][] = [
    ['SIGTERM', handlers.terminate],
    ['SIGINT', handlers.stop],
    ['SIGQUIT', handlers.quit],
    ['SIGHUP', handlers.reload],
    ['SIGUSR1', handlers.reopenLog],
  ]
  for (const [signal, handler] of bindings) process.on(signal, handler)
  process.on('uncaughtException', handlers.failed)
  return () => {
    process.off('uncaughtException', handlers.failed)
    for (const [signal, handler] of bindings) process.off(signal, handler)
  }
}
