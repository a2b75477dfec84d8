// The facts about this process and machine that are needed to translate a `kong` command.
import type { CommandContext } from './translation.ts'

export const systemCommandContext: CommandContext = {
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
  get canPrompt() {
    return process.stdin.isTTY === true
  },
}
