// Keys for the keyring.
import { hash } from 'node:crypto'
import { SealingKey } from '../../../src/base/keyring.ts'

export interface TestKey {
  /** For `keyring_keys`. */
  readonly text: string
  readonly id: string
}

export function testKey(name: string): TestKey {
  const text = hash('sha256', name, 'base64')
  return { text, id: new SealingKey(text).id }
}

/**
 * Returns an SQL statement that corrupts a sealed (encrypted) string or object, as a faulty disk or tool
 * would.
 * @param where  an SQL condition
 */
export function damageStatement(table: string, column: string, where: string, type = 'text'): string {
  const start = String.raw`(\$troop\$1\$\w{16}\$)`
  return `update ${table} set ${column} = regexp_replace(${column}::text, '${start}', '\\1AAAA')::${type} where ${where}`
}
