// Shadow runs of an OpenAPI document on two nodes and a data plane.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { stringify } from 'yaml'
import { shadowLines } from '../../../src/reports/shadow-messages.ts'
import { type ShadowReport, shadowReport } from '../../../src/reports/shadow-report.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { until } from '../../support/wait.ts'

/** @param descriptionBytes  makes the plan as large as that of a real document */
function documentOf(descriptionBytes: number) {
  const amount = { type: 'object', properties: { value: { type: 'integer' } } }
  const schema = { type: 'object', properties: { amount } }
  const operation = {
    parameters: [{ name: 'id', in: 'path', required: true, schema: { type: 'string' } }],
    requestBody: { required: true, content: { 'application/json': { schema } } },
    responses: { 200: { description: 'done' } },
  }
  return {
    openapi: '3.0.3',
    info: { title: 'Payments', version: '1', description: 'x'.repeat(descriptionBytes) },
    paths: { '/payments/{id}': { post: operation }, '/refunds/{id}': { post: operation } },
  }
}

describe('a shadow run of an OpenAPI document @slow', () => {
  let planes: Planes
  let nodes: [NodeProcess, NodeProcess, NodeProcess]
  let line: CommandLine

  before(async () => {
    planes = await Planes.make()
    const hub = await planes.startControlPlane({ proxy_listen: '127.0.0.1:0', workers: 1 })
    const others = [planes.group.start({ workers: 1 }), planes.startDataPlane([hub], { workers: 1 })] as const
    nodes = [hub, ...(await Promise.all(others))]
    line = await CommandLine.on(planes.group.database)
    await hub.askGateway('POST', '/config/apply', { files: [{ name: 'kong.json', text: fileOf([]) }] })
    for (const node of nodes) await until(async () => (await node.call('/')).status === 200)
  })
  after(() => Promise.all([planes, line].map((part) => part?.remove())))

  function fileOf(plugins: object[]): string {
    const routes = [{ name: 'pay', paths: ['/'], strip_path: false }]
    const services = [{ name: 'pay', url: planes.group.upstream.url, routes, plugins }]
    return JSON.stringify({ _format_version: '3.0', services })
  }

  /** Every tenth request is invalid, and smaller than the others. */
  async function sendTen(node: NodeProcess): Promise<void> {
    for (let i = 0; i < 10; i++) {
      const rest = i === 0 ? '"secret-value"}' : `${i}}, "secret-name": "${'é'.repeat(300 * i)}"`
      const body = `{ "amount": {"value": ${rest}}`
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
      const echo = await node.call(i < 5 ? '/payments/secret-id' : '/refunds/secret-id', request)
      expect([echo.status, echo.body.body]).to.deep.equal([200, body])
    }
  }

  async function shadow(api_spec: string): Promise<ShadowReport> {
    const file = join(line.dir, 'kong.json')
    await writeFile(file, fileOf([{ name: 'oas-validation', config: { api_spec, api_spec_encoded: false } }]))
    const flags = ['--admin', nodes[0].gatewayAdmin, '--shadow', '15s', '--yes', '--json']
    let isDone = false
    const running = line.run(['config', 'apply', file, ...flags]).finally(() => {
      isDone = true
    })
    while (!isDone) for (const node of nodes) await sendTen(node)
    const { code, stdout, stderr } = await running
    expect(stdout + stderr).not.to.match(/secret-|xxxxx/)
    expect(code, stderr).to.equal(7)
    return shadowReport.parse(JSON.parse(stdout).shadow)
  }

  for (const [format, text] of [
    ['2 MB of JSON', () => JSON.stringify(documentOf(2_000_000))],
    ['YAML', () => stringify(documentOf(100_000))],
  ] as const)
    it(`finds the rule that rejects a tenth of the requests, with ${format}`, async () => {
      const report = await shadow(text())
      const words = shadowLines(report, String).join('\n')
      expect(words).to.match(
        /^Shadowed on 3 of 3 nodes.*\n! +\d+ % get 400 from oas-validation on route pay: POST \/payments\/\{id\}\n {8}body \/amount\/value must be an integer\n/,
      )
      expect([report.outcome, report.groups.length], words).to.deep.equal(['stopped', 1])
      // The comparisons have unequal weights, so this margin is only about four standard deviations.
      const margin = 6 * Math.sqrt((0.1 * 0.9) / report.compared)
      expect(report.groups[0]?.share, words).to.be.closeTo(0.1, margin)
    })
})
