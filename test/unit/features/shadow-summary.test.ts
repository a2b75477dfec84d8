// How the report of a shadow run names the requests of its findings.
import { expect } from 'chai'
import { frameBytesMax } from '../../../src/cluster/transport/transport.ts'
import { summaryOf } from '../../../src/features/shadow/shadow-summary.ts'
import { ShadowTally } from '../../../src/proxy/dry-run/shadow-tally.ts'
import { shadowLines } from '../../../src/reports/shadow-messages.ts'
import type { ShadowFindings, ShadowGroup, ShadowValidation } from '../../../src/reports/shadow-report.ts'

const noOperation = { plugin: 'oas-validation', operation: null, rule: 'must match an operation' }
const invalidBody = { plugin: 'request-validator', operation: null, rule: 'body must be an object' }

function refused(line: string, requests = 1, validation: ShadowValidation = noOperation): ShadowGroup {
  const [method = '', path = ''] = line.split(' ')
  const before = { route: { id: 'live', name: 'live' }, service: null, status: null, plugin: null }
  const after = { ...before, status: 400, plugin: validation.plugin }
  const flags = { is_certain: true, is_mixed: false }
  return { kind: 'refused', before, after, without: [], ...flags, requests, method, path, validation }
}

function findingsOf(groups: readonly ShadowGroup[]): ShadowFindings {
  const tally = new ShadowTally()
  for (const group of groups) tally.add({ groups: [group], compared: 1, represented: group.requests })
  return tally.report()
}

function reportOf(...byNode: ShadowFindings[]) {
  const lists = { routes: [], notJudged: [], guardChanges: [], risks: [], keptLimits: [], underThreshold: [] }
  const plan = { ...lists, patches: '', changesTargets: false }
  const nodes = byNode.map((findings, i) => ({ name: `node-${i}`, state: 'running' as const, findings }))
  const report = summaryOf({ plan, choices: {}, plugins: [] }, nodes, new Set())
  const counts = report.groups.map(({ method, path, requests }) => `${method} ${path} ${requests}`.trim())
  return { ...report, counts, text: shadowLines(report, String).join('\n') }
}

const scan = (name: string, length: number) =>
  Array.from({ length }, (_, i) => refused(`GET /${name}${i}`, 20))

describe('the findings of a shadow run', () => {
  it('sums each method and path without an operation across nodes', () => {
    const { counts, text } = reportOf(
      findingsOf([refused('GET /health', 2), refused('DELETE /items'), refused('GET /health')]),
      findingsOf([refused('GET /items', 2), refused('GET /health', 4)]),
    )
    expect(counts).to.deep.equal(['GET /health 7', 'GET /items 2', 'DELETE /items 1'])
    expect(text).to.include('!  70 % get 400 from oas-validation on route live: GET /health\n')
    expect(text).not.to.include('not listed')
  })

  it('keeps operations, frequent paths and other methods during a scan, and counts the rest @slow', () => {
    const operation = { ...noOperation, operation: 'POST /items', rule: 'body is required' }
    const late = scan('late', 1000).flatMap((group, i) =>
      i % 20 ? group : [group, refused('GET /health', 20)],
    )
    const { groups, counts, text } = reportOf(
      findingsOf([
        refused('DELETE /items'),
        ...scan('a', 2000),
        ...late,
        refused('POST /items', 1, operation),
      ]),
      findingsOf(scan('b', 2000)),
    )
    expect(counts.slice(0, 2)).to.deep.equal(['POST /items 1', 'GET /health 1000'])
    expect(counts.slice(100)).to.deep.equal(['DELETE /items 1', String((5000 - 98) * 20)])
    expect(groups.filter(({ is_mixed, stops }) => is_mixed || !stops)).to.deep.equal([])
    expect(text).to.match(/^.*\n.*POST \/items\n.*body is required\n.*GET \/health\n/)
    expect(text).to.match(/97 % .*: paths that are not listed\n.*\n {2}And 90 more groups/)
  })

  it('fits in one message between nodes, whatever the paths are', () => {
    const groups = Array.from({ length: 2000 }, (_, i) => {
      const line = `GET ${`/${i}`.padEnd(500, '"')}`
      return [refused(line), refused(line, 1, { ...invalidBody, rule: String(i % 200).padEnd(500, 'x') })]
    })
    expect(JSON.stringify(findingsOf(groups.flat())).length).to.be.below(frameBytesMax / 2)
  })

  it('gives several examples of any other finding, and prefers another method', () => {
    const lines = ['PUT /a/1', 'PUT /a/2', 'PUT /a/1', 'PUT /a/3', 'PUT /a/4', 'PUT /a/5']
    const { counts, text } = reportOf(
      findingsOf(lines.map((line) => refused(line, 1, invalidBody))),
      findingsOf([refused('POST /a', 1, invalidBody)]),
    )
    expect(counts).to.deep.equal(['PUT /a/1 7'])
    expect(text).to.match(/: PUT \/a\/1\n +body must be an object\n +also POST \/a, PUT \/a\/2, PUT \/a\/3\n/)
  })
})
