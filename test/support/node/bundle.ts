// The program that the tests start. suite.ts builds the bundle of the package once per run. A test file that
// runs by itself runs Troop from source.
import { existsSync } from 'node:fs'
import { copyFile, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { root } from '../sources.ts'

const bundleVariable = 'BUNDLED_PROGRAM'

/** The program of a checkout, which prints its commands as `npm run`. */
export const sourceProgram = join(root, 'src', 'bin.ts')

/** The file that `node` runs as `troop`. */
export const troopProgram = process.env[bundleVariable] ?? sourceProgram

/** The file that `node` runs as `kong`. */
export const kongProgram = troopProgram.replace(/bin(?=\.[jt]s$)/, 'kong-bin')

/**
 * Returns the file that `node` runs as the `troop` of a checkout. A checkout of another version may have only
 * a bundle.
 */
export function programOf(checkout: string): string {
  if (checkout === root) return troopProgram
  const source = join(checkout, 'src', 'bin.ts')
  return existsSync(source) ? source : join(checkout, 'dist', 'src', 'bin.js')
}

/** Returns the folder of a checkout's build scripts. It is `build` in 0.4.0 to 0.7.0, and absent before. */
export function buildFolderOf(checkout: string): string | undefined {
  return [join(checkout, 'src', 'build'), join(checkout, 'build')].find((folder) =>
    existsSync(join(folder, 'bundle.ts')),
  )
}

/**
 * Builds the program of a checkout in the empty directory `dir`, in the layout of the package.
 * @returns  environment variables for the processes that are to use it
 */
export async function bundleProgram(dir: string, checkout = root): Promise<Record<string, string>> {
  const scripts = buildFolderOf(checkout)
  if (!scripts) throw new Error(`${checkout} has no build scripts`)
  const { writeBundle }: typeof import('../../../src/build/bundle.ts') = await import(
    join(scripts, 'bundle.ts')
  )
  await writeBundle(join(dir, 'dist'))
  await copyFile(join(checkout, 'package.json'), join(dir, 'package.json'))
  for (const path of ['node_modules', 'dist/page', 'dist/manual'])
    await symlink(join(checkout, path), join(dir, path))
  return { [bundleVariable]: join(dir, 'dist', 'src', 'bin.js') }
}
