import { expect } from 'chai'
import { kong08Plugins } from '../../../../src/kong08/plugins/plugins.ts'
import { logSharedNames, routePlugins } from '../../../../src/node/host/plugins.ts'
import { definePlugin, type Plugin } from '../../../../src/plugins/api/plugin.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import { captureLines } from '../../../../src/testing/captured-lines.ts'

describe('custom plugin with the name of a shipped one', () => {
  const named = (name: string) => definePlugin({ name, phases: {} })
  /** The plugins for routes that a later version of Troop ships. */
  const shipped = [...gatewayPlugins, named('newcomer')]
  const loaded = (...names: string[]) => [...kong08Plugins, ...names.map(named)]

  function logged(plugins: readonly Plugin[], before: readonly Plugin[]): string[] {
    const lines: string[] = []
    const logger = captureLines(({ sentence, fields }) => lines.push(`${fields.plugin}: ${sentence}`))
    logSharedNames(logger, plugins, before, shipped)
    return lines
  }

  it('replaces a plugin that Troop ships later', () => {
    const own = named('newcomer')
    expect(routePlugins([...kong08Plugins, own], shipped)).to.have.ordered.members([...gatewayPlugins, own])
    expect(routePlugins(kong08Plugins, shipped)).to.have.ordered.members(shipped)
  })

  it('does not replace, on routes, the plugins that 0.2.0 shipped, since their configurations are already stored', () => {
    const names = 'session prometheus redirect standard-webhooks proxy-cache grpc-web request-termination'
    expect(routePlugins(loaded(...names.split(' ')))).to.have.ordered.members([...gatewayPlugins])
  })

  it('is logged with a note on whether routes run the custom or the shipped plugin', () => {
    expect(logged(loaded('newcomer', 'session', 'unique'), [])).to.deep.equal([
      'newcomer: custom plugin replaces the shipped one of its name',
      'session: custom plugin runs for APIs alone: routes run the shipped one of its name',
    ])
  })

  it('is not logged again after a reload', () => {
    expect(logged(loaded('newcomer', 'session'), loaded('session'))).to.deep.equal([
      'newcomer: custom plugin replaces the shipped one of its name',
    ])
  })
})
