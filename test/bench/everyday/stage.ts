// What all proxies of a run share: the cores, the certificate and the servers behind them.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../support/network/free-port.ts'
import { Nginx } from '../../support/programs/nginx.ts'
import { Cores } from '../proxy/cores.ts'
import { type CertificateFiles, end, startProgram, writeCertificate } from '../proxy/rivals.ts'
import { browsing, type Traffic } from './traffic.ts'

export interface Stage {
  readonly files: CertificateFiles
  upstreamPortOf(traffic: Traffic): number
}

export interface SplitStage extends Stage {
  readonly cores: Cores
}

/**
 * Leaves one core to the proxies: this process, which makes the load, moves to another one, and the upstreams
 * inherit that.
 */
export async function setSplitStage(nginx: string, releases: AsyncDisposableStack): Promise<SplitStage> {
  const cores = new Cores()
  await cores.pin(process.pid, 'others')
  return { ...(await setStage(nginx, releases)), cores }
}

export async function setStage(nginx: string, releases: AsyncDisposableStack): Promise<Stage> {
  const files = await writeCertificate(await temporaryDirectory(releases))
  const json = await Nginx.start(nginx, ({ port }) => answeringJson(port))
  releases.defer(() => json.stop())
  const grpcPort = await freePort()
  const script = join(import.meta.dirname, 'grpc-upstream.ts')
  const grpc = await startProgram(process.execPath, [script, String(grpcPort)], grpcPort)
  releases.defer(() => end(grpc))
  const upstreamPortOf = ({ protocol }: Traffic) => (protocol === 'grpc' ? grpcPort : json.port)
  return { files, upstreamPortOf }
}

export async function temporaryDirectory(releases: AsyncDisposableStack): Promise<string> {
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
