// An OpenAPI document with one operation, and requests for it.
import type { Json } from '../../../src/base/json.ts'
import type { NodeProcess } from '../node/node-process.ts'

interface DocumentOptions {
  /** The type of the body's only property. */
  readonly amount?: string
  /** A description pads the document to this size. */
  readonly bytes?: number
}

export function paymentsDocument({ amount = 'integer', bytes = 0 }: DocumentOptions = {}): string {
  const schema = { type: 'object', required: ['amount'], properties: { amount: { type: amount } } }
  const post = { requestBody: { required: true, content: { 'application/json': { schema } } }, responses: {} }
  const textWith = (description: string) =>
    JSON.stringify({
      openapi: '3.0.3',
      info: { title: 'Payments', version: '1', description },
      paths: { '/payments': { post } },
    })
  return textWith('x'.repeat(Math.max(0, bytes - textWith('').length)))
}

/** @param prefix  the path of the route; without `amount`, the body is an empty object */
export function postPayment(node: NodeProcess, prefix: string, amount?: Json) {
  const headers = { 'content-type': 'application/json' }
  return node.call(`${prefix}/payments`, { method: 'POST', headers, body: JSON.stringify({ amount }) })
}
