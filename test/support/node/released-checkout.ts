// Checks out a released version of Troop from the git history.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, readFile, rename, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../sources.ts'
import { buildFolderOf } from './bundle.ts'

const run = promisify(execFile)

/** The only release whose program the tests run. For older ones, they have dumps (released-dump.ts). */
export const lastRelease = { version: '0.10.0', commit: '94c940d89' }

/**
 * The environment variable with the folder in which a run keeps the releases, each under its commit
 * (test/runner/warm-up.ts).
 */
export const releasesVariable = 'EXTRACTED_RELEASES'

export interface ReleasedCheckout {
  /** All tests of a run share it, so a file that a test adds needs a name of its own. */
  readonly dir: string
  remove(): Promise<void>
}

/** Provides `commit` with its dependencies. Skips the tests of `context` if a shallow clone lacks it. */
export async function checkOutRelease(context: Mocha.Context, commit: string): Promise<ReleasedCheckout> {
  if (!(await hasCommit(commit))) {
    console.warn(`      no commit ${commit} in this clone: git fetch --unshallow`)
    return context.skip()
  }
  const shared = sharedDirOf(commit)
  if (shared && existsSync(shared)) return { dir: shared, remove: async () => {} }
  const dir = await mkdtemp(join(tmpdir(), 'troop-released-'))
  await extractRelease(commit, dir)
  return { dir, remove: () => rm(dir, { recursive: true, force: true }) }
}

/** Returns undefined for a test file that runs by itself. */
export function sharedDirOf(commit: string): string | undefined {
  const folder = process.env[releasesVariable]
  return folder && join(folder, commit)
}

export function hasCommit(commit: string): Promise<boolean> {
  return git('cat-file', '-e', `${commit}^{commit}`).then(
    () => true,
    () => false,
  )
}

export async function extractRelease(commit: string, dir: string): Promise<void> {
  if ((await extractSources(commit, dir)) === root) await replaceByBundle(dir)
}

/** @returns  the directory whose `node_modules` the release uses */
export async function extractSources(commit: string, dir: string): Promise<string> {
  await extractFiles(commit, dir, ':!docs', ':!test')
  const installation = (await hasDependenciesOf(dir)) ? root : await installOnce(commit, dir)
  await symlink(join(installation, 'node_modules'), join(dir, 'node_modules'))
  return installation
}

/** @param paths  git's pathspecs */
export async function extractFiles(commit: string, dir: string, ...paths: readonly string[]): Promise<void> {
  await mkdir(dir, { recursive: true })
  await git('archive', '--format=tar', '-o', join(dir, 'release.tar'), commit, ...paths)
  await run('tar', ['-xf', 'release.tar'], { cwd: dir })
}

function git(...args: readonly string[]): Promise<unknown> {
  return run('git', ['-C', root, ...args])
}

/** Releases have a bundle since 0.4.0. Building and starting it is faster than starting from source. */
async function replaceByBundle(dir: string): Promise<void> {
  const scripts = buildFolderOf(dir)
  if (!scripts) return
  await run(process.execPath, [join(scripts, 'build.ts')], { cwd: dir })
  await rm(join(dir, 'src'), { recursive: true })
}

/** Returns a directory with the dependencies of the release in `dir`. It is kept for later runs. */
async function installOnce(commit: string, dir: string): Promise<string> {
  const kept = join(root, 'node_modules', '.cache', 'released', commit)
  if (existsSync(kept)) return kept
  await mkdir(dirname(kept), { recursive: true })
  const incomplete = await mkdtemp(`${kept}-`)
  try {
    for (const file of ['package.json', 'package-lock.json'])
      await copyFile(join(dir, file), join(incomplete, file))
    const flags = ['--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund']
    await run('npm', ['ci', ...flags], { cwd: incomplete })
    await rename(incomplete, kept)
  } catch (error) {
    // Another test file may have installed the same release meanwhile.
    if (!existsSync(kept)) throw error
  } finally {
    await rm(incomplete, { recursive: true, force: true })
  }
  return kept
}

/** Returns whether this checkout has each package that the one in `dir` runs, in the same version. */
async function hasDependenciesOf(dir: string): Promise<boolean> {
  const [own, released] = await Promise.all([root, dir].map(readPackages))
  return Object.entries(released ?? {}).every(
    ([path, { version, dev }]) => path === '' || dev || own?.[path]?.version === version,
  )
}

interface LockedPackage {
  readonly version: string
  readonly dev?: boolean
}

async function readPackages(dir: string): Promise<Readonly<Record<string, LockedPackage>>> {
  return JSON.parse(await readFile(join(dir, 'package-lock.json'), 'utf8')).packages
}
