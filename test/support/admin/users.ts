// Users on real nodes.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeProcess, TestResponse } from '../node/node-process.ts'

export const emergencyToken = 'the-token-for-an-emergency'

export const withUsers = { enforce_rbac: true, admin_api_token: emergencyToken }

/** Sends a request such as `GET /services`. */
export type Ask = (request: string, body?: JsonObject) => Promise<TestResponse>

export const tokenHeader = (token: string) => ({ 'kong-admin-token': token })

export function adminClientOf(
  node: NodeProcess,
  token: string,
  api: 'ask' | 'askGateway' = 'askGateway',
): Ask {
  return (request, body) => {
    const [method = '', path = ''] = request.split(' ')
    return node[api](method, path, body, tokenHeader(token))
  }
}

/** Returns the token of a new user. */
export async function addUser(node: NodeProcess, name: string, roles: string, more = {}): Promise<string> {
  const { status, text, body } = await adminClientOf(node, emergencyToken)('POST /rbac/users', {
    name,
    roles,
    ...more,
  })
  expect(status, text).to.equal(201)
  return body.user_token
}

export function filesOf(file: JsonObject, more: JsonObject = {}): JsonObject {
  return {
    files: [{ name: 'kong.json', text: JSON.stringify({ _format_version: '3.0', ...file }) }],
    ...more,
  }
}
