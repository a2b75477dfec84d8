// The entry point of a child process that runs simulation seeds (see crew.ts). It runs the blocks that it
// receives, one after the other, until no more arrive.
import { ownResourceUsage, type Reply } from './crew.ts'
import { type Block, runBlock } from './tally.ts'

process.on('message', async (block: Block) => {
  const sum = await runBlock(block)
  process.send?.({ sum, used: ownResourceUsage() } satisfies Reply)
})
