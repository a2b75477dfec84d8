// The Admin UI in the system's Chromium, on a cluster of three nodes. With PAGE_PICTURES=<folder>, each view
// that a test inspects is saved there.
import { join } from 'node:path'
import axe from 'axe-core'
import { expect } from 'chai'
import { type Browser, chromium, type Locator, type Page } from 'playwright-core'
import type { JsonObject } from '../../../src/base/json.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { NodeGroup } from '../node/node-group.ts'
import type { NodeProcess, TestResponse } from '../node/node-process.ts'
import { until } from '../wait.ts'

// biome-ignore lint/suspicious/noExplicitAny: types of the DOM would be there for all of the repository
declare const document: any, window: any

/** Tokens by the names of their owners. */
export const tokens = { editor: 'token-of-the-editor', deploy: 'token-of-the-deployment' }
export const readToken = 'token-of-the-reader'
export const tokenSetting = {
  admin_api_tokens: Object.entries(tokens).map((entry) => entry.join(':')),
  admin_api_read_tokens: [readToken],
}

/** Only a hang exceeds this timeout. */
const waitMs = 60_000

const flags = [
  '--disable-gpu',
  '--disable-quic',
  '--no-proxy-server',
  // A tab lives for seconds, so neither optimizing compilers nor further threads for garbage pay off.
  '--js-flags=--no-turbofan --no-maglev --single-threaded-gc',
]

const colourRules = ['color-contrast', 'link-in-text-block']

const desktop = { width: 1440, height: 900 }
const phone = { width: 390, height: 800 }

export class PageCluster {
  readonly group: NodeGroup
  readonly #browser: Browser
  /** Uncaught errors, dialogs and violations of the content security policy. */
  #faults: string[] = []

  private constructor(group: NodeGroup, browser: Browser) {
    this.group = group
    this.#browser = browser
  }

  /**
   * @param program  Chromium's path
   * @param settings  of all nodes, or a list with the settings of each node
   */
  static async start(
    program: string,
    settings: JsonObject | JsonObject[] = {},
    database?: TestDatabase,
  ): Promise<PageCluster> {
    const [group, browser] = await Promise.all([
      NodeGroup.make(database),
      chromium.launch({ executablePath: program, args: flags }),
    ])
    const cluster = new PageCluster(group, browser)
    try {
      const each = Array.isArray(settings) ? settings : [settings, settings, settings]
      await Promise.all(each.map((own) => group.start({ ...tokenSetting, ...own })))
      await cluster.untilAgreed()
      return cluster
    } catch (error) {
      await cluster.stop()
      throw error
    }
  }

  get nodes(): readonly [NodeProcess, NodeProcess, NodeProcess] {
    return this.group.nodes as [NodeProcess, NodeProcess, NodeProcess]
  }

  async untilAgreed(): Promise<void> {
    const agrees = ({ status, answers, admin_url }: JsonObject) => status === 'alive' && answers && admin_url
    for (const node of this.nodes)
      await until(
        async () => (await this.ask('GET /cluster', undefined, node)).body.data.filter(agrees).length === 3,
      )
  }

  /** Sends a request such as `POST /routes` as the owner of the second token. It must succeed. */
  async ask(request: string, body?: JsonObject, node = this.nodes[0]): Promise<TestResponse> {
    const [method = '', path = ''] = request.split(' ')
    const answer = await node.askGateway(method, path, body, { authorization: `Bearer ${tokens.deploy}` })
    expect(answer.status, `${request}: ${answer.text}`).to.be.below(300)
    return answer
  }

  apply(file: JsonObject): Promise<TestResponse> {
    const text = JSON.stringify({ _format_version: '3.0', ...file })
    return this.ask('POST /config/apply', { files: [{ name: 'kong.json', text }], timeout_ms: waitMs })
  }

  /** Opens a tab without signing in. */
  async visit(url: string): Promise<Page> {
    const context = await this.#browser.newContext({ viewport: desktop })
    context.setDefaultTimeout(waitMs)
    const page = await context.newPage()
    page.on('pageerror', (error) => this.#faults.push(String(error.stack)))
    page.on('dialog', (dialog) => {
      if (dialog.type() !== 'beforeunload') this.#faults.push(`dialog: ${dialog.message()}`)
      void dialog.accept()
    })
    page.on('console', (message) => {
      if (/Content Security Policy|Trusted/.test(message.text())) this.#faults.push(message.text())
    })
    await page.goto(url)
    return page
  }

  /**
   * Opens a view and signs in.
   * @param admin  the URL of the Admin API
   */
  async open(view: string, token = tokens.editor, admin = `${this.nodes[0].gatewayAdmin}/`): Promise<Page> {
    const page = await this.visit(`${admin}#${view}`)
    await signIn(page, token)
    return page
  }

  /** Closes all tabs, and fails if one has had an error. */
  async closeTabs(): Promise<void> {
    await Promise.all(this.#browser.contexts().map((context) => context.close()))
    const faults = this.#faults
    this.#faults = []
    expect(faults).to.deep.equal([])
  }

  async stop(): Promise<void> {
    await this.#browser.close()
    await this.group.remove()
  }
}

export async function signIn(page: Page, token: string): Promise<void> {
  await page.getByLabel('Token', { exact: true }).fill(token)
  await page.keyboard.press('Enter')
}

/** Waits for the headline of a view. */
export async function waitForHeadline(page: Page, sentence: string | RegExp): Promise<void> {
  try {
    await page.getByRole('heading', { level: 1, name: sentence }).waitFor()
  } catch (cause) {
    throw new Error(`no sentence ${sentence} in:\n${await page.locator('body').innerText()}`, { cause })
  }
}

export function button(page: Page | Locator, name: string | RegExp): Locator {
  return page.getByRole('button', { name })
}

export function link(page: Page | Locator, name: string | RegExp): Locator {
  return page.getByRole('link', { name, exact: true })
}

export function field(page: Page | Locator, label: string): Locator {
  return page.getByLabel(label, { exact: true })
}

export function row(page: Page | Locator, text: string | RegExp): Locator {
  return page.getByRole('row').filter({ hasText: text })
}

/** Checks what the page shows now by axe-core, light and dark, and that nothing is wider than the screen. */
export async function inspect(page: Page, name: string): Promise<void> {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source)
  for (const [colorScheme, size] of [
    ['dark', desktop],
    ['light', phone],
    ['light', desktop],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize(size)
    // The dark page differs from the light one only in its colours.
    const rules = colorScheme === 'dark' && { runOnly: colourRules }
    const { violations } = await page.evaluate(
      (options): Promise<axe.AxeResults> => window.axe.run(options),
      { resultTypes: ['violations'], ...rules },
    )
    const found = violations.flatMap(({ id, nodes }) =>
      nodes.map(({ html, failureSummary }) => `${id}: ${html} ${failureSummary}`),
    )
    const folder = process.env.PAGE_PICTURES
    const isShort = await page.evaluate(() => document.documentElement.scrollHeight < 4000)
    if (folder)
      await page.screenshot({
        path: join(folder, `${name}-${size.width}-${colorScheme}.png`),
        fullPage: isShort,
      })
    expect(found, `${name}, ${colorScheme}, ${size.width} px`).to.deep.equal([])
    expect(await page.evaluate(() => document.documentElement.scrollWidth), `width of ${name}`).to.be.at.most(
      size.width,
    )
  }
}
