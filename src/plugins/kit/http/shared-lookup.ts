// Looks up the host names for the connections of plugins. The system's resolver runs in a few threads and
// cannot be interrupted. With a lookup for each connection, a name whose DNS servers do not respond would
// queue hundreds of lookups in front of all other names.
import { lookup as systemLookup } from 'node:dns'
import type { LookupFunction } from 'node:net'

type Callback = Parameters<LookupFunction>[2]

/** Returns a function for the option `lookup` of sockets. Equal lookups that overlap share one call. */
export function sharedLookup(lookup: LookupFunction = systemLookup as LookupFunction): LookupFunction {
  const waiting = new Map<string, Callback[]>()
  return (name, options, callback) => {
    const key = JSON.stringify([name, options])
    const others = waiting.get(key)
    if (others) return void others.push(callback)
    const callbacks = [callback]
    lookup(name, options, (...result) => {
      waiting.delete(key)
      for (const each of callbacks) each(...result)
    })
    waiting.set(key, callbacks)
  }
}
