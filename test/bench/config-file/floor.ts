// The lower bound for applying an unchanged file. This program does only the unavoidable work: it starts,
// parses the file, reads the rows, and compares them with the values that the file gives. It validates
// nothing, fills in no defaults and tracks no line numbers. It prints how many entities are equal.
// Usage: floor.ts <file> <URL of Postgres>
import { readFileSync } from 'node:fs'
import pg from 'pg'
import { parsePlainYaml } from '../../../src/admin/declarative/yaml/plain-yaml.ts'
import type { SyntaxNode } from '../../../src/admin/declarative/yaml/syntax.ts'

type Values = Record<string, unknown>

interface Service {
  readonly name: string
  readonly url: string
  readonly routes: readonly Values[]
  readonly plugins: readonly Values[]
}

async function countEqual(path: string, connectionString: string): Promise<number> {
  const declared = plainValue(parsePlainYaml(readFileSync(path, 'utf8'))) as { services: Service[] }
  const client = new pg.Client({ connectionString })
  await client.connect()
  const read = async (kind: string, keyOf: (row: Values) => unknown) => {
    const { rows } = await client.query<Values>(`select * from gateway_${kind}`)
    return new Map(rows.map((row) => [keyOf(row), row]))
  }
  const services = await read('services', ({ name }) => name)
  const routes = await read('routes', ({ name }) => name)
  const plugins = await read('plugins', ({ name, service }) => `${name} ${service}`)
  await client.end()
  let equal = 0
  for (const service of declared.services) {
    const { id, protocol, host, port, path } = services.get(service.name) ?? {}
    if (service.url === `${protocol}://${host}:${port}${path}`) equal++
    for (const route of service.routes) if (isIn(route, routes.get(route.name))) equal++
    for (const plugin of service.plugins) if (isIn(plugin, plugins.get(`${plugin.name} ${id}`))) equal++
  }
  return equal
}

/** All scalars remain strings. */
function plainValue(node: SyntaxNode | undefined): unknown {
  if (node?.kind === 'list') return node.items.map(plainValue)
  if (node?.kind !== 'map') return node?.kind === 'scalar' ? node.text : undefined
  const values: Values = {}
  for (const { key, value } of node.pairs) values[plainValue(key) as string] = plainValue(value)
  return values
}

function isIn(given: unknown, stored: unknown): boolean {
  if (typeof given === 'string') return given === String(stored)
  for (const name in given as Values)
    if (!isIn((given as Values)[name], (stored as Values | undefined)?.[name])) return false
  return true
}

if (import.meta.main) console.log(await countEqual(process.argv[2] as string, process.argv[3] as string))
