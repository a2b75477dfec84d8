// Lists the plugins for routes and services.
import { gatewayTables, tableOf, usersTable } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import type { ShippedPlugin } from '../api/shipped.ts'
import { acl } from './acl/acl.ts'
import { acme } from './acme/acme.ts'
import { aiBudget } from './ai-budget/ai-budget.ts'
import { aiPromptDecorator } from './ai-prompt-decorator/ai-prompt-decorator.ts'
import { aiPromptGuard } from './ai-prompt-guard/ai-prompt-guard.ts'
import { aiPromptTemplate } from './ai-prompt-template/ai-prompt-template.ts'
import { aiProxy } from './ai-proxy/ai-proxy.ts'
import { aiRequestTransformer } from './ai-request-transformer/ai-request-transformer.ts'
import { aiResponseTransformer } from './ai-response-transformer/ai-response-transformer.ts'
import { awsLambda } from './aws-lambda/aws-lambda.ts'
import { azureFunctions } from './azure-functions/azure-functions.ts'
import { basicAuth } from './basic-auth/basic-auth.ts'
import { botDetection } from './bot-detection/bot-detection.ts'
import { canary } from './canary/canary.ts'
import { compression } from './compression/compression.ts'
import { correlationId } from './correlation-id/correlation-id.ts'
import { cors } from './cors/cors.ts'
import { datadog } from './datadog/datadog.ts'
import { fileLog } from './file-log/file-log.ts'
import { forwardAuth } from './forward-auth/forward-auth.ts'
import { grpcGateway } from './grpc-gateway/grpc-gateway.ts'
import { grpcWeb } from './grpc-web/grpc-web.ts'
import { hmacAuth } from './hmac-auth/hmac-auth.ts'
import { httpLog } from './http-log/http-log.ts'
import { ipRestriction } from './ip-restriction/ip-restriction.ts'
import { jwt } from './jwt/jwt.ts'
import { keyAuth } from './key-auth/key-auth.ts'
import { ldapAuth } from './ldap-auth/ldap-auth.ts'
import { limitConn } from './limit-conn/limit-conn.ts'
import { loggly } from './loggly/loggly.ts'
import { mtlsAuth } from './mtls-auth/mtls-auth.ts'
import { oasValidation } from './oas-validation/oas-validation.ts'
import { oauth2 } from './oauth2/oauth2.ts'
import { oidc } from './openid-connect/oidc.ts'
import { openidConnect } from './openid-connect/openid-connect.ts'
import { opentelemetry } from './opentelemetry/opentelemetry.ts'
import { postFunction } from './post-function/post-function.ts'
import { preFunction } from './pre-function/pre-function.ts'
import { prometheus } from './prometheus/prometheus.ts'
import { proxyCache } from './proxy-cache/proxy-cache.ts'
import { rateLimiting } from './rate-limiting/rate-limiting.ts'
import { rateLimitingAdvanced } from './rate-limiting-advanced/rate-limiting-advanced.ts'
import { redirect } from './redirect/redirect.ts'
import { requestSizeLimiting } from './request-size-limiting/request-size-limiting.ts'
import { requestTermination } from './request-termination/request-termination.ts'
import { requestTransformer } from './request-transformer/request-transformer.ts'
import { requestValidator } from './request-validator/request-validator.ts'
import { responseRatelimiting } from './response-ratelimiting/response-ratelimiting.ts'
import { responseTransformer } from './response-transformer/response-transformer.ts'
import { session } from './session/session.ts'
import { standardWebhooks } from './standard-webhooks/standard-webhooks.ts'
import { statsd } from './statsd/statsd.ts'
import { syslog } from './syslog/syslog.ts'
import { tcpLog } from './tcp-log/tcp-log.ts'
import { udpLog } from './udp-log/udp-log.ts'
import { zipkin } from './zipkin/zipkin.ts'

/** For routes and services, with Kong 3's behaviour. The order breaks ties between equal priorities. */
export const gatewayPlugins: readonly ShippedPlugin[] = [
  preFunction,
  correlationId,
  session,
  acme,
  cors,
  keyAuth,
  basicAuth,
  hmacAuth,
  jwt,
  ldapAuth,
  mtlsAuth,
  oauth2,
  openidConnect,
  forwardAuth,
  oidc,
  acl,
  rateLimiting,
  rateLimitingAdvanced,
  limitConn,
  responseRatelimiting,
  fileLog,
  requestSizeLimiting,
  requestTransformer,
  responseTransformer,
  aiBudget,
  aiPromptDecorator,
  aiPromptGuard,
  aiPromptTemplate,
  aiProxy,
  aiRequestTransformer,
  aiResponseTransformer,
  zipkin,
  opentelemetry,
  prometheus,
  httpLog,
  statsd,
  datadog,
  udpLog,
  tcpLog,
  loggly,
  syslog,
  ipRestriction,
  botDetection,
  redirect,
  standardWebhooks,
  requestValidator,
  oasValidation,
  awsLambda,
  azureFunctions,
  proxyCache,
  canary,
  grpcWeb,
  grpcGateway,
  requestTermination,
  postFunction,
  compression,
]

/**
 * The tables of Kong 3's model and of the plugins above, ordered so that a table comes after the tables that
 * it references.
 */
export const storedEntities: readonly Table[] = [
  ...Object.values(gatewayTables),
  usersTable,
  ...gatewayPlugins.flatMap(({ gatewayEntities = [], entities }) => [
    ...gatewayEntities.map(tableOf),
    ...entities,
  ]),
]
