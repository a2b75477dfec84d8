// The environment ("stage") that all proxies of a run share: the cores, the certificate and the servers
// behind them.
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../../support/network/free-port.ts'
import { Nginx, type NginxLocation } from '../../support/programs/nginx.ts'
import type { Cores } from './cores.ts'
import { createEventUpstream } from './event-upstream.ts'
import { type CertificateFiles, startProgram, stopProgram, writeCertificate } from './programs.ts'
import { browsing, exchangeOf, type Traffic, trafficOf } from './traffic.ts'

export interface Stage {
  readonly files: CertificateFiles
  upstreamPortOf(traffic: Traffic): number
}

export interface SplitStage extends Stage {
  readonly cores: Cores
}

/**
 * Leaves one core to the proxies: this process, which generates the load, moves to another one, and the
 * upstreams inherit that.
 */
export async function setUpSplitStage(
  nginx: string,
  cores: Cores,
  releases: AsyncDisposableStack,
): Promise<SplitStage> {
  await cores.pin(process.pid, 'others')
  return { ...(await setUpStage(nginx, releases)), cores }
}

export async function setUpStage(nginx: string, releases: AsyncDisposableStack): Promise<Stage> {
  const files = await writeCertificate(await temporaryDirectory(releases))
  const json = await Nginx.start(nginx, upstreamConfig)
  releases.defer(() => json.stop())
  await writeFile(join(json.place.files, 'download'), exchangeOf(trafficOf('download')).responseBody)
  const grpcPort = await startUpstream('grpc-upstream.ts', releases)
  const bodyPort = await startUpstream('body-upstream.ts', releases)
  const echoPort = await startUpstream('echo-upstream.ts', releases)
  const events = createEventUpstream()
  await once(events.listen(0, '127.0.0.1'), 'listening')
  releases.defer(() => void events.close())
  const upstreamPortOf = (traffic: Traffic) => {
    if (traffic.hasEvents) return (events.address() as AddressInfo).port
    if (traffic.protocol === 'tcp') return echoPort
    if (traffic.protocol === 'grpc') return grpcPort
    return exchangeOf(traffic).body === undefined ? json.port : bodyPort
  }
  return { files, upstreamPortOf }
}

async function startUpstream(script: string, releases: AsyncDisposableStack): Promise<number> {
  const port = await freePort()
  const child = await startProgram(process.execPath, [join(import.meta.dirname, script), String(port)], port)
  releases.defer(() => stopProgram(child))
  return port
}

export async function temporaryDirectory(releases: AsyncDisposableStack): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), 'troop-bench-'))
  releases.defer(() => rm(dir, { recursive: true }))
  return dir
}

function upstreamConfig({ port, files }: NginxLocation): string {
  return `keepalive_requests 1000000000;
    server {
      listen 127.0.0.1:${port};
      location / {
        default_type application/json;
        add_header Cache-Control "private, max-age=0";
        add_header ETag '"5d41402abc4b2a76"';
        return 200 '${browsing.responseBody}';
      }
      location /download/ {
        default_type application/octet-stream;
        sendfile on;
        root ${files};
        try_files /download =404;
      }
    }`
}
