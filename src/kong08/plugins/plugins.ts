// The plugins that APIs can have. They follow kong/plugins of Kong 0.8.3.

import type { Plugin } from '../../plugins/api/plugin.ts'
import { acl } from './acl.ts'
import { basicAuth } from './basic-auth.ts'
import { botDetection } from './bot-detection.ts'
import { correlationId } from './correlation-id.ts'
import { cors } from './cors.ts'
import { datadog } from './datadog.ts'
import { fileLog } from './file-log.ts'
import { galileo } from './galileo.ts'
import { hmacAuth } from './hmac-auth.ts'
import { httpLog } from './http-log.ts'
import { ipRestriction } from './ip-restriction.ts'
import { jwt } from './jwt.ts'
import { keyAuth } from './key-auth.ts'
import { ldapAuth } from './ldap-auth.ts'
import { loggly } from './loggly.ts'
import { oauth2 } from './oauth2.ts'
import { rateLimiting } from './rate-limiting.ts'
import { requestSizeLimiting } from './request-size-limiting.ts'
import { requestTransformer } from './request-transformer.ts'
import { responseRatelimiting } from './response-ratelimiting.ts'
import { responseTransformer } from './response-transformer.ts'
import { runscope } from './runscope.ts'
import { ssl } from './ssl.ts'
import { statsd } from './statsd.ts'
import { syslog } from './syslog.ts'
import { tcpLog } from './tcp-log.ts'
import { udpLog } from './udp-log.ts'

/** The order breaks ties between plugins with equal priority. */
export const kong08Plugins: readonly Plugin[] = [
  jwt,
  acl,
  botDetection,
  correlationId,
  cors,
  oauth2,
  tcpLog,
  fileLog,
  httpLog,
  ipRestriction,
  keyAuth,
  hmacAuth,
  basicAuth,
  requestSizeLimiting,
  rateLimiting,
  ssl,
  udpLog,
  statsd,
  datadog,
  syslog,
  loggly,
  runscope,
  ldapAuth,
  galileo,
  requestTransformer,
  responseRatelimiting,
  responseTransformer,
]
