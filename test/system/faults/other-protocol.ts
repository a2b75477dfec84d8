// Preloaded into a node to make it act like another version of Troop: it speaks other versions of the cluster
// protocol (`FAULTS_PROTOCOL`, e.g. `1-2`), and its hello has fields that this version does not know.
import { registerHooks } from 'node:module'

const [min, max] = (process.env.FAULTS_PROTOCOL ?? '').split('-')

if (min !== undefined && max !== undefined) {
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      if (!url.endsWith('/cluster/transport/transport.ts')) return loaded
      const source = String(loaded.source)
        .replace(/protocolVersions = \{[^}]*\}/, `protocolVersions = { min: ${min}, max: ${max} }`)
        .replace('return { protocol:', 'return { since: "later", protocol:')
      return { ...loaded, source }
    },
  })
}
