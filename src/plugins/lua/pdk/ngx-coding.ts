// The functions of `ngx` that need no request: encodings and digests.
import { createHash, createHmac } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { type HostResult, type LuaLibrary, results } from '../runtime/library.ts'
import { type LuaValue, stringArgument } from '../runtime/values.ts'
import { unescapeComponent } from '../strings.ts'
import type { PdkContext, PdkFunction } from './context.ts'
import { encodeArguments, escapeBytes, readArguments, unsafeInComponent, unsafeInUri } from './uri-coding.ts'

/**
 * Defines a function whose first argument is a string. As in nginx, nil counts as an empty string, and a
 * boolean as `true` or `false`.
 */
function stringFunction(
  name: string,
  convert: (bytes: string, second: LuaValue, context: PdkContext) => HostResult,
): Record<string, PdkFunction> {
  const bytesOf = (value: LuaValue) =>
    typeof value === 'boolean' ? String(value) : stringArgument(value ?? '', 1, name)
  return { [name]: (context, value, second) => convert(bytesOf(value), second, context) }
}

const bufferOf = (bytes: string) => Buffer.from(bytes, 'latin1')
const digestOf = (algorithm: string, bytes: string) => createHash(algorithm).update(bytes, 'latin1').digest()

export const ngxCoding: LuaLibrary<PdkContext> = {
  name: 'ngx',
  kind: 'global',
  functions: {
    ...stringFunction('encode_base64', (bytes, omitsPadding) => {
      const encoded = bufferOf(bytes).toString('base64')
      return omitsPadding ? encoded.replaceAll('=', '') : encoded
    }),
    decode_base64: (_, text) => decodeBase64(stringArgument(text, 1, 'decode_base64'), /^[A-Za-z\d+/]*$/),
    ...stringFunction('escape_uri', (bytes, type, { host }) =>
      escapeBytes(bytes, type === 0 ? unsafeInUri : unsafeInComponent, host.memory),
    ),
    ...stringFunction('unescape_uri', unescapeComponent),
    encode_args: ({ host }, table) => encodeArguments(table, host.memory),
    ...stringFunction('decode_args', (bytes, limit, { host }) => readArguments(bytes, limit, host.memory)),
    ...stringFunction('md5', (bytes) => digestOf('md5', bytes).toString('hex')),
    ...stringFunction('md5_bin', (bytes) => digestOf('md5', bytes)),
    ...stringFunction('sha1_bin', (bytes) => digestOf('sha1', bytes)),
    ...stringFunction('hmac_sha1', (key, bytes) =>
      createHmac('sha1', bufferOf(key))
        .update(stringArgument(bytes, 2, 'hmac_sha1'), 'latin1')
        .digest(),
    ),
    ...stringFunction('crc32_short', (bytes) => crc32(bufferOf(bytes))),
    ...stringFunction('crc32_long', (bytes) => crc32(bufferOf(bytes))),
  },
}

export const ngxBase64: LuaLibrary<PdkContext> = {
  name: 'ngx.base64',
  kind: 'module',
  functions: {
    ...stringFunction('encode_base64url', (bytes) => bufferOf(bytes).toString('base64url')),
    decode_base64url: (_, text) =>
      decodeBase64(stringArgument(text, 1, 'decode_base64url'), /^[\w-]*$/) ??
      results(undefined, 'invalid input'),
  },
}

/** nginx reads up to the first `=`, and needs no padding. Node alone would skip invalid characters. */
function decodeBase64(text: string, alphabet: RegExp): Buffer | undefined {
  const digits = text.split('=', 1)[0] as string
  return alphabet.test(digits) && digits.length % 4 !== 1 ? Buffer.from(digits, 'base64') : undefined
}
