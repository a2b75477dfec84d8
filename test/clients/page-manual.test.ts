// The manual as a node serves it: its links, its search and its accessibility.
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import type { Page } from 'playwright-core'
import { button, inspect, link, PageCluster, waitForHeadline } from '../support/admin/page.ts'
import { requireProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'

// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const DOMParser: any

const site = join(root, 'dist', 'manual')

describe('manual in a browser', () => {
  let cluster: PageCluster
  let manual: string

  before(async function () {
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'))
    manual = `${cluster.nodes[0].gatewayAdmin}/manual/`
  })
  afterEach(() => cluster?.closeTabs())
  after(() => cluster?.stop())

  /** Returns the titles of the results. */
  async function search(page: Page, query: string): Promise<string[]> {
    await page.getByRole('searchbox').fill(query)
    await page
      .getByRole('status')
      .getByText(/first result|No results/)
      .waitFor()
    return page.locator('.results a').allInnerTexts()
  }

  it('links only to files and headings that exist, and to each of its pages', async () => {
    const page = await cluster.visit('about:blank')
    const paths = globSync('**/*.*', { cwd: site })
    const existing = new Set(paths.map((path) => manual + path))
    const linked = new Set<string>()
    const pages = paths.filter((path) => path.endsWith('.html')).map((path) => manual + path)
    for (const url of pages) {
      const { ids, targets } = await page.evaluate(
        (html) => {
          const parsed = new DOMParser().parseFromString(html, 'text/html')
          const valuesOf = (name: string): string[] =>
            [...parsed.querySelectorAll(`[${name}]:not(a[href^=http], a[href^=mailto])`)].map((one) =>
              one.getAttribute(name),
            )
          return { ids: valuesOf('id'), targets: [...valuesOf('href'), ...valuesOf('src')] }
        },
        await (await fetch(url)).text(),
      )
      for (const id of ids) existing.add(new URL(`#${id}`, url).href)
      for (const target of targets) linked.add(new URL(target, url).href)
    }
    expect(pages.length).to.be.above(100)
    expect([...linked.difference(existing)]).to.deep.equal([])
    expect(pages.filter((url) => !linked.has(url))).to.deep.equal([])
  })

  it('finds settings, plugins, nginx terms and answers to questions', async () => {
    const page = await cluster.visit(manual)
    expect((await search(page, 'postgres.host'))[0]).to.equal('Configuration › postgres.host')
    expect(await page.locator('.results li p').first().innerText()).to.match(/^Host name, IP address/)
    expect((await search(page, 'key-auth'))[0]).to.equal('key-auth')
    for (const [query, title] of [
      ['TROOP_LOG_LEVEL', /log_level/],
      ['proxy_next_upstream', /retr/i],
      ['how do I restore a backup?', /backup/i],
      ['disable plugin for one route', /public path/i],
      ['promethus', /prometheus/i],
    ] as const)
      expect((await search(page, query)).slice(0, 5).join('\n'), query).to.match(title)
    await inspect(page, 'manual-search')
    expect(await search(page, '<zzqx> (*')).to.deep.equal([])
  })

  it('loads the search index at its first use, and again after a failure', async () => {
    const page = await cluster.visit(manual)
    await page.route('**/sections.js', (route) => route.abort(), { times: 1 })
    await page.getByRole('searchbox').fill('cors')
    await page.getByText('The search could not be loaded').waitFor()
    await page.keyboard.press('Enter')
    await waitForHeadline(page, 'cors')
  })

  it('works from disk, and moves the keyboard focus to a heading of the same page', async () => {
    const page = await cluster.visit(pathToFileURL(join(site, 'reference/configuration.html')).href)
    await page.keyboard.press('Control+k')
    await page.keyboard.type('proxy.retry_on')
    await page.locator('.results a').first().waitFor()
    await page.keyboard.press('ArrowDown')
    await page.keyboard.press('Enter')
    await page.waitForURL(/#proxyretry_on$/)
    expect((await page.locator(':target').boundingBox())?.y).to.be.within(50, 150)
  })

  it('returns to the previous scroll position when a search ends', async () => {
    const page = await cluster.visit(`${manual}reference/configuration.html#workers`)
    for (const end of [() => page.keyboard.press('Escape'), () => page.getByRole('searchbox').clear()]) {
      await search(page, 'cors')
      await end()
      expect((await page.locator(':target').boundingBox())?.y).to.be.within(50, 150)
    }
  })

  it('ignores key presses while an input method composes a word', async () => {
    const page = await cluster.visit(manual)
    await search(page, 'cors')
    await page.getByRole('searchbox').dispatchEvent('keydown', { key: 'Escape', isComposing: true })
    expect(await page.getByRole('searchbox').inputValue()).to.equal('cors')
  })

  it('is accessible and fits the screen, with highlighted code and tables', async () => {
    const page = await cluster.visit(manual)
    await inspect(page, 'manual-contents')
    await page.goto(`${manual}reference/plugins/rate-limiting.html`)
    expect(await page.locator('pre .hljs-attr').count()).to.be.above(0)
    await inspect(page, 'manual-plugin')
  })

  it('fits each sidebar label on one line', async () => {
    const page = await cluster.visit(manual)
    const sidebar = page.getByRole('navigation', { name: 'Manual' })
    await sidebar
      .locator('details')
      .evaluateAll((groups) => groups.map((group) => group.setAttribute('open', '')))
    const wrapped = await sidebar
      .locator('a:not([href*="reference/plugins/"]), summary')
      .evaluateAll((labels) =>
        labels.filter((label) => label.offsetHeight > 40).map((label) => label.textContent),
      )
    expect(wrapped).to.deep.equal([])
  })

  it('shows its diagrams at a legible size on a phone', async () => {
    for (const path of ['start/concepts', 'reference/cluster', 'reference/hybrid']) {
      const page = await cluster.visit(`${manual}${path}.html`)
      await page.setViewportSize({ width: 360, height: 740 })
      const diagram = page.locator('img[src$=".svg"]')
      await diagram.evaluate((image) => image.decode())
      expect((await diagram.boundingBox())?.width, path).to.be.within(320, 360)
      // The content security policy blocks styles inside an SVG file, and closeTabs reports that.
      await page.goto(await diagram.evaluate((image) => image.src))
    }
  })

  it('hides its sidebar behind a button on a phone', async () => {
    const page = await cluster.visit(manual)
    await page.setViewportSize({ width: 390, height: 800 })
    const sidebar = page.getByRole('navigation', { name: 'Manual' })
    expect(await sidebar.isVisible()).to.equal(false)
    await button(page, 'Menu').click()
    await sidebar.getByText('Plugins A–Z').click()
    await link(sidebar, 'acl').click()
    await waitForHeadline(page, 'acl')
  })

  it('shows all columns of a table on a phone', async () => {
    const page = await cluster.visit(`${manual}reference/plugins/rate-limiting.html`)
    await page.setViewportSize({ width: 390, height: 800 })
    const box = await page.locator('td[data-label=Meaning]').first().boundingBox()
    expect(box && box.x + box.width).to.be.below(390)
  })

  it("is linked from the fields of the Admin UI's forms", async () => {
    for (const [view, target] of [
      ['/services/new', 'entities.html#services'],
      ['/plugins/new?name=cors', 'plugins/cors.html#fields'],
      ['/plugins/new?name=post-function', 'plugins/pre-function.html#post-function'],
    ] as const) {
      const page = await cluster.open(view)
      const [tab] = await Promise.all([
        page.context().waitForEvent('page'),
        link(page, 'Field reference').click(),
      ])
      await tab.locator(':target').waitFor()
      expect(tab.url()).to.equal(`${manual}reference/${target}`)
    }
  })
})
