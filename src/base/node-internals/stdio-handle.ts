// Node has no public way to make the descriptor of standard output or standard error non-blocking.

export interface StdioHandle {
  setBlocking?(isBlocking: boolean): void
}

/** Returns undefined if the stream leads to a file. */
export function handleOf(stream: NodeJS.WriteStream): StdioHandle | undefined {
  return (stream as { readonly _handle?: StdioHandle })._handle
}
