// Starts the services in test/clients/programs/frameworks.
import { join } from 'node:path'
import { requireProgram, skipWithout } from '../../support/programs/program.ts'
import { requirePython } from '../../support/programs/python.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'

export type Framework = keyof typeof documentPaths

export const programs = join(import.meta.dirname, '..', 'programs', 'frameworks')

/** The path at which each service generates its OpenAPI document. */
export const documentPaths = { fastapi: '/openapi.json', django: '/schema', spring: '/v3/api-docs' }

export function requireFrameworksPython(context: Mocha.Context): string {
  return process.env.TEST_FRAMEWORKS_PYTHON ?? requirePython(context, 'fastapi, django, schemathesis')
}

export interface ServiceOptions {
  /** The only origin that the framework's CORS handling allows. */
  readonly corsOrigin: string
  readonly tempDir: string
}

export function startService(
  context: Mocha.Context,
  framework: Framework,
  { corsOrigin, tempDir }: ServiceOptions,
): Promise<ServerProcess> {
  const command =
    framework === 'spring' ? springCommand(context, tempDir) : uvicornCommand(context, framework)
  return ServerProcess.start('env', (port) => [`CORS_ORIGIN=${corsOrigin}`, ...command(port)])
}

function springCommand(context: Mocha.Context, tempDir: string): (port: number) => string[] {
  const jars = process.env.TEST_SPRING_JARS ?? skipWithout(context, 'TEST_SPRING_JARS')
  // The optimizing compiler would only slow the start.
  const options = ['-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', `-Djava.io.tmpdir=${tempDir}`]
  const java = [requireProgram(context, 'java'), ...options, '-cp', join(jars, '*')]
  const source = join(programs, 'spring', 'Shop.java')
  return (port) => [...java, source, '--server.address=127.0.0.1', `--server.port=${port}`]
}

function uvicornCommand(context: Mocha.Context, framework: Framework): (port: number) => string[] {
  const uvicorn = [requireFrameworksPython(context), '-B', '-m', 'uvicorn', '--no-access-log']
  return (port) => [...uvicorn, `${framework}_shop:app`, '--app-dir', programs, '--port', String(port)]
}
