import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { TroopError } from '../../../../src/base/errors.ts'
import { LogThreshold } from '../../../../src/base/logs/log-threshold.ts'
import { openLog } from '../../../../src/base/logs/logger.ts'
import { workerLogger } from '../../../../src/node/workers/worker-logger.ts'

describe('the logger of a worker', () => {
  it('keeps type and code of an error, even if other fields can not be cloned', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'troop-log-'))
    try {
      const log = openLog(join(dir, 'log'))
      const logger = workerLogger((line) => {
        const { level, scope, message, fields } = structuredClone(line)
        log.logger.scope(scope)[level](message, fields)
      }, new LogThreshold('info'))
      class Refused extends TroopError {
        readonly socket = { close() {} }
      }
      const error = new Refused('upstream-invalid', 'it refused', { cause: new Error('no route') })
      logger.error('a request failed', { error })
      logger.error('a request failed', { error, act: () => undefined })
      log.flush()
      const lines = (await readFile(join(dir, 'log'), 'utf8')).trimEnd().split('\n')
      expect(lines).to.have.length(2)
      for (const line of lines) {
        const { err } = JSON.parse(line)
        expect(err).to.include({
          code: 'upstream-invalid',
          type: 'Refused',
          message: 'it refused: no route',
        })
        expect(err.stack).to.contain('worker-logger.test.ts')
      }
    } finally {
      await rm(dir, { recursive: true, force: true })
    }
  })
})
