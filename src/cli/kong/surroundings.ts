// The facts about this process and machine that the translation of a command asks for.
import type { Surroundings } from './translation.ts'

export const systemSurroundings: Surroundings = {
  async isDaemon() {
    const { readKongSources } = await import('../../settings/kong-env/sources.ts')
    const { variables } = await readKongSources(process.env, process.cwd())
    const textOf = (name: string) => variables.find(({ variable }) => variable === name)?.text.trim()
    return (textOf('KONG_NGINX_MAIN_DAEMON') || textOf('KONG_NGINX_DAEMON')) !== 'off'
  },
  async isRunning() {
    const { loadForRunningNode } = await import('../running-settings.ts')
    const { NodeClient } = await import('../../node/host/node-client.ts')
    return (await NodeClient.find((await loadForRunningNode()).config.working_dir)) !== undefined
  },
  get canAsk() {
    return process.stdin.isTTY === true
  },
}
