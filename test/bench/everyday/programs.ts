// Starts and stops the peers and upstreams of a benchmark, and writes the certificate that they use.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { connect } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

/** The certificate of the tests, in files. */
export interface CertificateFiles {
  readonly certificate: string
  readonly key: string
  /** The certificate and its key in one file. */
  readonly both: string
}

export async function writeCertificate(dir: string): Promise<CertificateFiles> {
  const [chain, key, both] = ['certificate.pem', 'key.pem', 'both.pem'].map((name) => join(dir, name)) as [
    string,
    string,
    string,
  ]
  await writeFile(chain, certificate)
  await writeFile(key, certificateKey)
  await writeFile(both, certificate + certificateKey)
  return { certificate: chain, key, both }
}

/** Resolves once the program listens on the port. */
export async function startProgram(
  program: string,
  args: readonly string[],
  port: number,
  env: Readonly<Record<string, string>> = {},
): Promise<ChildProcess> {
  const child = spawn(program, args, { env: { ...process.env, ...env }, stdio: ['ignore', 'pipe', 'pipe'] })
  let printed = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      printed = (printed + text).slice(-10_000)
    })
  await until(async () => {
    if (child.exitCode !== null) throw new Error(`${program} ended with ${child.exitCode}:\n${printed}`)
    return connect(port).then(
      (socket) => {
        socket.destroy()
        return true
      },
      () => false,
    )
  })
  return child
}

export async function stopProgram(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL')
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit')
}
