// Builds and runs test/clients/programs/deck, a command line around the library that does the work of today's
// decK.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buildGoProgram } from './go-program.ts'
import { runProgram } from './run-program.ts'

export interface DeckChange {
  /** The action and decK's term for the entity, e.g. `updating key-auth`. */
  readonly summary: string
  /** The name of the entity, and the differences of an update. */
  readonly details: string
}

export class DeckEngine {
  readonly #program: string
  readonly #file: string
  readonly #origin: string
  readonly #headers: string

  /**
   * @param go      path of the Go command
   * @param folder  where to put the program and its files
   * @param origin  of the Admin API
   */
  static async build(go: string, folder: string, origin: string): Promise<DeckEngine> {
    const program = await buildGoProgram(go, 'deck', folder)
    return new DeckEngine(program, join(folder, 'deck-engine.yaml'), origin)
  }

  private constructor(program: string, file: string, origin: string, headers = '') {
    this.#headers = headers
    this.#program = program
    this.#file = file
    this.#origin = origin
  }

  /** Returns the same program for another Admin API, which requires a token. */
  at(origin: string, token: string): DeckEngine {
    return new DeckEngine(this.#program, this.#file, origin, `Kong-Admin-Token:${token}`)
  }

  /** Syncs the gateway to the given file content, and deletes all other entities. */
  async sync(text: string): Promise<readonly DeckChange[]> {
    await writeFile(this.#file, text)
    return parseChanges(await this.#run('sync', this.#file))
  }

  /** Returns what `sync` would change. */
  async diff(text: string): Promise<readonly DeckChange[]> {
    await writeFile(this.#file, text)
    return parseChanges(await this.#run('diff', this.#file))
  }

  /** Deletes all entities. */
  async reset(): Promise<readonly DeckChange[]> {
    return parseChanges(await this.#run('reset'))
  }

  /** Returns all entities as the text of a file. */
  async dump(): Promise<string> {
    await this.#run('dump', this.#file)
    return readFile(this.#file, 'utf8')
  }

  #run(...words: readonly string[]): Promise<string> {
    return runProgram('env', `DECK_HEADERS=${this.#headers}`, this.#program, this.#origin, ...words)
  }
}

/** The library prints its warnings between the changes. */
function parseChanges(output: string): readonly DeckChange[] {
  const lines = output.split('\n').filter((line) => line.startsWith('["'))
  return lines.map((line) => {
    const [action, kind, ...details] = JSON.parse(line) as string[]
    return { summary: `${action} ${kind}`, details: details.join(' ') }
  })
}
