// A route with a budget of 100,000 tokens, whose service is a mock provider.
import { request as httpRequest, type ServerResponse } from 'node:http'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { TestGateway, type TestGatewayOptions } from '../proxy/gateway.ts'
import { route as routeModel } from '../proxy/models.ts'
import { ask } from '../proxy/raw-http.ts'
import { eventually } from '../wait.ts'
import { MockProvider } from './mock-provider.ts'
import { chat } from './scripted-model.ts'

export type BudgetRoute = Awaited<ReturnType<typeof startBudgetRoute>>

const chatPath = '/v1/chat/completions'
const year = 100_000

export async function startBudgetRoute(service: JsonObject = {}, options: TestGatewayOptions = {}) {
  const gateway = await new TestGateway(options).start()
  const [first, second] = [await new MockProvider().start(), await new MockProvider().start()]
  const { id = null } = gateway.add('services', { host: '127.0.0.1', port: first.port, ...service })
  const route = gateway.add('routes', { hosts: ['test'], service: id }).id as string
  const add = async (name: string, config: JsonObject) =>
    gateway.add('plugins', { name, route, enabled: true, config: await routeModel.complete(name, config) })
  const post = (body: JsonObject | string, path = chatPath) =>
    ask(gateway.port, path, {
      method: 'POST',
      headers: ['Host', 'test'],
      body: typeof body === 'string' ? body : JSON.stringify(body),
    })
  return {
    gateway,
    first,
    second,
    post,
    addBudget: (config: JsonObject = {}) => add('ai-budget', { year, policy: 'local', ...config }),
    addProxy: (config: JsonObject = {}) =>
      add('ai-proxy', { route_type: 'llm/v1/chat', ...first.fieldsFor('one'), ...config }),

    /** Sends a request, and returns its client side and its provider side once the first provider has it. */
    async open(body: JsonObject, path = chatPath) {
      const { promise, resolve } = Promise.withResolvers<ServerResponse>()
      first.reply = resolve
      const to = { host: '127.0.0.1', port: gateway.port, path, agent: false }
      const client = httpRequest({ ...to, method: 'POST', headers: { host: 'test' } })
      client.on('error', () => {}).end(JSON.stringify(body))
      return { client, provider: await promise }
    },

    /**
     * Waits for the count of used tokens, which it reads from the rejection of a request that exceeds the
     * entire budget.
     */
    expectUsed: (tokens: number) =>
      eventually(async () => {
        const { headers } = await post({ ...chat, max_tokens: year, n: 9 })
        expect(year - Number(headers['x-ai-budget-remaining-year'])).equal(tokens)
      }),
    stop: () => Promise.all([gateway, first, second].map((part) => part.stop())),
  }
}
