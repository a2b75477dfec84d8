// boto3, which sends `Expect: 100-continue`, and the S3 server of rclone, which checks the signatures.
import { mkdir, mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { runProgram } from '../../support/programs/run-program.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import type { Case, Gateway, PythonWay } from './case.ts'

type S3Case = Case<PythonWay>

const secret = 'right'

export const s3Cases: readonly S3Case[] = [
  { title: 'small, large, multipart and empty objects', run: store([1, 5e6, 30e6, 0], secret, 'equal') },
  { title: 'the early refusal of a wrong signature', run: store([7e6], 'wrong', 'SignatureDoesNotMatch') },
]

function store(sizes: readonly number[], usedSecret: string, outcome: string): S3Case['run'] {
  return async (way) => {
    const { origin, bucket } = await createBucket(way)
    const client = join(import.meta.dirname, '..', 'programs', 's3_client.py')
    const isolated = ['AWS_CONFIG_FILE=', 'AWS_SHARED_CREDENTIALS_FILE=', 'AWS_EC2_METADATA_DISABLED=true']
    const command = [way.python, client, origin, bucket, usedSecret, ...sizes.map(String)]
    expect(await runProgram('env', ...isolated, ...command)).equal(`${outcome}\n`.repeat(sizes.length))
  }
}

async function createBucket({ dir, stack, expose }: Gateway): Promise<{ origin: string; bucket: string }> {
  const folder = await mkdtemp(join(dir, 's3-'))
  const server = await ServerProcess.start('rclone', (port) => [
    'serve',
    's3',
    folder,
    `--addr=127.0.0.1:${port}`,
    `--auth-key=test,${secret}`,
    `--cache-dir=${folder}.cache`,
    '--config=',
  ])
  stack.defer(() => server.stop())
  const bucket = `bucket-${server.port}`
  await mkdir(join(folder, bucket))
  const origins = await expose(`/${bucket}/`, server.port)
  return { origin: origins['HTTP/1.1'], bucket }
}
