// Runs the image with runc as Docker would run a service of a compose file. All containers share one network.
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { Container } from './container.ts'
import { ImageStore } from './image-store.ts'
import { type BindMount, runtimeSpec, type Service } from './runtime-spec.ts'
import type { Sandbox } from './sandbox.ts'

/** The names of the services that gateways connect to. */
const hosts = '127.0.0.1 localhost gateway backend db\n'

export interface Reply {
  readonly status: number
  /** The status line and the headers. */
  readonly head: string
  readonly body: string
}

export class Engine {
  readonly #sandbox: Sandbox
  readonly #store: ImageStore
  readonly #containers: Container[] = []
  #created = 0

  static async build(sandbox: Sandbox): Promise<Engine> {
    const store = new ImageStore(sandbox)
    await store.build()
    return new Engine(sandbox, store)
  }

  private constructor(sandbox: Sandbox, store: ImageStore) {
    this.#sandbox = sandbox
    this.#store = store
  }

  async start(service: Service): Promise<Container> {
    const { target = 'full', files = {}, volumes = {} } = service
    // The id also names the control group, so it must be unique on the machine.
    const id = `${basename(this.#sandbox.dir)}-${this.#created++}`
    const bundle = join(this.#sandbox.dir, id)
    await mkdir(bundle)
    const image = await this.#store.configOf(target)
    const rootDir = await this.#store.mount(target)
    const mounts = [
      ...Object.entries(volumes).map(([destination, source]) => ({ destination, source, writable: true })),
      ...(await writeFiles(bundle, { '/etc/hosts': hosts, ...files })),
    ]
    const passwd = await this.#sandbox.run('machine', 'cat', join(rootDir, 'etc/passwd'))
    const spec = runtimeSpec(service, { image, rootDir, passwd, mounts })
    await writeFile(join(bundle, 'config.json'), JSON.stringify(spec))
    const container = new Container(this.#sandbox, bundle, image)
    this.#containers.push(container)
    return container
  }

  async stop(): Promise<void> {
    await Promise.all(this.#containers.map((container) => container.kill()))
  }

  /** Returns a new folder that every user may write to. */
  async volume(): Promise<string> {
    const path = join(this.#sandbox.dir, `volume-${this.#created++}`)
    await this.#sandbox.run('machine', 'mkdir', '--mode', '777', path)
    return path
  }

  /** Sends a request in the containers' network. Rejects if no response arrives. */
  async curl(url: string, ...flags: readonly string[]): Promise<Reply> {
    const curl = ['curl', '--silent', '--show-error', '--include', '--insecure', '--noproxy', '*']
    const text = await this.#sandbox.run('containers', ...curl, ...flags, url)
    const end = text.indexOf('\r\n\r\n')
    return { status: Number(text.split(' ')[1]), head: text.slice(0, end), body: text.slice(end + 4) }
  }
}

async function writeFiles(bundle: string, files: Readonly<Record<string, string>>): Promise<BindMount[]> {
  const mounts: BindMount[] = []
  for (const [destination, text] of Object.entries(files)) {
    const source = join(bundle, `file-${mounts.length}`)
    await writeFile(source, text)
    await chmod(source, 0o644)
    mounts.push({ destination, source, writable: false })
  }
  return mounts
}
