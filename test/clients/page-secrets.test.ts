// No view of a change or a request shows a secret. A new view in app.tsx is opened here without a query.
import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import type { Page } from 'playwright-core'
import { field, PageCluster } from '../support/admin/page.ts'
import {
  filledFile,
  invalidFile,
  markedRelease,
  markedVariables,
} from '../support/model/marked-deployment.ts'
import { marker, showsSecret } from '../support/model/marked-secrets.ts'
import { requireProgram } from '../support/programs/program.ts'

const app = readFileSync(new URL('../../src/admin/ui/app.tsx', import.meta.url), 'utf8')
const views = [...app.matchAll(/\['(\/[\w-]*)', \w+View\]/g)].map(([, path]) => path as string)

describe("configuration secrets in the Admin UI's views", () => {
  let cluster: PageCluster
  let url: string
  let change: number

  before(async function () {
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'))
    url = cluster.group.upstream.url
    for (const release of [1, 2]) {
      const files = [{ name: 'kong.json', text: markedRelease(release, url) }]
      const body = { files, environment: markedVariables(release, url), timeout_ms: 60_000 }
      change = (await cluster.ask('POST /config/apply', body)).body.position
    }
    await cluster.nodes[0].call(`/nothing?apikey=${marker}`)
  })
  afterEach(() => cluster.closeTabs())
  after(() => cluster?.stop())

  /** Fields in which the user has typed a secret are not part of the text. */
  async function expectMasked(page: Page, expected: string): Promise<void> {
    await page.getByRole('heading', { level: 1 }).waitFor()
    if (expected) await page.getByText(expected).first().waitFor()
    const text = (await page.locator('body').textContent()) ?? ''
    expect(text.split(/\s/).filter(showsSecret), page.url()).to.deep.equal([])
    expect(text).to.not.include('PRIVATE KEY')
  }

  it('do not appear in the history, an undo, an explanation or any other view', async () => {
    const uses: Record<string, readonly [query: string, expected: string]> = {
      '/history': [`?change=${change}`, 'request-transformer'],
      '/undo': [`?change=${change}`, 'Authorization:******'],
      '/explain': ['?url=http://a.test/open', 'own=******'],
    }
    expect(views).to.include.members(Object.keys(uses))
    for (const view of views) {
      const [query, expected] = uses[view] ?? ['', '']
      await expectMasked(await cluster.open(view + query), expected)
      await cluster.closeTabs()
    }
  })

  it('do not appear in the plan of a file, or in its errors', async () => {
    const cases = [
      [markedRelease(3, url), ['DECK_TOKEN'], 'Authorization:******'],
      [filledFile, ['DECK_NAME', 'DECK_URL', 'DECK_TOKEN'], 'service by-******'],
      [invalidFile, ['DECK_TOKEN'], 'expected an integer'],
    ] as const
    for (const [text, names, expected] of cases) {
      const page = await cluster.open('/file')
      const file = { name: 'kong.yml', mimeType: 'text/yaml', buffer: Buffer.from(text) }
      await field(page, 'Choose files').setInputFiles(file)
      for (const name of names) {
        await field(page, name).fill(markedVariables(3, url)[name] as string)
        await page.keyboard.press('Tab')
      }
      await expectMasked(page, expected)
    }
  })
})
