// Sorts more strings than fit into memory, in the order of `<`. It writes sorted runs to a spool, and merges
// them in one pass (https://en.wikipedia.org/wiki/External_sorting).
import { Spool } from './spool.ts'

const runCharacters = 4 * 2 ** 20

/** The merge holds one block of each run, which is 0.4% of the input. */
const blockCharacters = 16 * 2 ** 10

interface Run {
  readonly blocks: AsyncGenerator<string, undefined>
  /** The rest of the current block. */
  records: string[]
}

export class ExternalSort {
  readonly #spool: Spool
  readonly #runs: Run[] = []
  #records: string[] = []
  #characters = 0

  /** @param dir  for the temporary file */
  constructor(dir: string) {
    this.#spool = new Spool(dir)
  }

  /** @param records  without NUL characters */
  async add(records: readonly string[]): Promise<void> {
    for (const record of records) {
      this.#records.push(record)
      this.#characters += record.length
    }
    if (this.#characters >= runCharacters) await this.#endRun()
  }

  /** Yields all records in small batches. Call it once, after the last `add`. */
  async *sorted(): AsyncGenerator<readonly string[]> {
    await this.#endRun()
    for (let runs = await refill(this.#runs); runs.length > 0; runs = await refill(runs)) {
      // No later block can have a record below the lowest end of the current blocks.
      const [bound = ''] = runs.map(({ records }) => records.at(-1)).sort()
      const ready = runs.flatMap(({ records }) => {
        const end = records.findIndex((record) => record > bound)
        return records.splice(0, end === -1 ? records.length : end)
      })
      yield ready.sort()
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#spool[Symbol.asyncDispose]()
  }

  async #endRun(): Promise<void> {
    const records = this.#records.sort()
    const start = this.#spool.count
    const blockSize = Math.ceil((records.length * blockCharacters) / this.#characters)
    for (let from = 0; from < records.length; from += blockSize)
      await this.#spool.add(records.slice(from, from + blockSize).join('\0'))
    this.#runs.push({ blocks: this.#spool.read(start, this.#spool.count), records: [] })
    this.#records = []
    this.#characters = 0
  }
}

/** Returns the runs that still have records. */
async function refill(runs: readonly Run[]): Promise<Run[]> {
  for (const run of runs)
    if (run.records.length === 0) run.records = (await run.blocks.next()).value?.split('\0') ?? []
  return runs.filter(({ records }) => records.length > 0)
}
