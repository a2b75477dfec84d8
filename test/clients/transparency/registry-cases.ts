// skopeo and Docker's registry. skopeo sends the layers at once, and in chunks since it compresses them.
import { hash, randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { mkdtemp, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect } from 'chai'
import { runProgram } from '../../support/programs/run-program.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import type { Case, Gateway } from './case.ts'

export const registryCases: readonly Case<Gateway>[] = [
  { title: 'a push of four layers of 24 MiB, and a pull', run: pushAndPull },
]

async function pushAndPull(way: Gateway): Promise<void> {
  const remote = `docker://${await startRegistry(way)}/image`
  const pushed = await mkdtemp(join(way.dir, 'pushed-'))
  const pulled = await mkdtemp(join(way.dir, 'pulled-'))
  const digests = await writeImage(pushed)
  await copy('--dest-tls-verify=false', '--dest-no-creds', `dir:${pushed}`, remote)
  await copy('--src-tls-verify=false', '--src-no-creds', remote, `dir:${pulled}`)
  const { layers } = JSON.parse(await readFile(join(pulled, 'manifest.json'), 'utf8'))
  for (const [i, digest] of digests.entries())
    expect(digestOf(gunzipSync(await readFile(pathOf(pulled, layers[i].digest))))).equal(digest)
}

/** Returns the host and the port for clients. */
async function startRegistry({ dir, stack, expose }: Gateway): Promise<string> {
  const folder = await mkdtemp(join(dir, 'registry-'))
  const server = await ServerProcess.start('docker-registry', (port) => {
    // The registry would build its URLs from X-Forwarded-Host, which has no port in Kong and Troop.
    const http = { addr: `127.0.0.1:${port}`, relativeurls: true }
    const config = { version: '0.1', storage: { filesystem: { rootdirectory: folder } }, http }
    writeFileSync(`${folder}.yml`, JSON.stringify(config))
    return ['serve', `${folder}.yml`]
  })
  stack.defer(() => server.stop())
  const origins = await expose('/v2/', server.port)
  return new URL(origins['HTTP/1.1']).host
}

/** Returns the digests of the layers. */
async function writeImage(folder: string): Promise<string[]> {
  const writeBlob = async (type: string, bytes: Buffer) => {
    const digest = digestOf(bytes)
    await writeFile(pathOf(folder, digest), bytes)
    return { mediaType: `application/vnd.oci.image.${type}`, digest, size: bytes.length }
  }
  // The zeros keep skopeo from mistaking a layer for a compressed one.
  const contents = Array.from({ length: 4 }, () => randomBytes(24 * 2 ** 20).fill(0, 0, 16))
  const layers = await Promise.all(contents.map((bytes) => writeBlob('layer.v1.tar', bytes)))
  const digests = layers.map(({ digest }) => digest)
  const image = { architecture: 'amd64', os: 'linux', rootfs: { type: 'layers', diff_ids: digests } }
  const config = await writeBlob('config.v1+json', Buffer.from(JSON.stringify(image)))
  await writeFile(join(folder, 'manifest.json'), JSON.stringify({ schemaVersion: 2, config, layers }))
  return digests
}

function digestOf(bytes: Buffer): string {
  return `sha256:${hash('sha256', bytes)}`
}

function pathOf(folder: string, digest: string): string {
  return join(folder, digest.slice('sha256:'.length))
}

function copy(...words: readonly string[]): Promise<string> {
  return runProgram('skopeo', '--insecure-policy', 'copy', ...words)
}
