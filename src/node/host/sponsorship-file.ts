// Stores the data planes that this node sponsors (vouches for while they cannot register during an outage).
// The file is next to the node's name file, since the obligation applies to every later run with that name,
// whether it keeps a local copy or not.
import { readFile, rename, rm, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { z } from 'zod'
import { ifExists } from '../../base/os/if-exists.ts'
import { syncFolder } from '../../base/os/sync-folder.ts'
import type { SponsorshipStorage } from '../../cluster/membership/sponsorships.ts'
import { WorkingDirUnusable } from './errors.ts'

/** On-disk format: fields may only be added. `life` is the generation of a registration. */
const sponsorships = z.array(
  z.object({
    identity: z.object({
      name: z.string(),
      address: z.string(),
      version: z.string(),
      ttlSeconds: z.number(),
      refusesAfterMs: z.number().nullable(),
    }),
    life: z.int().optional(),
  }),
)

export function sponsorshipFile(path: string): SponsorshipStorage {
  return {
    async read() {
      try {
        return sponsorships.parse(JSON.parse((await ifExists(readFile(path, 'utf8'))) ?? '[]'))
      } catch (error) {
        const problem = `has an unreadable list of sponsored data planes: once they are registered or gone, delete ${path}`
        throw new WorkingDirUnusable(dirname(path), problem, error)
      }
    },
    async write(all) {
      if (all.length === 0) return rm(path, { force: true })
      await writeFile(`${path}.new`, JSON.stringify(all), { flush: true })
      await rename(`${path}.new`, path)
      await syncFolder(dirname(path))
    },
  }
}
