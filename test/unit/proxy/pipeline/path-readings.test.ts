import { posix, win32 } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import { isReadAs } from '../../../../src/proxy/pipeline/path-readings.ts'

/** Simulates real upstream servers, each of which interprets a path in its own way. */
const upstreams: Readonly<Record<string, (path: string) => string>> = {
  'decodes, then resolves': (path) => posix.normalize(unescape(path)),
  'resolves, then decodes': (path) => unescape(posix.normalize(path)),
  'parses a URL': (path) => unescape(new URL(`http://up${path}`).pathname),
  'parses a URL, then opens a file': (path) =>
    posix.normalize(unescape(new URL(`http://up${path}`).pathname)),
  'opens a file of Windows': (path) => win32.normalize(unescape(path)).replaceAll('\\', '/'),
  'drops parameters, then resolves': (path) => posix.normalize(unescape(path.replace(/;[^/]*/g, ''))),
  'decodes alone': unescape,
}

function isSecret(path: string): boolean {
  return `${path}/`.startsWith('/secret/')
}

const pieces = [
  '/',
  '//',
  '\\',
  '%2f',
  '%2F',
  '%5c',
  '/../',
  '/..',
  '..',
  '.',
  '%2e',
  '%2E%2e',
  '..;x',
  '%252e',
  '%252f',
  'secret',
  '%73ecret',
  'a',
  '%',
  '%zz',
  '\xe4',
  '%c3',
]
const anyPath = fc.array(fc.constantFrom(...pieces), { maxLength: 12 }).map((parts) => `/${parts.join('')}`)

describe('isReadAs', () => {
  it('checks every way in which common servers interpret a path', () => {
    const isOpen = (path: string) => !isSecret(path) && isReadAs(path, (reading) => !isSecret(reading))
    fc.assert(
      fc.property(anyPath, (path) => {
        if (!isOpen(path)) return
        for (const [title, read] of Object.entries(upstreams))
          expect(isSecret(read(path)), title).equal(false)
      }),
      { seed: 20, numRuns: 5000 },
    )
  })

  it('checks nothing for a plain path', () => {
    const never = () => expect.fail('looked at')
    for (const path of ['/', '/a', '/a/b.c/', '/a;b/c..d/~e+f', '/a-b_c:d@e']) {
      expect(isReadAs(path, never), path).equal(true)
    }
  })

  it('checks one decoded interpretation of a path without .., whatever its bytes', () => {
    const one = (path: string) => {
      const readings: string[] = []
      isReadAs(path, (reading) => readings.push(reading) > 0)
      return readings
    }
    expect(one('/%73ecret//./a%2fb%5Cc\\d')).deep.equal(['/secret/a/b/c/d'])
    expect(one('/%2573ecret/%252e%252e/%252F')).deep.equal(['/%73ecret/%2e%2e/%2F'])
    expect(one('/%zz%/%e4%00')).deep.equal(['/%zz%/\xe4\0'])
    expect(one('/.well-known/a')).deep.equal(['/.well-known/a'])
  })

  it('returns false if a path has too many interpretations', () => {
    const path = '/a%2f..%5c..//\\..'.repeat(400)
    expect(isReadAs(path, () => true)).equal(false)
    expect(isReadAs('/a%2f..%5c..//\\..', () => true)).equal(true)
  })
})
