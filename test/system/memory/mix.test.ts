import { expect } from 'chai'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'
import { readSources, withoutComments } from '../../support/sources.ts'
import { mixOf } from './mix.ts'

/** The ways in which a plugin buffers a body or queues records, itself or through the kit. */
const holdsMemory =
  /\.(read|readIncoming|set|pipe|change|replace)Body\(|\b(holdBodyOf|bodyLimit)\b|\/kit\/(ai\/|validation\/|logging\/(\w+-sender|record-queue\.ts))/

describe('the route mix of the memory load generator', () => {
  it('includes each shipped plugin that touches a body or queues records', () => {
    const holders = readSources('src/plugins/shipped')
      .filter(({ text }) => holdsMemory.test(withoutComments(text)))
      .map(({ path }) => path.split('/')[3])
    const mocks = { port: 1, udpPort: 1, grpcUrl: '', issuerUrl: '', deadPorts: { http: 1, tcp: 1 } }
    const mixed = mixOf(mocks).flatMap(({ plugins = [] }) => plugins.map(({ name }) => name))
    expect(holders).to.include.members(['hmac-auth', 'response-transformer', 'ai-prompt-guard', 'http-log'])
    expect(mixed).to.include.members([...new Set(holders)])
    expect(gatewayPlugins.map(({ name }) => name)).to.include.members(mixed)
  })
})
