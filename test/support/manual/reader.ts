// Follows a page of the manual as a reader would: it writes the files, runs the commands, and compares their
// output. `sh` blocks are run, and `console` blocks are skipped. Any other block is a file, whose name is at
// the end of the preceding text or in its first comment. Blocks for troop.yml add settings.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { parse } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { troopProgram } from '../node/bundle.ts'
import { root } from '../sources.ts'
import { curlSettings, expectShownOutput } from './shown-output.ts'

export interface ReaderOptions {
  /** The folder in which the reader works. */
  readonly dir: string
  readonly env: NodeJS.ProcessEnv
  /** The command prefix that runs a command on the reader's machine. Default: commands run locally. */
  readonly through?: readonly string[]
  /** Replaces the addresses and folders in a page with those of the test. */
  readonly localize: (page: string) => string
  /** Adds settings to troop.yml. Undefined for a setup without that file. */
  readonly configure?: (settings: JsonObject) => Promise<void>
}

/** Time limit that ends a page's shell loop if its condition never holds. */
const commandMsMax = 120_000
/** This file carries the variables that a page sets from one shell to the next. */
const variablesFile = '.variables'

/**
 * Fake commands, since the test has no other users, no systemd and no newer package. `systemctl` behaves like
 * the manual's systemd unit.
 */
const fakeCommands = `
  troop() { '${process.execPath}' '${troopProgram}' "$@"; }
  sudo() { if [ "$1" = -u ]; then shift 2; fi; "$@"; }
  systemctl() { troop quit; if [ "$1" = restart ]; then troop start; fi; }
  npm() { if [ "$1" = run ]; then shift 4; troop "$@"; fi; }`

export class Reader {
  readonly #options: ReaderOptions

  constructor(options: ReaderOptions) {
    this.#options = options
  }

  /** @param page  a path relative to docs/guides */
  async follow(page: string): Promise<void> {
    const whole = readPage(page)
    expect(whole).to.include('```sh\n')
    await this.followPassage(whole)
  }

  /** Follows a part of a page, in a new shell. */
  async followPassage(passage: string): Promise<void> {
    const { dir, localize } = this.#options
    await writeFile(join(dir, '.curlrc'), curlSettings)
    const local = localize(passage).replace(/(--watch|--shadow) \d+s/g, '$1 1s')
    const blocks = [...local.matchAll(/(?:`([^`\n]+)`:\n\n)?```(\w+)\n([\s\S]*?)```/g)]
    await writeFile(join(dir, variablesFile), `export CURL_HOME='${dir}'\n`)
    for (const [, name, language, content = ''] of blocks) {
      if (language === 'sh') await this.#type(content)
      else if (language !== 'console') await this.#write(name ?? /^# (\S+)\n/.exec(content)?.[1], content)
    }
  }

  /** Compares each comment with the output of the commands directly above it. */
  async #type(block: string): Promise<void> {
    const file = join(this.#options.dir, variablesFile)
    for (const commands of block.split(/(?<=^# .*\n)(?!#)/m)) {
      const assignments = commands.match(/^(export .*|\w+=\$\()/gm)?.join(' ') ?? ''
      const names = assignments.match(/\w+(?==)/g)
      const keep = names ? `declare -p ${names.join(' ')} >> '${file}'` : ''
      expectShownOutput(commands, await this.run(`. '${file}'\n${commands}\n${keep}`))
    }
  }

  /** Resolves with standard output and standard error. Each command must succeed. */
  async run(commands: string): Promise<string> {
    const [program, ...words] = [...(this.#options.through ?? []), 'bash']
    const child = spawn(program, [...words, '-euc', `exec 2>&1${fakeCommands}\n${commands}`], {
      cwd: this.#options.dir,
      env: this.#options.env,
      timeout: commandMsMax,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')])
    expect(code, `${commands}\n${output}`).to.equal(0)
    // If a test file runs alone, Troop runs from source, and prints its commands in the `npm run` form.
    return output.replace(/npm --prefix .+? run -s troop --/g, 'troop')
  }

  async #write(name: string | undefined, content: string): Promise<void> {
    const { dir, configure } = this.#options
    if (!name) throw new Error(`the page names no file for:\n${content}`)
    if (!name.endsWith('troop.yml')) return writeFile(resolve(dir, name), content)
    if (!configure) throw new Error(`the page's set-up has no ${name} for:\n${content}`)
    await configure(parse(content))
  }
}

/** @param page  a path relative to docs/guides */
export function readPage(page: string): string {
  return readFileSync(join(root, 'docs/guides', page), 'utf8')
}
