// npm run simulate:mutants: how many seeds it takes to find each mistake of mutations.ts.
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { numberOf, toolArgs } from '../support/tool-args.ts'
import { mutations } from './mutations.ts'
import { type Detection, MutationSandbox } from './workshop.ts'

const usage = 'npm run simulate:mutants -- [--seed N] [--only TEXT|TEXT…] [--most N] [--write]'
const { values } = toolArgs(usage, {
  options: {
    seed: { type: 'string', default: '1' },
    /** Runs only the mistakes whose description contains one of these strings, separated by |. */
    only: { type: 'string', default: '' },
    most: { type: 'string', default: '400' },
    /** Writes the table into README.md beside this file. */
    write: { type: 'boolean', default: false },
  },
})

const page = join(import.meta.dirname, 'README.md')
/** The table, between two comments on the page. */
const block =
  /(?<=<!-- Made by "npm run simulate:mutants -- --write"\. -->\n).*?(?=<!-- The end of the table\. -->)/s

const workshop = await MutationSandbox.open(numberOf(usage, 'most', values.most))
const found: Detection[] = []
try {
  const parts = values.only.split('|')
  for (const mutation of mutations.filter(({ mistake }) => parts.some((part) => mistake.includes(part)))) {
    const one = await workshop.try(mutation, numberOf(usage, 'seed', values.seed))
    found.push(one)
    process.stdout.write(`${outcomeOf(one).padEnd(20)} ${one.mistake}\n`)
  }
} finally {
  await workshop.close()
}
const escaped = found.filter(({ seeds, scenario }) => seeds === undefined && !scenario)
if (escaped.length > 0) {
  process.stdout.write(`\nnot seen: ${escaped.map(({ mistake }) => mistake).join('; ')}\n`)
  process.exitCode = 1
}
if (values.write) writeFileSync(page, readFileSync(page, 'utf8').replace(block, updateTable))

function outcomeOf({ seeds, claim, scenario }: Detection): string {
  if (scenario) return basename(scenario)
  return seeds === undefined ? 'not found' : `${claim} after ${seeds}`
}

/** A mistake that this run has left out keeps its row in the table. */
function updateTable(previous: string): string {
  const rows = mutations.flatMap(({ mistake }) => {
    const one = found.find((other) => other.mistake === mistake)
    if (one) return `| ${[mistake, ...cellsOf(one)].join(' | ')} |`
    return previous.split('\n').filter((line) => line.startsWith(`| ${mistake} |`))
  })
  const head = ['| mistake | violated claim | seeds needed | failing seed |', '| --- | --- | --- | --- |']
  return `\n${[...head, ...rows].join('\n')}\n\n`
}

function cellsOf({ seeds, claim, scenario }: Detection): unknown[] {
  if (scenario) return [`a scenario in \`${basename(scenario)}\``, '', '']
  return seeds === undefined ? ['', `more than ${values.most}`, ''] : [claim, seeds, lastOf(seeds)]
}

/** Returns the seed that found the mistake. */
function lastOf(seeds: number): number {
  return Number(values.seed) + seeds - 1
}
