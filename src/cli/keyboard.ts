// Reads single keys from a terminal, without Enter.

/**
 * Calls `pressed` with each key until the returned function is called. Ctrl-C is a key too (`\u0003`) and
 * sends no signal.
 */
export function readKeys(terminal: NodeJS.ReadStream, pressed: (key: string) => void): () => void {
  const onData = (keys: string) => {
    for (const key of keys) pressed(key)
  }
  terminal.setRawMode(true)
  terminal.setEncoding('utf8').on('data', onData)
  return () => {
    terminal.off('data', onData).pause()
    terminal.setRawMode(false)
  }
}
