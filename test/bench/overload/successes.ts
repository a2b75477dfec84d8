// Counts with wrk how many requests get 200 in each second. Its clients never pause, also not after a 503 or
// a closed connection.
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { temporaryDirectory } from '../everyday/stage.ts'

/** The first and the last second of the clock are incomplete, and are left out. */
const script = `counts = {}
local threads = {}
setup = function(thread) table.insert(threads, thread) end
response = function(status)
  if status == 200 then counts[tostring(os.time())] = (counts[tostring(os.time())] or 0) + 1 end
end
done = function(summary)
  local counted, last = threads[1]:get("counts"), os.time() - 1
  for second = last - math.floor(summary.duration / 1e6) + 2, last do
    print("successes " .. (counted[tostring(second)] or 0))
  end
end`

export async function countSuccesses(
  port: number,
  path: string,
  clients: number,
  seconds: number,
): Promise<number[]> {
  await using releases = new AsyncDisposableStack()
  const file = join(await temporaryDirectory(releases), 'successes.lua')
  await writeFile(file, script)
  const url = `http://127.0.0.1:${port}${path}`
  const { stdout } = await promisify(execFile)('wrk', [
    '-t1',
    `-c${clients}`,
    `-d${seconds}s`,
    '-s',
    file,
    url,
  ])
  return [...stdout.matchAll(/^successes (\d+)$/gm)].map(([, count]) => Number(count))
}
