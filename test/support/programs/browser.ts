// Drives headless Chromium by its DevTools protocol (https://chromedevtools.github.io/devtools-protocol/).
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { WebSocket } from 'ws'
import { inTime, lastLines, nextEvent } from '../wait.ts'

/** Turns off background requests, and trusts the certificate of the tests. */
const flags = [
  '--headless',
  '--no-sandbox',
  '--disable-gpu',
  '--disable-dev-shm-usage',
  '--disable-quic',
  '--disable-sync',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-extensions',
  '--no-proxy-server',
  '--ignore-certificate-errors',
  '--remote-debugging-port=0',
]

interface Reply {
  readonly id?: number
  readonly error?: { readonly message: string }
  // biome-ignore lint/suspicious/noExplicitAny: it depends on what was asked
  readonly result?: any
}

export class Browser {
  readonly #dir: string
  readonly #child: ChildProcess
  readonly #socket: WebSocket
  #asked = 0
  #session: string | undefined
  #context: string | undefined

  private constructor(dir: string, child: ChildProcess, socket: WebSocket) {
    this.#dir = dir
    this.#child = child
    this.#socket = socket
  }

  /** @param program  its path, see program.ts */
  static async start(program: string): Promise<Browser> {
    const dir = await mkdtemp(join(tmpdir(), 'troop-browser-'))
    // Chromium has several processes, so it gets a process group that can be killed at once.
    const child = spawn(program, [...flags, `--user-data-dir=${dir}`, 'about:blank'], {
      stdio: ['ignore', 'ignore', 'pipe'],
      detached: true,
      env: { ...process.env, HOME: dir },
    })
    const socket = new WebSocket(await debuggerOf(child), { maxPayload: 1e8 })
    socket.setMaxListeners(0)
    await nextEvent(socket, 'open')
    const browser = new Browser(dir, child, socket)
    await browser.#openTab()
    return browser
  }

  /** Continues in a private window, which has no cookies, history or service workers. */
  async reset(): Promise<void> {
    this.#session = undefined
    if (this.#context) await this.#ask('Target.disposeBrowserContext', { browserContextId: this.#context })
    this.#context = (await this.#ask('Target.createBrowserContext')).browserContextId
    await this.#openTab()
  }

  /** Resolves when the page and its resources have loaded. */
  async open(url: string): Promise<void> {
    const loaded = this.#heard((message) => message.method === 'Page.loadEventFired')
    const { errorText } = await this.#ask('Page.navigate', { url })
    if (errorText !== undefined) throw new Error(`${url}: ${errorText}`)
    await loaded
  }

  /**
   * Calls a function in the page, and resolves with its result.
   * @param call  sent as text, so it can't refer to variables other than `values`
   */
  async run<T, A extends readonly unknown[]>(
    call: (...values: A) => T | Promise<T>,
    ...values: A
  ): Promise<T> {
    const { result, exceptionDetails } = await this.#ask('Runtime.evaluate', {
      expression: `(${call})(...${JSON.stringify(values)})`,
      awaitPromise: true,
      returnByValue: true,
    })
    if (exceptionDetails) throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text)
    return result.value
  }

  /** Like `run`, for a function that leaves the page. Resolves when the next page has loaded. */
  async follow<A extends readonly unknown[]>(call: (...values: A) => void, ...values: A): Promise<void> {
    const loaded = this.#heard((message) => message.method === 'Page.loadEventFired')
    // The timer lets the page reply before it unloads.
    const expression = `void setTimeout(${call}, 0, ...${JSON.stringify(values)})`
    await Promise.all([loaded, this.#ask('Runtime.evaluate', { expression })])
  }

  /** Returns the header `Cookie` that a request for `url` would have. */
  async cookiesFor(url: string): Promise<string> {
    const { cookies } = await this.#ask('Network.getCookies', { urls: [url] })
    return cookies.map(({ name, value }: Record<string, string>) => `${name}=${value}`).join('; ')
  }

  async stop(): Promise<void> {
    this.#socket.terminate()
    process.kill(-(this.#child.pid as number), 'SIGKILL')
    if (this.#child.signalCode === null) await nextEvent(this.#child, 'exit')
    await rm(this.#dir, { recursive: true, force: true, maxRetries: 5 })
  }

  async #openTab(): Promise<void> {
    const tab = { url: 'about:blank', browserContextId: this.#context }
    const { targetId } = await this.#ask('Target.createTarget', tab)
    this.#session = (await this.#ask('Target.attachToTarget', { targetId, flatten: true })).sessionId
    await this.#ask('Page.enable')
  }

  async #ask(method: string, params: object = {}) {
    const id = ++this.#asked
    const replied = this.#heard((message) => message.id === id)
    this.#socket.send(JSON.stringify({ id, method, params, sessionId: this.#session }))
    const { error, result } = await inTime(replied, `the browser's reply to ${method}`)
    if (error) throw new Error(`${method}: ${error.message}`)
    return result
  }

  #heard(fits: (message: Reply & { method?: string }) => boolean): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const hear = (data: Buffer) => {
        const message = JSON.parse(String(data))
        if (!fits(message)) return
        this.#socket.off('message', hear)
        resolve(message)
      }
      this.#socket.on('message', hear)
      this.#socket.once('close', () => reject(new Error('the browser has ended')))
    })
  }
}

/** Reads the DevTools address that Chromium prints. */
function debuggerOf(child: ChildProcess): Promise<string> {
  let printed = ''
  const address = new Promise<string>((resolve, reject) => {
    child.stderr?.setEncoding('utf8').on('data', (text) => {
      printed += text
      const url = /DevTools listening on (ws:\/\/\S+)/.exec(printed)?.[1]
      if (url !== undefined) resolve(url)
    })
    child.once('error', reject)
    child.once('exit', () => reject(new Error(`the browser did not start:\n${printed}`)))
  })
  return inTime(address, 'the start of the browser', () => lastLines(printed))
}
