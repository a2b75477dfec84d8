// A node loads this with `--import`. One SIGURG starts a CPU profile of its worker, and the next writes it to
// the file BENCH_PROFILE.
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { isMainThread, type Worker } from 'node:worker_threads'

async function profile(worker: Worker): Promise<void> {
  await once(process, 'SIGURG')
  const handle = await worker.startCpuProfile()
  console.log('profile started')
  await once(process, 'SIGURG')
  await writeFile(process.env.BENCH_PROFILE as string, await handle.stop())
  console.log('profile written')
}

if (isMainThread)
  process.on('worker', (worker) => {
    if (worker.threadName === 'troop worker') void profile(worker)
  })
