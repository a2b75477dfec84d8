// Output of `troop dev`: a live table on a terminal, otherwise a line for each change.

import { agoCell, countCell, durationCell, statusCell } from './cells.ts'
import type { DevScreen } from './dev/dev.ts'
import { LiveLines } from './live-lines.ts'
import { type Paint, paintFor } from './printer.ts'
import { type Column, tableLines, unknownCell } from './table.ts'

export type NodeView = Parameters<DevScreen['show']>[0][number]

export function devScreen(stream: NodeJS.WriteStream): DevScreen {
  return stream.isTTY ? new TerminalScreen(stream) : new PlainScreen(stream)
}

export class TerminalScreen implements DevScreen {
  readonly #lines: LiveLines
  readonly #paint: Paint

  constructor(terminal: NodeJS.WriteStream) {
    this.#lines = new LiveLines(terminal)
    this.#paint = paintFor(terminal)
  }

  print(line: string): void {
    this.#lines.print(line)
  }

  show(nodes: readonly NodeView[]): void {
    this.#lines.show(nodes.length === 0 ? [] : ['', ...tableLines(nodes, columns(this.#paint))])
  }
}

/** Fits into 80 columns. All ports are on the loopback interface. */
function columns(paint: Paint): Column<NodeView>[] {
  const portOf = (url: string) => (url ? `:${new URL(url).port}` : unknownCell)
  return [
    { title: 'node', cell: ({ number }) => String(number) },
    { title: 'proxy', cell: ({ proxy }) => portOf(proxy) },
    { title: 'admin', cell: ({ admin }) => portOf(admin) },
    { title: 'process', cell: ({ pid }) => countCell(pid) },
    { title: 'status', cell: ({ status }) => statusCell(status ?? unknownCell, paint) },
    { title: 'applied', cell: ({ applied }) => countCell(applied), align: 'right' },
    { title: 'lag', cell: ({ lag }) => countCell(lag), align: 'right' },
    { title: 'last change', cell: ({ change }) => agoCell(change?.agoMs) },
    {
      title: 'came by',
      cell: ({ change }) => (change ? `${change.path} ${durationCell(change.tookMs)}` : unknownCell),
    },
  ]
}

export class PlainScreen implements DevScreen {
  readonly #stream: NodeJS.WritableStream
  /** Last printed state by node number. */
  readonly #shown = new Map<number, string>()

  constructor(stream: NodeJS.WritableStream) {
    this.#stream = stream
  }

  print(line: string): void {
    this.#stream.write(`${line}\n`)
  }

  show(nodes: readonly NodeView[]): void {
    for (const { number, pid, status, applied, lag, change } of nodes) {
      const state = [
        status ?? 'not known',
        pid === undefined ? 'no process' : `process ${pid}`,
        `applied ${countCell(applied)}`,
        `lag ${countCell(lag)}`,
      ].join(', ')
      if (this.#shown.get(number) === state) continue
      this.#shown.set(number, state)
      this.print(`node ${number}: ${state}${change ? `, ${change.path} ${durationCell(change.tookMs)}` : ''}`)
    }
  }
}
