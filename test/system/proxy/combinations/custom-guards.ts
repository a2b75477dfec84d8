// Guards in TypeScript and Lua that run before and after all shipped plugins but pre-function. Each rejects a
// request that has a header with its name.
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

const priorities = { early: 200_000, late: -5000 }

export const customGuards = Object.keys(priorities).flatMap((turn) => [`${turn}-typescript`, `${turn}-lua`])

export function luaGuard(name: string): string {
  return `if kong.request.get_header("${name}") then return kong.response.exit(403) end`
}

/** Returns the value of the setting `custom_plugins`. */
export async function writeCustomGuards(dir: string): Promise<string[]> {
  const paths: string[] = []
  for (const [turn, priority] of Object.entries(priorities)) {
    const [file, folder] = [join(dir, `${turn}.ts`), join(dir, 'kong', 'plugins', `${turn}-lua`)]
    await writeFile(file, typescriptPlugin(`${turn}-typescript`, priority))
    await mkdir(folder, { recursive: true })
    await writeFile(join(folder, 'handler.lua'), luaHandler(`${turn}-lua`, priority))
    await writeFile(join(folder, 'schema.lua'), luaSchema(`${turn}-lua`))
    paths.push(file, folder)
  }
  return paths
}

function typescriptPlugin(name: string, priority: number): string {
  return `import { definePlugin, Refusal } from 'troop'
    export default definePlugin({
      name: '${name}',
      priority: ${priority},
      foresees: true,
      phases: {
        async access(request) {
          if (request.headers.has('${name}')) throw new Refusal(403, 'Forbidden')
        },
      },
    })`
}

function luaHandler(name: string, priority: number): string {
  return `return { PRIORITY = ${priority}, VERSION = "1.0.0", access = function() ${luaGuard(name)} end }`
}

function luaSchema(name: string): string {
  return `return { name = "${name}", fields = { { config = { type = "record", fields = {} } } } }`
}
