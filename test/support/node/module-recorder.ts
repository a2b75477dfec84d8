// For `node --import`: appends the URL of each module that a thread loads to `agent` or `threads` in
// $RECORDED_MODULES.
import { appendFileSync } from 'node:fs'
import { registerHooks } from 'node:module'
import { join } from 'node:path'
import { isMainThread } from 'node:worker_threads'

const file = join(process.env.RECORDED_MODULES as string, isMainThread ? 'agent' : 'threads')

registerHooks({
  resolve(specifier, context, next) {
    const resolved = next(specifier, context)
    appendFileSync(file, `${resolved.url}\n`)
    return resolved
  },
})
