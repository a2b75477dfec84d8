import { homedir } from 'node:os'

/** The home directory, or `/` for a user without one, as in containers. */
export function homeDir(): string {
  try {
    return homedir() || '/'
  } catch {
    // There is neither HOME nor an entry in /etc/passwd.
    return '/'
  }
}
