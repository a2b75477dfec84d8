// Holds the programs that all suites share: Keycloak, two nodes with their upstream, and Chromium.
import { expect } from 'chai'
import type { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import type { Seen, Upstream } from '../../../src/testing/upstream.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Browser } from '../../support/programs/browser.ts'
import { Keycloak } from '../../support/programs/keycloak.ts'
import { Realm, type User } from '../../support/programs/keycloak-realm.ts'

type Ports = Readonly<Record<string, number>>

/** The page in the browser. */
export interface Shown {
  readonly url: string
  readonly status: number
  readonly text: string
  readonly asksForPassword: boolean
}

/** The parts of the DOM that the functions in the page use. */
declare const document: {
  readonly URL: string
  querySelector(selector: string): { value: string; readonly innerText: string; click(): void }
}

export class Stage {
  readonly realm: Realm
  readonly browser: Browser
  readonly upstream: Upstream
  readonly nodes: readonly [NodeProcess, NodeProcess]
  /** The URL of the first node, which the browser uses. */
  readonly gateway: string

  private constructor(realm: Realm, browser: Browser, upstream: Upstream, nodes: Stage['nodes']) {
    this.realm = realm
    this.browser = browser
    this.upstream = upstream
    this.nodes = nodes
    this.gateway = nodes[0].proxy
  }

  static async start(programs: Record<'keycloak' | 'chromium', string>, resources: CleanupStack) {
    const keycloak = resources.use('Keycloak', await Keycloak.launch(programs.keycloak))
    await keycloak.started()
    const realm = await Realm.make(keycloak)
    const group = await NodeGroup.make()
    resources.defer('nodes', () => group.remove())
    const nodes = [await group.start(), await group.start()] as const
    const browser = resources.use('browser', await Browser.start(programs.chromium))
    return new Stage(realm, browser, group.upstream, nodes)
  }

  /** Replaces the ports in a text of the manual with the real ones. */
  localize(text: string, others: Ports = {}): string {
    const urls = { 8000: this.gateway, 8009: this.upstream.url, 8180: this.realm.issuer }
    const own = Object.entries(urls).map(([shown, url]) => [shown, new URL(url).port])
    const ports = { ...Object.fromEntries(own), ...others }
    return text.replace(/(?<=127\.0\.0\.1:)\d+/g, (shown) => ports[shown] ?? expect.fail(`port ${shown}`))
  }

  /** Applies a file from the manual as the whole configuration of both nodes. */
  async apply(recipe: string, ports?: Ports): Promise<void> {
    const files = [{ name: 'kong.yml', text: `_format_version: "3.0"\n${this.localize(recipe, ports)}` }]
    const { body } = await this.nodes[0].askGateway('POST', '/config/apply', { files, prune: true })
    expect(body.outcome, JSON.stringify(body)).oneOf(['saved', 'unchanged'])
  }

  /** @param url  a path is on the first node */
  async open(url: string): Promise<Shown> {
    await this.browser.open(new URL(url, this.gateway).href)
    return this.shown()
  }

  /** Opens a page that leads to Keycloak's form, and submits that form. */
  async signIn(url: string, user: User): Promise<Shown> {
    expect(await this.open(url)).include({ asksForPassword: true })
    return this.submitForm(user)
  }

  async submitForm(user: User): Promise<Shown> {
    await this.browser.follow(({ username, password }) => {
      document.querySelector('#username').value = username
      document.querySelector('#password').value = password
      document.querySelector('#kc-login').click()
    }, user)
    return this.shown()
  }

  /** Logs out on Keycloak's own page, of which the gateway sees nothing. */
  async logOutAtKeycloak(): Promise<void> {
    await this.open(this.realm.endpoint('logout'))
    await this.browser.follow(() => document.querySelector('#kc-logout').click())
    expect((await this.shown()).text).include('You are logged out')
  }

  shown(): Promise<Shown> {
    return this.browser.run(() => ({
      url: document.URL,
      status: Reflect.get(performance.getEntriesByType('navigation' as never)[0] ?? {}, 'responseStatus'),
      text: (document.querySelector('body > pre') ?? document.querySelector('body')).innerText,
      asksForPassword: document.querySelector('#password') !== null,
    }))
  }

  /** Sends a request to each node, follows no redirect, and returns the statuses. */
  statuses(path: string, init: RequestInit = {}): Promise<number[]> {
    return Promise.all(
      this.nodes.map(async (node) => (await node.call(path, { ...init, redirect: 'manual' })).status),
    )
  }

  /** Returns the browser's current cookies for the gateway, as options of a request. */
  async session(): Promise<RequestInit> {
    return { headers: { cookie: await this.browser.cookiesFor(`${this.gateway}/wiki`) } }
  }
}

/** Returns the request that the upstream has echoed to the browser. */
export function echoOf({ status, text }: Shown): Seen {
  expect(status, text).equal(200)
  return JSON.parse(text)
}

export function claimsOf(jwt: string | undefined) {
  return JSON.parse(Buffer.from(jwt?.split('.')[1] ?? '', 'base64url').toString())
}
