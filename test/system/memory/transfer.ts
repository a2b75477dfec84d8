// Sends one request with its order, checks the response, and reports how it ended.
import type { Call, Clients, Protocol, Reply } from './clients.ts'
import { bodyOf, labelOf, lengthOf, type Order, PayloadCheck } from './payload.ts'

export interface Transfer {
  readonly protocol: Protocol
  readonly path: string
  readonly order: Order
  readonly headers?: Readonly<Record<string, string>>
  /** The client stops reading after the first bytes, until the result resolves. */
  readonly pause?: () => Promise<unknown>
}

/** `complete`, or else what happened. */
export type Outcome = string

const prompt = '{"messages":[{"role":"user","content":"$"}]}'

export async function transfer(clients: Clients, plan: Transfer): Promise<Outcome> {
  const call = send(clients, plan)
  try {
    return await receive(await call.reply, plan)
  } catch (error) {
    call.body.destroy()
    return (error as Error).message
  }
}

/** Returns how often each value occurs. */
export function tally(values: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const value of values) counts[value] = (counts[value] ?? 0) + 1
  return counts
}

function send(clients: Clients, { protocol, path, order, headers = {} }: Transfer): Call {
  if (order.requestBytes === 0) {
    const call = clients.open({ protocol, method: 'GET', path: `${path}?order=${labelOf(order)}`, headers })
    call.body.end()
    return call
  }
  const pieces = bodyOf(order, 'requestBytes', prompt)
  const framing = { 'content-type': 'application/json', 'content-length': String(lengthOf(pieces)) }
  const call = clients.open({ protocol, method: 'POST', path, headers: { ...framing, ...headers } })
  for (const piece of pieces) call.body.write(piece)
  call.body.end()
  return call
}

async function receive({ status, body }: Reply, { order, pause }: Transfer): Promise<Outcome> {
  if (status !== 200) return `${status} ${/"message":"(.*?)"/.exec((await body.toArray()).join(''))?.[1]}`
  const check = new PayloadCheck('responseBytes')
  for await (const chunk of body) {
    if (!check.order) await pause?.()
    check.write(chunk)
  }
  if (check.isWrong) return 'wrong bytes'
  return check.isIntact && labelOf(check.order as Order) === labelOf(order) ? 'complete' : 'cut short'
}
