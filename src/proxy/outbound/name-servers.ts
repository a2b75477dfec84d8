// Asks the name servers in turn. Node's resolver goes on to the next server if one is silent, but not if one
// responds with an error.
import { Resolver } from 'node:dns/promises'
import { codeOf } from '../../base/errors.ts'

/** With these codes, a server says that it cannot answer. As in glibc, the next one is asked then. */
const serverErrors = ['ESERVFAIL', 'EREFUSED', 'ENOTIMP']

/** The name has other records only, does not exist, or is invalid. */
const absences = ['ENODATA', 'ENOTFOUND', 'EBADNAME']

export class NameServers {
  readonly #all: Resolver
  /** One resolver for each server. The first server is last, since it is usually the one that has failed. */
  readonly #fallbacks: readonly Resolver[]

  /** @param servers  default: those that /etc/resolv.conf has now */
  constructor(servers: readonly string[] | undefined, timeoutMs: number) {
    this.#all = resolverOf(servers, timeoutMs, 2)
    const [first, ...others] = servers ?? this.#all.getServers()
    const order = first && others.length > 0 ? [...others, first] : []
    this.#fallbacks = order.map((server) => resolverOf([server], timeoutMs, 1))
  }

  /** @throws {Error} an error for which `isAbsence` is true, or the first error if no server has an answer */
  async ask<T>(query: (resolver: Resolver) => Promise<T>): Promise<T> {
    try {
      return await query(this.#all)
    } catch (error) {
      if (!serverErrors.includes(codeOf(error) ?? '')) throw error
      return this.#askEach(query, error)
    }
  }

  async #askEach<T>(query: (resolver: Resolver) => Promise<T>, firstError: unknown): Promise<T> {
    for (const resolver of this.#fallbacks) {
      try {
        return await query(resolver)
      } catch (error) {
        if (isAbsence(error)) throw error
      }
    }
    throw firstError
  }
}

/** Returns true for an error that is an answer: there are no such records. */
export function isAbsence(error: unknown): boolean {
  return absences.includes(codeOf(error) ?? '')
}

function resolverOf(servers: readonly string[] | undefined, timeout: number, tries: number): Resolver {
  const resolver = new Resolver({ timeout, tries })
  if (servers) resolver.setServers(servers)
  return resolver
}
