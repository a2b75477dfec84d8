// Queries the name servers one after another. Node's resolver moves on to the next server after a timeout,
// but not after an error response.
import { Resolver } from 'node:dns/promises'
import { codeOf } from '../../base/errors.ts'

/** These codes mean that a server cannot answer. As in glibc, the next server is queried then. */
const serverErrors = ['ESERVFAIL', 'EREFUSED', 'ENOTIMP']

/** The name has other records only, does not exist, or is invalid. */
const notFoundCodes = ['ENODATA', 'ENOTFOUND', 'EBADNAME']

export class NameServers {
  /** True if the first server is Docker's (https://docs.docker.com/engine/network/#dns-services). */
  readonly isDocker: boolean
  readonly #all: Resolver
  /** One resolver for each server. The first server is last, since it is usually the one that has failed. */
  readonly #fallbacks: readonly Resolver[]

  /** @param servers  default: the servers currently in /etc/resolv.conf */
  constructor(servers: readonly string[] | undefined, timeoutMs: number) {
    this.#all = resolverOf(servers, timeoutMs, 2)
    const [first, ...others] = servers ?? this.#all.getServers()
    this.isDocker = first?.split(':')[0] === '127.0.0.11'
    const order = first && others.length > 0 ? [...others, first] : []
    this.#fallbacks = order.map((server) => resolverOf([server], timeoutMs, 1))
  }

  /**
   * @throws {Error} an error for which `isNotFoundAnswer` is true, or the first error if no server has an
   *   answer
   */
  async query<T>(runQuery: (resolver: Resolver) => Promise<T>): Promise<T> {
    try {
      return await runQuery(this.#all)
    } catch (error) {
      if (!serverErrors.includes(codeOf(error) ?? '')) throw error
      return this.#queryEach(runQuery, error)
    }
  }

  async #queryEach<T>(query: (resolver: Resolver) => Promise<T>, firstError: unknown): Promise<T> {
    for (const resolver of this.#fallbacks) {
      try {
        return await query(resolver)
      } catch (error) {
        if (isNotFoundAnswer(error)) throw error
      }
    }
    throw firstError
  }
}

/** Returns true if the error is a definitive answer that there are no such records. */
export function isNotFoundAnswer(error: unknown): boolean {
  return notFoundCodes.includes(codeOf(error) ?? '')
}

function resolverOf(servers: readonly string[] | undefined, timeout: number, tries: number): Resolver {
  const resolver = new Resolver({ timeout, tries })
  if (servers) resolver.setServers(servers)
  return resolver
}
