// The cases of transparency.test.ts whose programs take long to install: tus, WebDAV, S3 and a registry.
import { buildGoProgram } from '../../support/programs/go-program.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { requirePython } from '../../support/programs/python.ts'
import { compareWays } from './comparison.ts'
import { gatewaysOf, setUp, startNode } from './gateways.ts'
import { registryCases } from './registry-cases.ts'
import { s3Cases } from './s3-cases.ts'
import { tusCases } from './tus-cases.ts'
import { webdavCases } from './webdav-cases.ts'

const topics = {
  tusd: tusCases,
  WebDAV: webdavCases,
  'boto3 and rclone': s3Cases,
  'skopeo and a registry': registryCases,
}

describe('storage protocols through a node with default settings, compared with nginx', function () {
  compareWays(this, topics, startWays)
})

async function startWays(context: Mocha.Context, stack: AsyncDisposableStack) {
  for (const program of ['nginx', 'rclone', 'docker-registry', 'skopeo']) requireProgram(context, program)
  const python = requirePython(context, 'boto3')
  const setup = await setUp(context, stack)
  for (const name of ['tusd', 'webdav']) await buildGoProgram(requireProgram(context, 'go'), name, setup.dir)
  const gateways = gatewaysOf(setup, await startNode(setup))
  return Object.values(gateways).map((gateway) => ({ ...gateway, python }))
}
