import { expect } from 'chai'
import { parseOrigin } from '../../../../src/base/http/url.ts'

describe('an origin that a user has entered', () => {
  it('is normalized to the form that browsers send', () => {
    for (const [typed, sent] of [
      ['https://app.example.com', 'https://app.example.com'],
      ['HTTPS://App.Example.com:443/', 'https://app.example.com'],
      ['http://[::1]:3000', 'http://[::1]:3000'],
      ['capacitor://localhost', 'capacitor://localhost'],
    ] as const) {
      expect(parseOrigin(typed), typed).equal(sent)
    }
  })

  it('needs a scheme and a host, and nothing after the port', () => {
    const wrong = [
      'app.example.com',
      'https://',
      'https://a/app',
      'https://a?b',
      'https://a#',
      'https://me@a',
      '*',
    ]
    for (const text of [...wrong, 'https://a, https://b']) expect(parseOrigin(text), text).equal(undefined)
  })
})
