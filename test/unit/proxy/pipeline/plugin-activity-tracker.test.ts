import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import type { AccessTools, Phases } from '../../../../src/plugins/api/plugin.ts'
import type { PluginRequest } from '../../../../src/plugins/api/request.ts'
import type { PluginResponse } from '../../../../src/plugins/api/response.ts'
import {
  type PluginActivity,
  PluginActivityTracker,
  pluginActivityBytes,
} from '../../../../src/proxy/pipeline/plugin-activity-tracker.ts'

const api: Row = { id: 'an-api' }
const request = (target: string) => ({ api, incoming: { method: 'GET', target } }) as unknown as PluginRequest
const tools = {} as AccessTools

describe('PluginActivityTracker', () => {
  let writer: PluginActivityTracker
  /** A second tracker on the same memory, as another thread has it. */
  let reader: PluginActivityTracker
  /** What the reader saw while a phase was running. */
  let seen: (PluginActivity | undefined)[]

  beforeEach(() => {
    const buffer = new SharedArrayBuffer(pluginActivityBytes)
    writer = new PluginActivityTracker(buffer)
    reader = new PluginActivityTracker(buffer)
    seen = []
  })

  const look = (): undefined => void seen.push(reader.read())
  const follow = (plugin: string, phases: Phases) => writer.track(plugin, () => phases)

  it('records plugin, phase and request, and nothing before the first plugin', () => {
    expect(reader.read()).to.equal(undefined)
    const first = follow('first', { access: look, headers: look })
    const second = follow('second', { log: look, certificate: look, stop: look })
    first.access?.(request('/a?secret=1'), {}, tools)
    first.headers?.({} as PluginResponse, {}, request('/b'))
    second.log?.({ api, request: { method: 'PUT', uri: '/c?secret=1' } } as unknown as JsonObject, {})
    second.certificate?.('name.test', {}, tools)
    second.stop?.()
    const at = { isRunning: true, api: 'an-api' }
    expect(seen).to.deep.equal([
      { ...at, plugin: 'first', phase: 'access', request: 'GET /a' },
      { ...at, plugin: 'first', phase: 'headers', request: 'GET /b' },
      { ...at, plugin: 'second', phase: 'log', request: 'PUT /c' },
      { ...at, plugin: 'second', phase: 'certificate', api: undefined, request: 'TLS name.test' },
      { ...at, plugin: 'second', phase: 'stop', api: undefined, request: undefined },
    ])
  })

  it('passes the times of a request on to `log`', () => {
    const times = { startedAt: 1, sentAt: 2, headAt: 3, endedAt: 4 }
    let given: unknown[] = []
    const log = (...all: unknown[]) => {
      given = all
    }
    follow('tracing', { log }).log?.({ api, request: { method: 'GET', uri: '/' } }, {}, request('/'), times)
    expect(given.at(-1)).to.equal(times)
  })

  it('keeps the last plugin once it has returned or thrown', () => {
    const phases = follow('odd', {
      access: () => {
        throw new Error('as asked')
      },
    })
    expect(() => phases.access?.(request('/a'), {}, tools)).to.throw('as asked')
    const left = { isRunning: false, plugin: 'odd', phase: 'access', api: 'an-api', request: 'GET /a' }
    expect(reader.read()).to.deep.equal(left)
  })

  it('records the opening of a plugin, and truncates long strings', () => {
    writer.track('opening', () => {
      look()
      return {}
    })
    follow('long', { access: look }).access?.(request(`/${'x'.repeat(1000)}`), {}, tools)
    expect(seen[0]).to.include({ plugin: 'opening', phase: 'open', isRunning: true })
    expect(seen[1]?.request).to.equal(`GET /${'x'.repeat(251)}`)
  })

  it('returns only the phases of the plugin, with their results', () => {
    expect(Object.values(follow('bare', {})).filter(Boolean)).to.deep.equal([])
    const answer = { status: 204 }
    expect(follow('one', { access: () => answer }).access?.(request('/'), {}, tools)).to.equal(answer)
  })
})
