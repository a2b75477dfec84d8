// Troop's Docker image sets KONG_PREFIX to /var/lib/troop, where its users mount their volumes. A Compose
// file written for Kong expects Kong's default prefix instead. This file detects the cases in which only
// Kong's prefix can be intended.
import { access, constants, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { codeOf } from '../../base/errors.ts'
import { lockHolder } from '../../base/os/container-lock.ts'

export const imagePrefix = '/var/lib/troop'

export const kongDefaultPrefix = '/usr/local/kong'

/**
 * True if the image's prefix is part of a read-only root file system, or if `kong start -p` has started a
 * node in `kongPrefix`.
 */
export async function prefersKongPrefix(kongPrefix: string): Promise<boolean> {
  // A volume that has data or the wrong owner must stay an error, or the node would start without its data.
  if ((await writeErrorCodeOf(imagePrefix)) === 'EROFS' && (await isEmpty(imagePrefix)))
    return (await writeErrorCodeOf(kongPrefix)) !== 'EROFS'
  return (await hasNode(kongPrefix)) && !(await hasNode(imagePrefix))
}

function writeErrorCodeOf(dir: string): Promise<unknown> {
  return access(dir, constants.W_OK).catch(codeOf)
}

async function isEmpty(dir: string): Promise<boolean> {
  return (await readdir(dir).catch(() => undefined))?.length === 0
}

/**
 * A node of another container does not count, since several containers may share a volume on Kong's prefix.
 */
async function hasNode(dir: string): Promise<boolean> {
  const holder = await lockHolder(join(dir, 'troop.lock')).catch(() => undefined)
  return holder?.sharesPids === true
}
