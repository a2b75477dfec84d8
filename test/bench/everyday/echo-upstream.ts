// The server behind TCP routes, in a process of its own: `node echo-upstream.ts <port>`.
import { createServer } from 'node:net'

createServer({ noDelay: true }, (socket) => {
  // A proxy that is stopped resets its connections.
  socket.on('error', () => {}).pipe(socket)
}).listen(Number(process.argv[2]), '127.0.0.1')
