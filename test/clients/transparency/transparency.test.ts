// Traffic that works through nginx with its defaults works through a node with its defaults. Real clients and
// servers run each case directly, through nginx and through Troop. It has to work on all three paths
// ("ways"), unless its `fails` names a way and the reason. Then it has to fail there, with that error.
//
// When you add a limit or a timeout, add a case with legitimate traffic that comes close to it. The long
// cases run for 150 seconds, in parallel with the others. TEST_RELEASE chooses the commit of the node.
//
// Troop differs from nginx in these cases:
// - It forwards the received part of a stalled or interrupted upload, so a resumable upload loses no data.
//   Behind nginx, the upload starts over.
// - It sends an upload with trailers without a length, since trailers require chunked encoding. nginx drops
//   them.
// - It returns 400 for an unknown method, since Node's parser has a fixed list of methods.
import { compareWays } from './comparison.ts'
import { grpcCases } from './grpc-cases.ts'
import { djangoCases, haproxyCases, http1Cases, http2Cases } from './http-cases.ts'
import { curlCases, gitCases } from './program-cases.ts'
import { socketCases } from './socket-cases.ts'
import { startWays } from './ways.ts'
import { webSocketCases } from './websocket-cases.ts'

const topics = {
  gRPC: grpcCases,
  WebSocket: webSocketCases,
  'HTTP/1.1': http1Cases,
  'HTTP/2': http2Cases,
  'HTTP/2 from HAProxy': haproxyCases,
  'Django under gunicorn': djangoCases,
  curl: curlCases,
  git: gitCases,
  'a bare socket': socketCases,
}

describe('traffic through a node with default settings, compared with nginx', function () {
  compareWays(this, topics, startWays)
})
