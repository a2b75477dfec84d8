import { expect } from 'chai'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import { UpstreamFailed, type UpstreamFailureReason } from '../../../../src/proxy/http/errors.ts'
import { UpstreamFailureLog } from '../../../../src/proxy/pipeline/upstream-failure-log.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { collect } from '../../../support/proxy/gateway.ts'
import { upstreamAt } from '../../../support/proxy/outbound.ts'

describe('UpstreamFailureLog', () => {
  let clock: ManualClock
  let troubles: UpstreamFailureLog
  let lines: { sentence: string; fields: LogFields }[]
  const one = upstreamAt('http://one:81/x')

  beforeEach(() => {
    clock = new ManualClock()
    lines = []
    troubles = new UpstreamFailureLog(clock, collect(lines))
  })

  const fail = (reason: UpstreamFailureReason = 'refused', upstream = one) =>
    troubles.failed(upstream, new UpstreamFailed(reason, 'x'), null)
  const told = () =>
    lines
      .splice(0)
      .map(({ sentence, fields: { upstream, reason, failures, keptBack } }) =>
        [sentence, upstream, reason ?? failures, keptBack].join(' '),
      )
  const fails = (reason: string, keptBack: number) => `an upstream fails http://one:81 ${reason} ${keptBack}`
  const answers = (failures: number) => `an upstream answers again http://one:81 ${failures} `

  it('logs the first failure, and the recovery with the number of failures', () => {
    for (let i = 0; i < 1000; i++) {
      fail()
      clock.advance(100)
    }
    expect(told()).to.deep.equal([fails('refused', 0)])
    troubles.recovered(one)
    troubles.recovered(one)
    expect(told()).to.deep.equal([answers(1000)])
    fail()
    expect(told()).to.deep.equal([fails('refused', 0)])
  })

  it('logs two lines in ten seconds for an upstream that fails every other time', () => {
    for (let i = 0; i < 25; i++) {
      fail()
      troubles.recovered(one)
      clock.advance(500)
    }
    expect(told()).to.deep.equal([fails('refused', 0), answers(1), fails('refused', 19), answers(20)])
  })

  it('logs another reason, at most once in ten seconds', () => {
    fail('refused')
    fail('broken')
    expect(told()).to.deep.equal([fails('refused', 0)])
    clock.advance(10_000)
    fail('broken')
    expect(told()).to.deep.equal([fails('broken', 2)])
    troubles.recovered(one)
    expect(told()).to.deep.equal([answers(3)])
  })

  it('distinguishes upstreams by scheme, host and port', () => {
    fail('refused')
    fail('refused', upstreamAt('https://one:81'))
    fail('refused', upstreamAt('http://[::1]/'))
    fail('refused', upstreamAt('http://one:81/another-path'))
    expect(lines.map(({ fields }) => fields.upstream)).to.deep.equal([
      'http://one:81',
      'https://one:81',
      'http://[::1]:80',
    ])
  })
})
