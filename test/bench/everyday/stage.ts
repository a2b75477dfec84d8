// What all proxies of a run share: the cores, the certificate and the servers behind them.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../support/free-port.ts'
import { Nginx } from '../../support/nginx.ts'
import { Cores } from '../proxy/cores.ts'
import { type CertificateFiles, end, startProgram, writeCertificate } from '../proxy/rivals.ts'
import { browsing, type Traffic } from './traffic.ts'

export interface Stage {
  readonly cores: Cores
  readonly files: CertificateFiles
  upstreamPortOf(traffic: Traffic): number
  /** Makes a directory that is removed with `releases`. */
  directory(releases: AsyncDisposableStack): Promise<string>
}

/** Pins this process, which makes the load, to the core of the upstreams. */
export async function setStage(nginx: string, releases: AsyncDisposableStack): Promise<Stage> {
  const cores = new Cores()
  await cores.pin(process.pid, 'others')
  const files = await writeCertificate(await directory(releases))
  const json = await Nginx.start(nginx, ({ port }) => answeringJson(port))
  releases.defer(() => json.stop())
  const grpcPort = await freePort()
  const script = join(import.meta.dirname, 'grpc-upstream.ts')
  const grpc = await startProgram(process.execPath, [script, String(grpcPort)], grpcPort)
  releases.defer(() => end(grpc))
  const upstreamPortOf = ({ protocol }: Traffic) => (protocol === 'grpc' ? grpcPort : json.port)
  return { cores, files, upstreamPortOf, directory }
}

async function directory(releases: AsyncDisposableStack): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), 'troop-bench-'))
  releases.defer(() => rm(dir, { recursive: true }))
  return dir
}

function answeringJson(port: number): string {
  return `keepalive_requests 1000000000;
    server {
      listen 127.0.0.1:${port};
      default_type application/json;
      add_header Cache-Control "private, max-age=0";
      add_header ETag '"5d41402abc4b2a76"';
      return 200 '${browsing.responseBody}';
    }`
}
