// A released version, from the history.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { copyFile, mkdir, mkdtemp, readFile, rename, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../sources.ts'

const run = promisify(execFile)

export interface ReleasedCheckout {
  readonly dir: string
  remove(): Promise<void>
}

/** Extracts `commit` with its dependencies. Skips the tests of `context` if a shallow clone lacks it. */
export async function checkOutRelease(context: Mocha.Context, commit: string): Promise<ReleasedCheckout> {
  const git = (...args: readonly string[]) => run('git', ['-C', root, ...args])
  const isThere = await git('cat-file', '-e', `${commit}^{commit}`).then(
    () => true,
    () => false,
  )
  if (!isThere) {
    console.warn(`      no commit ${commit} in this clone: git fetch --unshallow`)
    return context.skip()
  }
  const dir = await mkdtemp(join(tmpdir(), 'troop-released-'))
  await git('archive', '--format=tar', '-o', join(dir, 'release.tar'), commit, ':!docs', ':!test')
  await run('tar', ['-xf', 'release.tar'], { cwd: dir })
  const installation = (await hasDependenciesOf(dir)) ? root : await installOnce(commit, dir)
  await symlink(join(installation, 'node_modules'), join(dir, 'node_modules'))
  if (installation === root) await replaceByBundle(dir)
  return { dir, remove: () => rm(dir, { recursive: true, force: true }) }
}

/** Releases have a bundle since 0.4.0. It is built and started sooner than the sources start. */
async function replaceByBundle(dir: string): Promise<void> {
  const script = join(dir, 'build', 'build.ts')
  if (!existsSync(script)) return
  await run(process.execPath, [script], { cwd: dir })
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

/** Tells whether this checkout has each package that the one in `dir` runs, in the same version. */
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
