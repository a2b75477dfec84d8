#!/usr/bin/env node
// Entry of the program `kong`, which stands in for Kong's in the image. It runs the equal commands of
// `troop`.
import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runKong } from './cli/kong/program.ts'

const troopProgram = new URL(`./bin${extname(import.meta.url)}`, import.meta.url)

await runKong(process.argv.slice(2), async (words) => {
  // A start in the background runs the program of `process.argv` again.
  process.argv = [process.execPath, fileURLToPath(troopProgram), ...words]
  await import(troopProgram.href)
})
