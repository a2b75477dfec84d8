// The server behind gRPC calls, in a process of its own: `node grpc-upstream.ts <port>`.
import { createServer } from 'node:http2'
import { calling } from './traffic.ts'

const server = createServer().on('stream', (stream) => {
  // A proxy that is stopped resets its streams.
  stream.on('error', () => {})
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }))
  stream.resume().on('end', () => {
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true })
    stream.end(calling.responseBody)
  })
})
server.listen(Number(process.argv[2]), '127.0.0.1')
