// A program that writes lines to its standard streams as a node does, and reports its progress on descriptor
// 3. Arguments: `wait` or `stop`, for its action while its reader lags, and optionally a user id to take.
import { spawnSync } from 'node:child_process'
import { fstatSync, writeSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { type Logger, openLog, silentLogger } from '../../../src/base/logs/logger.ts'
import { loadPino } from '../../../src/base/packages.ts'
import { LogWriter } from '../../../src/plugins/kit/logging/log-writer.ts'

export const rounds = 200

/** The longest line exceeds the size that a pipe takes atomically. */
export const requestLines = [10, 200, 5000].map((length) => 'r'.repeat(length))

async function main(mode: string | undefined, user: string | undefined): Promise<void> {
  // The other user may be unable to read the packages.
  loadPino()
  if (user) process.setuid?.(Number(user))
  const log = openLog('/dev/stdout')
  const logger: Logger = {
    ...silentLogger,
    error: (_, fields) => writeSync(3, `dropped ${fields?.dropped}\n`),
  }
  // A stop must give up soon on a reader that never reads.
  const clock = mode === 'stop' ? { ...systemClock, sleep: async () => {} } : systemClock
  const writer = new LogWriter({ clock, logger }, log)
  // This makes the descriptors blocking.
  spawnSync('true', { stdio: 'inherit' })
  for (let round = 0; round < rounds; round++) {
    const path = round % 2 === 0 ? '/dev/stdout' : '/dev/stderr'
    writer.write({ path }, Buffer.from(`${requestLines.join('\n')}\n`))
    log.logger.info('own')
  }
  // No callback of the thread pool has run yet.
  writeSync(3, `written ${fstatSync(1).size}\n`)
  await stat('/')
  writeSync(3, 'queued\n')
  while (mode === 'wait' && !log.sink.isEmpty) await log.flush()
  await writer.stop()
}

if (import.meta.main) await main(process.argv[2], process.argv[3])
