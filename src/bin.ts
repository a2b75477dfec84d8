#!/usr/bin/env node
// Entry of the command line: finds the command and runs it with oclif. Works in a checkout and in the
// compiled package.
import { readFileSync } from 'node:fs'
// A default import, because old Node versions lack some exports and could not print the message below.
import module from 'node:module'
import { dirname, extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Config } from '@oclif/core'

const file = fileURLToPath(import.meta.url)
const compiled = extname(file) === '.js'
const root = compiled ? dirname(dirname(dirname(file))) : dirname(dirname(file))
const pjson = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

requireNode(pjson.engines.node)
const isReplay = process.argv[2] === 'config' && process.argv[3] === 'replay'
if (isReplay || (process.argv[2] === 'start' && process.argv.includes('--foreground')))
  (await import('./node/host/heap-flags.ts')).restartWithHeapFlags()
handleEarlySignals()
enableCompileCache()
await setUserEnvDefaults()
const oclif = await import('@oclif/core')
// Node runs TypeScript itself, so oclif need not look for a compiler.
oclif.settings.enableAutoTranspile = false

process.exitCode = await main(process.argv.slice(2))

/** @param range  `>=24.9` */
function requireNode(range: string): void {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
  const [majorMin = 0, minorMin = 0] = range.replace('>=', '').split('.').map(Number)
  if (major > majorMin || (major === majorMin && minor >= minorMin)) return
  process.stderr.write(
    `[ERR] troop requires Node ${majorMin}.${minorMin} or newer, and ${process.execPath} is ` +
      `${process.version}\n      install a newer version (https://nodejs.org/en/download) and put it ` +
      'first in PATH\n',
  )
  process.exit(1)
}

/**
 * The kernel ignores signals to PID 1 unless it has a handler. A command's own handler takes precedence over
 * this one.
 */
function handleEarlySignals(): void {
  if (process.pid !== 1) return
  // These commands report their result with their exit code, so an interrupted one must not return 0.
  const hasResult = process.argv[2]?.startsWith('config')
  for (const [signal, code] of Object.entries({ SIGTERM: 143, SIGINT: 130 })) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(hasResult ? code : 0)
    })
  }
}

/**
 * Sets HOME and SHELL. Otherwise oclif reads them from /etc/passwd, and throws if the user is missing there.
 */
async function setUserEnvDefaults(): Promise<void> {
  const { homeDir } = await import('./base/os/home.ts')
  process.env.HOME ||= homeDir()
  process.env.SHELL ||= '/bin/sh'
}

/**
 * Caches compiled code between calls, which saves a third of the startup time. The cache lies in the
 * program's folder, so writing to it needs the same permission as changing the program. Without write access
 * there is no cache.
 */
function enableCompileCache(): void {
  const directory = join(root, 'node_modules', '.cache', 'compiled')
  const { status } = module.enableCompileCache(directory)
  // Threads and child processes read this variable.
  if (status === module.constants.compileCacheStatus.ENABLED) process.env.NODE_COMPILE_CACHE = directory
}

async function main(argv: readonly string[]): Promise<number> {
  const config = await loadCommands()
  const [first, second, ...rest] = argv
  const { isTTY } = process.stdout
  if (first === undefined)
    return isTTY ? runCommand(config, 'overview', []) : failWithHelp(config, 'Missing <command>')
  if (isHelp(first)) return isTTY ? runCommand(config, 'overview', ['--commands']) : showHelp(config, [])
  if (first === 'help') return main([...argv.slice(1), '--help'])
  if (first === '--version') return runCommand(config, 'version', [])
  if (config.commandIDs.includes(first)) return runCommand(config, first, argv.slice(1))
  if (!config.commandIDs.some((id) => id.startsWith(`${first}:`))) {
    const suggestion = await suggest(config, first, '')
    if (suggestion) return failWithMessage(`Invalid <command>: ${first}${suggestion}`)
    const advice = first === 'health' ? '. "troop status" shows whether the node is serving.' : ''
    return failWithHelp(config, `Invalid <command>: ${first}${advice}`)
  }
  if (second === undefined) return failWithTopicHint(config, first, 'Missing required <command>.')
  if (isHelp(second)) return showHelp(config, [first])
  const id = `${first}:${second}`
  if (!config.commandIDs.includes(id))
    return failWithTopicHint(
      config,
      first,
      `Invalid command: ${second}${await suggest(config, second, `${first}:`)}`,
    )
  return runCommand(config, id, rest)
}

/** Returns a "Did you mean" suggestion for a mistyped command, or an empty string. */
async function suggest({ commandIDs }: Config, word: string, topic: string): Promise<string> {
  const { suggestCommands, didYouMean } = await import('./cli/suggestions.ts')
  return didYouMean(suggestCommands(word, topic, commandIDs))
}

/** From commands/index.ts; oclif plugins are not supported. */
async function loadCommands(): Promise<Config> {
  const target = compiled ? './dist/commands/index.js' : './commands/index.ts'
  const commands = { ...pjson.oclif.commands, target }
  const topics = {
    cluster: {
      description:
        'Inspect and manage the nodes in a cluster: members, positions, reachability, verify, ' +
        'force-leave, keygen, rotate-key.',
    },
    config: {
      description:
        'Manage declarative configuration: apply, validate, replay, export, diff, import, import-kong.',
    },
    hybrid: { description: 'Set up control planes and data planes: gen-cert.' },
    keyring: { description: 'Manage the keys that encrypt secrets: generate, list, activate.' },
    migrations: { description: 'Manage database migrations: list, up, reset.' },
    plugin: { description: 'Develop custom plugins: create, test, check.' },
    users: { description: 'Manage Admin API users: add, list, remove.' },
  }
  return oclif.Config.load({
    root,
    pjson: { ...pjson, oclif: { ...pjson.oclif, commands, topics, plugins: [] } },
  })
}

/** Commands print their own errors and set `process.exitCode`. */
async function runCommand(config: Config, id: string, argv: string[]): Promise<number> {
  if (argv.some(isHelp)) return showHelp(config, [id])
  await config.runCommand(id, argv)
  return Number(process.exitCode ?? 0)
}

async function failWithHelp(config: Config, why: string): Promise<number> {
  process.stdout.write(`${why}\n\n`)
  await showHelp(config, [])
  return 1
}

function failWithMessage(why: string): number {
  process.stdout.write(`${why}\n`)
  return 1
}

function failWithTopicHint(config: Config, topic: string, why: string): number {
  process.stderr.write(`${why}\nSee "${config.bin} ${topic} --help".\n`)
  return 1
}

async function showHelp(config: Config, argv: string[]): Promise<number> {
  const Help = await oclif.loadHelpClass(config)
  await new Help(config, config.pjson.oclif.helpOptions).showHelp(argv)
  return 0
}

function isHelp(word: string): boolean {
  return word === '--help' || word === '-h'
}
