// Lets an authentication plugin limit the session that its request starts. Without a limit, a caller could
// exchange a short-lived token for a session that lasts a day.
import { PerRequest } from '../per-request.ts'

export interface LoginLimit {
  /** When the token, certificate or credential expires, in seconds since 1970. */
  readonly endsAt?: number | undefined
  /** The oauth2 token of the login, which must remain stored. */
  readonly accessToken?: string
}

export const loginLimit = new PerRequest<LoginLimit>()

/** @param endsAt  in seconds since 1970; ignored unless it is a number, as for a token without `exp` */
export function endSessionAt(request: object, endsAt: unknown): void {
  if (typeof endsAt === 'number') loginLimit.set(request, { endsAt })
}
