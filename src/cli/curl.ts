// Translates a curl command, so that users can put `troop explain` in front of it.
import { type CurlRequest, parseCurlCommand, requestOf, valuesOf } from '../base/http/curl-command.ts'

/** Flags of troop that take a value. curl has no flags of these names. */
const ownFlags = ['consumer', 'from', 'admin']

/**
 * Returns the arguments of `troop explain` for the same request.
 * @param args  the arguments of curl, and flags of troop that curl does not have
 */
export function explainArguments(args: readonly string[]): string[] {
  const command = parseCurlCommand(args, ownFlags)
  const request = requestOf(command)
  const { method, url, body } = request
  return [
    method,
    ...(url === undefined ? [] : [url]),
    ...withContentType(request).flatMap((header) => ['--header', header]),
    ...(body ? ['--data', body.text] : []),
    ...ownFlags.flatMap((name) => valuesOf(command, name).flatMap((value) => [`--${name}`, value])),
    ...valuesOf(command, 'exit-code').map(() => '--exit-code'),
  ]
}

/** Adds the Content-Type that curl sends for a body, unless the command sets one. */
function withContentType({ headers, body }: CurlRequest): readonly string[] {
  if (!body || headers.some((line) => /^content-type:/i.test(line))) return headers
  return [`Content-Type: ${body.type}`, ...headers]
}
