// Installs Debian into a directory, for the image's base and for the test machine.
import type { Sandbox } from './sandbox.ts'

/**
 * Installs a minimal system of the host's Debian release, from the host's mirror.
 * @param flags  further options of mmdebstrap
 */
export async function installDebian(
  sandbox: Sandbox,
  rootDir: string,
  flags: readonly string[],
): Promise<void> {
  const format = ['--format', '$(REPO_URI) $(CODENAME)']
  const sources = await sandbox.run('machine', 'apt-get', 'indextargets', ...format, 'Label: Debian')
  const [, mirror, release] = /^(\S+) ([a-z]+)$/m.exec(sources) ?? []
  if (!mirror || !release) throw new Error('apt has no Debian mirror: run apt-get update')
  await sandbox.run(
    'machine',
    'mmdebstrap',
    '--variant=apt',
    '--aptopt=Acquire::Retries "5"',
    ...['doc', 'info', 'locale', 'man'].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`),
    '--dpkgopt=force-unsafe-io',
    // Without the hook, Debian 12 would install all of Perl, which the image's real base lacks.
    '--hook-dir=/usr/share/mmdebstrap/hooks/maybe-merged-usr',
    ...flags,
    release,
    rootDir,
    `deb ${mirror} ${release} main`,
  )
}
