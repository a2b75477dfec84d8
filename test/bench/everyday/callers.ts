// The callers of the traffic with jwt. Each has a consumer, a credential and a token of its own. All share
// one key pair, since generating 10,000 would take a quarter of an hour.
import { createPrivateKey, createPublicKey, hash, sign } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { memoize } from '../../../src/base/memoize.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { rsaCertificateKey } from '../../support/network/certificate.ts'
import { root } from '../../support/sources.ts'

/** Each name serves as the consumer's username, the credential's key, and the claim `iss`. */
export const callers = Array.from({ length: 10_000 }, (_, i) => `caller-${i}`)

export const publicKey = createPublicKey(rsaCertificateKey).export({ type: 'spki', format: 'pem' }) as string

const year2100 = 4_102_444_800

/** Signing all tokens takes ten seconds, so they are kept in a file for later runs. */
const tokensOf = memoize((names: readonly string[]) => {
  const version = hash('sha256', `${names.length} ${tokenOf(names[0] as string)}`)
  const path = join(root, 'node_modules', '.cache', 'bench', `tokens-${version}`)
  if (!existsSync(path)) {
    const key = createPrivateKey(rsaCertificateKey)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(`${path}.${process.pid}`, names.map((name) => tokenOf(name, key)).join('\n'))
    renameSync(`${path}.${process.pid}`, path)
  }
  return readFileSync(path, 'latin1').split('\n')
})

/** Returns a source of tokens that passes through all callers again and again, each time in a new order. */
export function shuffledTokens(): () => string {
  const tokens = tokensOf(callers)
  let left: string[] = []
  return () => {
    if (left.length === 0) left = [...tokens]
    const chosen = Math.floor(systemRandom.fraction() * left.length)
    const token = left[chosen] as string
    left[chosen] = left.at(-1) as string
    left.pop()
    return token
  }
}

export function tokenOf(name: string, key = createPrivateKey(rsaCertificateKey)): string {
  const claims = { iss: name, sub: name, aud: 'shop', scope: 'orders:read orders:write', exp: year2100 }
  const signed = [{ alg: 'RS256', typ: 'JWT' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${signed}.${sign('sha256', Buffer.from(signed), key).toString('base64url')}`
}
