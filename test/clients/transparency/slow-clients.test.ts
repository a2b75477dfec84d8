// The cases of transparency.test.ts with a bystander (a second client with small requests), whose latency
// must not come from the load of other cases.
import { requireProgram } from '../../support/programs/program.ts'
import { requirePython } from '../../support/programs/python.ts'
import { compareWays } from './comparison.ts'
import { gatewaysOf, setUp, startNode } from './gateways.ts'
import { slowClientCases } from './slow-client-cases.ts'

describe('slow clients of a node with its defaults, compared with nginx', function () {
  compareWays(this, { gunicorn: slowClientCases }, startWays)
})

async function startWays(context: Mocha.Context, stack: AsyncDisposableStack) {
  for (const program of ['nginx', 'curl']) requireProgram(context, program)
  const python = requirePython(context, 'gunicorn')
  const setup = await setUp(context, stack)
  const gateways = gatewaysOf(setup, await startNode(setup))
  return Object.values(gateways).map((gateway) => ({ ...gateway, python }))
}
