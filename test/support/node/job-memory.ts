// A `JobMemory` for tests, as in a node with enough free memory for any job.
import { systemClock } from '../../../src/base/clock.ts'
import { JobMemory } from '../../../src/features/config-files/job-memory.ts'
import { ManualClock } from '../base/manual-clock.ts'
import { ScriptedMemory } from '../base/scripted-memory.ts'

export function ampleJobMemory(): JobMemory {
  const memory = new ScriptedMemory(new ManualClock())
  memory.next.limitBytes = Number.POSITIVE_INFINITY
  return new JobMemory(memory, systemClock)
}
