// Requests that make a node start a child process for an admin job.
import type { LimitedNode } from './limited-node.ts'

const tags = Array.from({ length: 200 }, (_, i) => `t${i}`)

export const outOfMemory = '503 out of memory'

/**
 * Plans a file in which each service has a route and a plugin.
 * @param hasAnchor  true for a file that needs the full YAML parser, and more than 512 MB
 * @returns `complete`, `outOfMemory`, or else the response
 */
export async function planServices(node: LimitedNode, count: number, hasAnchor = false): Promise<string> {
  const services = Array.from({ length: count }, (_, i) => ({
    name: `planned-${i}`,
    url: `http://127.0.0.1:9/${i}`,
    routes: [{ name: `planned-${i}`, paths: [`/planned-${i}/`] }],
    plugins: [{ name: 'cors' }],
    ...(hasAnchor && { tags }),
  }))
  const text = hasAnchor
    ? `_format_version: &version "3.0"\nservices:\n${listOf(services)}`
    : JSON.stringify({ _format_version: '3.0', services })
  const files = [{ name: 'kong.yml', text }]
  const { status, text: response } = await node.process.askGateway('POST', '/config/plan', { files })
  if (status === 200) return 'complete'
  const isOutOfMemory = status === 503 && response.includes('the job ran out of memory; nothing was changed')
  return isOutOfMemory ? outOfMemory : `${status} ${response.slice(0, 200)}`
}

/** JSON is also YAML, and is much quicker to write. */
function listOf(items: readonly object[]): string {
  return items.map((item) => `  - ${JSON.stringify(item)}\n`).join('')
}
