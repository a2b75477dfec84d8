import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { ErrorTemplates } from '../../../src/base/http/error-templates.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import { readTemplateFiles } from '../../../src/settings/template-files.ts'

describe('the file of an error template', () => {
  let path: string
  beforeEach(async () => {
    path = join(await mkdtemp(join(tmpdir(), 'troop-template-')), 'error.json')
  })
  afterEach(() => rm(join(path, '..'), { recursive: true }))

  const load = (env: Record<string, string>) =>
    loadConfig({ path: '/dev/null', env: { TROOP_KONG_ENV: 'true', ...env }, openFilesMax: undefined })

  it('may have a byte order mark, UTF-16 and CRLF', async () => {
    for (const encoding of ['utf8', 'utf16le'] as const) {
      await writeFile(path, '\ufeff["ü %s"]\r\n', encoding)
      const { config } = await load({ TROOP_ERROR_TEMPLATE_JSON: path })
      expect((await readTemplateFiles(config)).texts).to.eql({ 'application/json': '["ü %s"]\r\n' })
    }
  })

  it('may quote, shorten or skip a value, as in Kong', async () => {
    const cases = { '[%q,"%.2s"]': ['a "b"', '12'], '["%.0s%s"]': ['1234'] }
    for (const [content, expected] of Object.entries(cases)) {
      await writeFile(path, content)
      const { texts } = await readTemplateFiles((await load({ KONG_ERROR_TEMPLATE_JSON: path })).config)
      const templates = new ErrorTemplates({ texts, defaultType: 'text/plain' })
      const page = templates.render({ message: 'a "b"', id: '1234', accept: '*/*' })
      expect(page?.body).to.equal(JSON.stringify(expected))
    }
  })

  for (const [reason, content] of Object.entries({
    'no such file': undefined,
    'not UTF-8': Buffer.from('"ü"', 'latin1'),
    '3 times': '"%s %s %s %%s"',
    'inside quotes': '[%s]',
    'larger than': ' '.repeat(300_000),
  }))
    it(`is rejected with "${reason}", which is only a warning for Kong's variable`, async () => {
      if (content) await writeFile(path, content)
      const error = await load({ TROOP_ERROR_TEMPLATE_JSON: path }).catch((error) => error)
      expect(error.faults[0].reason).to.include(reason)
      const { config, warnings } = await load({ KONG_ERROR_TEMPLATE_JSON: path })
      expect(warnings[0]?.reason).to.include(reason)
      expect((await readTemplateFiles(config)).texts).to.eql({})
    })
})
