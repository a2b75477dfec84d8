// Lets an authentication plugin limit the session that its request starts. Without a limit, a caller could
// exchange a short-lived token for a session that lasts a day.
import { PerRequest } from '../per-request.ts'

export interface LoginLimit {
  /** When the token, certificate or credential expires, in seconds since 1970. */
  readonly endsAt?: number | undefined
}

export const loginLimit = new PerRequest<LoginLimit>()
