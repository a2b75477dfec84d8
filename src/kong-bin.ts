#!/usr/bin/env node
// The entry point of the `kong` command, which replaces Kong's in the Docker image. It runs the equivalent
// `troop` commands.
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runKong } from './cli/kong/program.ts'

const troopProgram = new URL(`./bin${extname(import.meta.url)}`, import.meta.url)

await runKong(process.argv.slice(2), async (args) => {
  // A start in the background runs the program of `process.argv` again.
  process.argv = [process.execPath, fileURLToPath(troopProgram), ...args]
  await import(troopProgram.href)
})
