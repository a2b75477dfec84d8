// Replaces the program in dist/ with a new bundle. The page stays, since `npm run build:page` builds it.
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { writeBundle } from './bundle.ts'

const dist = join(import.meta.dirname, '..', 'dist')

await mkdir(dist, { recursive: true })
for (const name of await readdir(dist)) if (name !== 'page') await rm(join(dist, name), { recursive: true })
await writeBundle(dist)
