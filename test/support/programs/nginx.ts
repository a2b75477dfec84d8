// Runs nginx as a single process with its own directory and port.
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../network/free-port.ts'
import { inTime, lastLines, nextEvent } from '../wait.ts'

export interface NginxLocation {
  readonly port: number
  /** Directory that nginx serves by default. */
  readonly files: string
}

/** Returns the `http` block of the configuration. */
export type NginxConfig = (place: NginxLocation) => string

export interface NginxOptions {
  /** With `stream`, the configuration is the block for TCP, which needs `streamModule`. Default: `http`. */
  readonly block?: 'http' | 'stream'
  /** Connections to clients and to upstreams together. Default: 2,048. */
  readonly connections?: number
}

/** Debian's package libnginx-mod-stream has this file. */
export const streamModule = '/usr/lib/nginx/modules/ngx_stream_module.so'

export class Nginx {
  readonly place: NginxLocation
  readonly #dir: string
  readonly #child: ChildProcess

  private constructor(dir: string, place: NginxLocation, child: ChildProcess) {
    this.#dir = dir
    this.place = place
    this.#child = child
  }

  /** @param program  its path, see program.ts */
  static async start(program: string, config: NginxConfig, options: NginxOptions = {}): Promise<Nginx> {
    const { block = 'http', connections = 2048 } = options
    const dir = await mkdtemp(join(tmpdir(), 'troop-nginx-'))
    const files = join(dir, 'files')
    await mkdir(files)
    const place = { port: await freePort(), files }
    const path = join(dir, 'nginx.conf')
    await writeFile(path, configuration(dir, connections, { [block]: config(place) }))
    const child = spawn(program, ['-p', dir, '-c', path, '-e', 'stderr'], {
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    const failure = await listening(child)
    if (failure === undefined) return new Nginx(dir, place, child)
    await rm(dir, { recursive: true })
    throw new Error(`nginx did not start:\n${failure}`)
  }

  get pid(): number {
    return this.#child.pid as number
  }

  get port(): number {
    return this.place.port
  }

  get url(): string {
    return `http://127.0.0.1:${this.port}`
  }

  async stop(): Promise<void> {
    this.#child.kill('SIGTERM')
    if (this.#child.exitCode === null) await nextEvent(this.#child, 'exit')
    await rm(this.#dir, { recursive: true })
  }
}

function configuration(
  dir: string,
  connections: number,
  { http = '', stream }: { http?: string; stream?: string },
): string {
  const kinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  return `
    ${stream ? `load_module ${streamModule};` : ''}
    daemon off;
    master_process off;
    pid ${dir}/nginx.pid;
    error_log stderr notice;
    worker_rlimit_nofile ${2 * connections};
    events { worker_connections ${connections}; }
    ${stream ? `stream { ${stream} }` : ''}
    http {
      ${kinds.map((kind) => `${kind}_temp_path ${dir}/${kind};`).join(' ')}
      access_log off;
      ${http}
    }`
}

/** Resolves when nginx listens, or with its output if it has exited. */
function listening(child: ChildProcess): Promise<string | undefined> {
  let printed = ''
  const outcome = new Promise<string | undefined>((resolve, reject) => {
    child.stderr?.setEncoding('utf8').on('data', (text) => {
      printed += text
      // nginx prints its event method after it has opened all ports.
      if (/using the "\w+" event method/.test(printed)) resolve(undefined)
    })
    child.once('error', reject).once('close', () => resolve(printed))
  })
  return inTime(outcome, 'the start of nginx', () => lastLines(printed))
}
