// Replaces the program in dist/ with a new bundle. The Admin UI (dist/page) and the manual stay, since other
// scripts build them.
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { writeBundle } from './bundle.ts'

const dist = join(import.meta.dirname, '..', '..', 'dist')

await mkdir(dist, { recursive: true })
for (const name of await readdir(dist))
  if (!['page', 'manual'].includes(name)) await rm(join(dist, name), { recursive: true })
await writeBundle(dist)
