// Real-world Kong configuration files, with values for their placeholders.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { requireShared } from '../contract-folder.ts'

export interface KongFile {
  readonly name: string
  readonly text: string
  readonly environment: Readonly<Record<string, string>>
}

export function kongFiles(context: Mocha.Context): KongFile[] {
  const folder = requireShared(context, 'samples/kong-files')
  const placeholders = JSON.parse(readFileSync(join(folder, 'expected/placeholders.json'), 'utf8'))
  const names = readdirSync(folder).filter((name) => /\.(ya?ml|json)$/.test(name))
  return names.map((name) => {
    const values = Object.entries((placeholders[name] ?? {}) as Record<string, string>)
    return {
      name,
      text: readFileSync(join(folder, name), 'utf8'),
      environment: Object.fromEntries(values.map(([key, value]) => [/\w+(?=\W*$)/.exec(key)?.[0], value])),
    }
  })
}
