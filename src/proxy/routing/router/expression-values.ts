// The values that the fields of an expression have in a request or a connection.
import { decodeParameter } from '../../../base/http/query.ts'
import { addressBits } from '../../../base/net/address-bits.ts'
import type { Subject } from '../../../model/expression/subjects.ts'
import { plainAddress } from '../../http/client-address.ts'
import { headerValues } from './header-condition.ts'
import type { RequestAttributes, StreamAttributes } from './request-attributes.ts'

export type Value = string | number

/**
 * Headers and parameters can have several values. A field that the request lacks is undefined, or an empty
 * list.
 */
export type Values = Value | readonly Value[] | undefined

export type ReadValues = (subject: Subject) => Values

export function valuesOf(subject: Subject, request: RequestAttributes): Values {
  switch (subject.name) {
    case 'http.method':
      return request.method
    case 'http.host':
      return request.hostName
    case 'http.path':
      return request.path
    case 'http.path.segments': {
      const segments = segmentsOf(request.path)
      return subject.last < segments.length
        ? segments.slice(subject.first, subject.last + 1).join('/')
        : undefined
    }
    case 'http.path.segments.len':
      return segmentsOf(request.path).length
    case 'http.headers':
      return noteRepeats(headerValues(request.headers, subject.key).map(decodeUtf8), request)
    case 'http.queries':
      return noteRepeats(parameterValues(request.query ?? '', subject.key), request)
    case 'net.protocol':
      return request.serverName === undefined ? 'http' : 'https'
    case 'tls.sni':
      return request.serverName || undefined
    case 'net.src.ip':
      return addressBits(clientAddressOf(request))
    case 'net.src.port':
      // The port of a proxy reveals nothing about the client behind it.
      return clientAddressOf(request) === plainAddress(request.peer.remoteAddress)
        ? socketOf(request).remotePort
        : undefined
    case 'net.dst.ip':
      return addressBits(plainAddress(socketOf(request).localAddress ?? ''))
    case 'net.dst.port':
      return request.publicPort
  }
}

export function streamValuesOf(
  { name }: Subject,
  { isUdp, source, destination, serverName }: StreamAttributes,
): Values {
  switch (name) {
    // As in Kong (kong/router/fields.lua), a TLS client without a server name counts as `tcp`.
    case 'net.protocol':
      if (isUdp) return 'udp'
      return serverName ? 'tls' : 'tcp'
    case 'tls.sni':
      return serverName || undefined
    case 'net.src.ip':
      return addressBits(source.host)
    case 'net.src.port':
      return source.port
    case 'net.dst.ip':
      return addressBits(destination.host)
    case 'net.dst.port':
      return destination.port
    default:
      return undefined
  }
}

function noteRepeats(values: string[], request: RequestAttributes): string[] {
  if (values.length > 1) request.hasRepeatedValues = true
  return values
}

/** Only the last segment of a normalized path can be empty, and Kong does not count it. */
function segmentsOf(path: string): string[] {
  return path.split('/').filter((segment) => segment !== '')
}

/** @param bytes  UTF-8 bytes, with one character per byte */
function decodeUtf8(bytes: string): string {
  return /[\x80-\xff]/.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes
}

/** `?a` counts as `?a=`. */
function parameterValues(query: string, name: string): string[] {
  const values: string[] = []
  for (const part of query.split('&')) {
    const equalsAt = part.includes('=') ? part.indexOf('=') : part.length
    if (decodeParameter(part.slice(0, equalsAt)) === name)
      values.push(decodeParameter(part.slice(equalsAt + 1)))
  }
  return values
}

function clientAddressOf({ clientAddress, peer, headers }: RequestAttributes): string {
  return clientAddress(peer, headers)
}

/** A simulated request from `troop explain` has no socket. */
function socketOf({ peer }: RequestAttributes): {
  readonly remotePort?: number
  readonly localAddress?: string
} {
  return peer.connection ?? {}
}
