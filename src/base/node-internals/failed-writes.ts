// An upstream can respond before it has read the whole body, and close the connection. The next write then
// fails while the response is still in the system's buffer. node:net would destroy the socket and lose it.
import type { Socket } from 'node:net'

type WriteCallback = (error?: Error | null) => void

/** Makes `socket` continue to read after a failed write. Nothing can be written afterwards. */
export function readAfterFailedWrite(socket: Socket, onError: (error: Error) => void): void {
  const { _write, _writev } = socket
  const interceptError =
    (done: WriteCallback): WriteCallback =>
    (error) =>
      error ? onError(error) : done()
  socket._write = (chunk, encoding, done) => _write.call(socket, chunk, encoding, interceptError(done))
  socket._writev = (chunks, done) => _writev?.call(socket, chunks, interceptError(done))
}
