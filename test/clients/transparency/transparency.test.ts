// Traffic that works through nginx with its defaults works through a node with its defaults. Real clients and
// servers run each case directly, through nginx and through Troop. It has to work on all three paths
// ("ways"), unless its `fails` names a way and the reason. Then it has to fail there, with that error.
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
