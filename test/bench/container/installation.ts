// Installs a gateway as in a container: with its own copy of the files, and optionally with a memory limit.
import { copyFile, cp, open } from 'node:fs/promises'
import { join } from 'node:path'
import { bundleProgram } from '../../support/node/bundle.ts'
import { limitMemory } from '../../support/node/memory-limit.ts'
import type { Launch } from '../../support/node/node-process.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { nameOf } from '../everyday/contenders.ts'
import { temporaryDirectory } from '../everyday/stage.ts'

export interface Size {
  /** Default: no limit. */
  readonly limitMb?: number
  readonly workers: number
}

export function describe(checkout: string, { limitMb, workers }: Size): string {
  const limit = limitMb === undefined ? 'no limit' : `${limitMb} MB`
  return `${nameOf(checkout)}, ${limit}${workers > 1 ? `, ${workers} workers` : ''}`
}

/** Returns a folder with the bundle of a checkout. */
export async function build(checkout: string, releases: AsyncDisposableStack): Promise<string> {
  const dir = await temporaryDirectory(releases)
  await bundleProgram(dir, checkout)
  return dir
}

/**
 * Copies a bundle and Node. A file that two processes share would count half for
 * each, and against the limit of the one that has read it first.
 * @throws {Error} if this user cannot set the limit
 */
export async function install(
  bundle: string,
  limitMb: number | undefined,
  releases: AsyncDisposableStack,
): Promise<Required<Pick<Launch, 'checkout' | 'runtime' | 'through'>>> {
  const dir = await temporaryDirectory(releases)
  await cp(bundle, dir, { recursive: true })
  const runtime = join(dir, 'node')
  await copyFile(process.execPath, runtime)
  await dropFromCache(runtime)
  const through = limitMb === undefined ? [] : await limitMemory(limitMb * 2 ** 20, releases)
  if (through === undefined) throw new Error('a limit on memory needs root, and control groups')
  return { checkout: dir, runtime, through }
}

async function dropFromCache(path: string): Promise<void> {
  await using file = await open(path)
  await file.sync()
  await runProgram('dd', `if=${path}`, 'iflag=nocache', 'count=0', 'status=none')
}
