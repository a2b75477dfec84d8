import { homedir } from 'node:os'
import { join } from 'node:path'

/** The home directory, or `/` for a user without one, as in containers. */
export function homeDir(): string {
  try {
    return homedir() || '/'
  } catch {
    // There is neither HOME nor an entry in /etc/passwd.
    return '/'
  }
}

/**
 * Returns the default directories of the embedded Postgres: the user's own, and the one that root may need.
 */
export function embeddedDirs(home: string): { readonly own: string; readonly shared: string } {
  return { own: join(home, '.troop', 'postgres'), shared: '/var/lib/troop/postgres' }
}
