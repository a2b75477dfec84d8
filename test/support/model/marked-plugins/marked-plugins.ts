// Two custom plugins that declare no secrets, and rows for them in which each undeclared string contains the
// secret marker (marked-secrets.ts).
import { fileURLToPath } from 'node:url'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { markedFile, marker } from '../marked-secrets.ts'

/** For `custom_plugins`. */
export const markedPlugins = ['lockers.ts', 'keyring'].map((name) =>
  fileURLToPath(new URL(name, import.meta.url)),
)

export function lockersConfig(word: string): JsonObject {
  return { token: word, hook: `http://chat.test/${word}`, owners: { [word]: 'mira' }, header: 'X-Locker' }
}

/** Returns `markedFile` with the rows of both plugins. */
export function markedCustomFile(word = marker): JsonObject {
  const file = markedFile(word)
  const keyring = { token: word, owners: { [word]: 'mira' }, logins: [{ password: word }], header: 'X-Ring' }
  const plugins = Object.entries({ lockers: lockersConfig(word), keyring }).map(([name, config]) => ({
    name,
    instance_name: name,
    route: 'side',
    config,
  }))
  return {
    ...file,
    plugins: [...(file.plugins as Json[]), ...plugins],
    lockers: [{ consumer: 'mira', code: `${word}-code`, floor: 'first' }],
  }
}
