import { expect } from 'chai'
import fc from 'fast-check'
import { encodePath, normalizePath } from '../../../../src/base/http/request-path.ts'

describe('normalizePath', () => {
  it('decodes all but reserved characters, then resolves dots and merges slashes', () => {
    const cases = {
      '/a/./x/../w%6frld/b%20c%2fd': '/a/world/b c%2Fd',
      '//b///c': '/b/c',
      '/a/%2e%2e/b/.': '/b/',
      '/a/..': '/',
      '/a/b/..': '/a/',
      '/a..b/.c': '/a..b/.c',
      '/a%25b%3F%23': '/a%25b%3F%23',
      '/%252e': '/%252e',
      '/caf%C3%A9/%e2%82%ac': '/café/€',
      // Bytes, as a parser returns them.
      '/\xc3\xa9': '/é',
    }
    expect(Object.keys(cases).map(normalizePath)).deep.equal(Object.values(cases))
  })

  it('leaves bytes that are not UTF-8 escaped', () => {
    expect(['/caf%e9', '/\xe9/%C3', '/%ED%A0%80'].map(normalizePath)).deep.equal([
      '/caf%E9',
      '/%E9/%C3',
      '/%ED%A0%80',
    ])
  })

  it('rejects bad escapes, NUL, and paths above the root', () => {
    const paths = ['/%zz', '/a%', '/a%0', '/a%00b', '/..', '/a/../../b', '/%2e%2e/x']
    expect(paths.map(normalizePath)).deep.equal(paths.map(() => undefined))
  })

  it('is reversed by encodePath, whose result normalizes to the same path', () => {
    const piece = fc.constantFrom(
      '/',
      '/',
      'a',
      '.',
      '%2E',
      '%2f',
      '%25',
      '%20',
      '%C3%A9',
      '%E9',
      '\xc3',
      '\xa9',
      ';',
      '"',
      '+',
    )
    fc.assert(
      fc.property(fc.array(piece), (pieces) => {
        const path = normalizePath(`/${pieces.join('')}`)
        if (path === undefined) return
        expect(encodePath(path)).match(/^[!-~]+$/)
        expect(normalizePath(encodePath(path))).equal(path)
      }),
    )
  })
})
