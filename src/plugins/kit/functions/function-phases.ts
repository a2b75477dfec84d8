// The phases of a plugin that answers with the result of a cloud function.
import { type Phases, Refusal } from '../../api/plugin.ts'
import { attemptOf, type NodeHost, type TypedRequest } from '../../api/shipped.ts'
import { FailureLog } from '../failure-log.ts'
import type { HttpResult } from '../http/http-client.ts'
import { answerWith, restoreHeaders } from './function-answer.ts'
import { FunctionClient } from './function-client.ts'

export type Invoke<Config> = (request: TypedRequest, body: Buffer, config: Config) => Promise<HttpResult>

export function functionPhases<Config>(
  host: NodeHost,
  invoker: (client: FunctionClient) => Invoke<Config>,
): Phases<Config, TypedRequest> {
  const sentence = 'requests answered 500: the call of a cloud function has failed'
  const failures = new FailureLog(host, sentence, (requests) => ({ requests }))
  const client = new FunctionClient(host)
  const invoke = invoker(client)
  return {
    async access(request, config, tools) {
      const body = await request.readBody()
      // A key may have been revoked during the upload, and a call cannot be taken back.
      attemptOf(tools).resume()
      try {
        return answerWith(request, await tools.once('invoke', () => invoke(request, body, config)))
      } catch (error) {
        if (error instanceof Refusal) throw error
        failures.add(1, error)
        throw new Refusal(500, 'An unexpected error occurred')
      }
    },
    headers: (response, _config, request) => restoreHeaders(request, response),
    stop: () => client.close(),
  }
}
