// Express with its default settings, and the same pages as Pages.java.
// Arguments: the port, the directory of the package, and the mappings, most specific first.
import type { ServerResponse } from 'node:http'
import { createRequire } from 'node:module'

const [port, directory = '', ...mappings] = process.argv.slice(2)
const app = createRequire(import.meta.url)(directory)()
for (const mapping of mappings) {
  const respond = (_: unknown, response: ServerResponse) => response.end(mapping)
  if (mapping.endsWith('/*')) app.use(mapping.slice(0, -1), respond)
  else app.get(mapping, respond)
}
app.listen(Number(port), '127.0.0.1')
