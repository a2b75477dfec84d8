import { join } from 'node:path'
import { expect } from 'chai'
import { hasOwnConfiguration } from '../../../../src/node/host/own-configuration.ts'

describe('the configuration that a node provides for an empty datastore', () => {
  const brings = (text: string | undefined) => hasOwnConfiguration({ apply: [], apply_text: text })

  it('exists if a configured file has entities', async () => {
    for (const text of [
      'services:\r\n- name: a\r\n',
      '\ufeff{"consumers":[{"username":"a"}]}',
      'services: $ALL',
    ])
      expect(await brings(text), text).to.equal(true)
  })

  it('does not exist if the file has no entities or is missing', async () => {
    for (const text of [undefined, '', '# later', '\ufeff_format_version: "3.0"\nservices: []\nroutes:\n'])
      expect(await brings(text), text).to.equal(false)
    const apply = [join(import.meta.dirname, 'missing.yml')]
    expect(await hasOwnConfiguration({ apply, apply_text: undefined })).to.equal(false)
  })
})
