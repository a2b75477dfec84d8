// Serves an API's own certificate, and can reject requests without TLS.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { codeOf } from '../../base/errors.ts'
import { forwardedScheme } from '../../base/http/forwarded-proto.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import { memoize } from '../../base/memoize.ts'
import type { FieldVerdict, TableField } from '../../model/tables/define.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import type { PluginAnswer } from '../../plugins/api/request.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'

/** Kong 0.8 shows these computed values, so its exported configurations contain them. */
const ignoredComputedField: TableField = {
  type: 'string',
  secret: true,
  check: () => ({ value: null }),
  help: 'accepted for compatibility with Kong 0.8, but not stored',
}

export const ssl = defineShippedPlugin({
  name: 'ssl',
  priority: 3000,
  traits: { plainFields: ['cert'] },
  foresees: true,
  perConsumer: false,
  config: {
    cert: {
      type: 'string',
      required: true,
      check: checkCertificate,
      help: 'certificate in PEM, followed by its intermediate certificates',
    },
    key: {
      type: 'string',
      required: true,
      secret: true,
      check: checkKey,
      help: 'private key in PEM, without a passphrase',
    },
    only_https: { type: 'boolean', default: false, help: 'reject requests without TLS' },
    accept_http_if_already_terminated: {
      type: 'boolean',
      default: false,
      help: 'accept requests without TLS if `X-Forwarded-Proto` is `https`',
    },
    _cert_der_cache: ignoredComputedField,
    _key_der_cache: ignoredComputedField,
  },
  checkConfig: checkPair,
  phases: {
    certificate: (_serverName, config) => pairOf(config),
    access(request, { only_https, accept_http_if_already_terminated }) {
      if (only_https !== true || request.incoming.encrypted) return undefined
      const isTerminated = forwardedScheme(request.headers) === 'https'
      return accept_http_if_already_terminated === true && isTerminated ? undefined : useHttps
    },
  },
})

const pairOf = memoize(
  ({ cert, key }: JsonObject): KeyPair => ({ certificate: String(cert), key: String(key) }),
)

/**
 * Byte for byte as in Kong 0.8 (kong/plugins/ssl/handler.lua). `TLS/1.0` is the protocol name of RFC 2817,
 * not a version of TLS.
 */
const useHttps: PluginAnswer = {
  status: 426,
  body: { message: 'Please use HTTPS protocol' },
  headers: { Connection: 'close, Upgrade', Upgrade: 'TLS/1.0, HTTP/1.1' },
}

function checkCertificate(value: Json): FieldVerdict {
  try {
    new X509Certificate(String(value))
    return undefined
  } catch {
    return { error: 'Invalid SSL certificate' }
  }
}

function checkKey(value: Json): FieldVerdict {
  try {
    createPrivateKey(String(value))
    return { value: String(value).trim() }
  } catch {
    const isLocked = String(value).includes('ENCRYPTED')
    return { error: `Invalid SSL certificate key${isLocked ? ': it is protected by a passphrase' : ''}` }
  }
}

/** Called with a valid certificate and a valid key. */
function checkPair({ cert, key }: JsonObject): string | undefined {
  if (!new X509Certificate(String(cert)).checkPrivateKey(createPrivateKey(String(key)))) {
    return 'key does not match the first certificate in cert: put the matching certificate first, and set both fields together'
  }
  try {
    // Finds short keys and invalid chains.
    createSecureContext({ cert: String(cert), key: String(key) })
    return undefined
  } catch (error) {
    return `TLS rejected cert and key (${codeOf(error)}): check that the key is long enough and that the whole chain is in PEM format`
  }
}
