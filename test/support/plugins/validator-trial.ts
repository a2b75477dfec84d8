// Sends requests through a validator, and reports its result as one string.
import { expect } from 'chai'
import type { RawRequest } from '../proxy/raw-http.ts'
import type { RoutePlugin } from './route-plugin.ts'

export const jsonType = ['Content-Type', 'application/json']

/**
 * Returns `valid`, or the status and the message. It also checks that the service got a valid request as it
 * was sent, and an invalid one not at all.
 */
export async function validationResultOf(
  plugin: RoutePlugin,
  target: string,
  headers: readonly string[] = [],
  request: RawRequest = {},
): Promise<string> {
  const before = plugin.upstream.requests
  const { status, body } = await plugin.send(target, headers, request)
  expect(plugin.upstream.requests - before).equal(status === 200 ? 1 : 0)
  if (status !== 200) return `${status} ${body && JSON.parse(body).message}`
  expect(plugin.upstream.seen.at(-1)?.body).equal([request.body ?? ''].flat().join(''))
  return 'valid'
}
