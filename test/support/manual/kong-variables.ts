// Makes the tables of docs/reference/kong-variables.md from the table of Kong's variables.

import {
  differingStreamDirectives,
  differingWorkerDirectives,
} from '../../../src/settings/kong-env/differences.ts'
import { commonDirectives, proxyDirectives } from '../../../src/settings/kong-env/nginx-rows.ts'
import type { Row } from '../../../src/settings/kong-env/row.ts'
import { rows } from '../../../src/settings/kong-env/table.ts'
import { fillBlock } from './generated-block.ts'

type NamedRow = readonly [name: string, row: Row]

export function kongVariablesPage(page: string): string {
  const variables = Object.entries(rows).map(([name, row]): NamedRow => [`KONG_${name}`, row])
  const ofKind = (kind: Row['kind']) => variables.filter(([, row]) => row.kind === kind)
  const blocks = {
    settings: table('Variable | Setting', ofKind('setting')),
    guards: table('Variable | Reason and remedy', ofKind('guard')),
    differences: table('Variable | Difference', ofKind('difference')),
    'special directives': table(
      'Directive | Effect',
      Object.entries({ ...differingWorkerDirectives, ...differingStreamDirectives }),
    ),
    unneeded: table('Variable | Reason', ofKind('unneeded')),
    directives: table('Directive | Setting', Object.entries(proxyDirectives)),
    'other directives': table('Directive | Effect', Object.entries(commonDirectives)),
  }
  return Object.entries(blocks).reduce((filled, [name, text]) => fillBlock(filled, name, text), page)
}

/** Names with the same text share a line. */
function table(head: string, named: readonly NamedRow[]): string {
  const lines = [...Map.groupBy(named, ([, row]) => describe(row))].map(
    ([text, group]) => `| ${inCode(group.map(([name]) => name))} | ${text} |`,
  )
  return [`| ${head} |`, '|---|---|', ...lines].join('\n')
}

function describe({ settings, help }: Row): string {
  return [inCode(settings), help].filter((text) => text !== '').join('. ')
}

function inCode(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ')
}
