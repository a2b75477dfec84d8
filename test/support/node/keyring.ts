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
