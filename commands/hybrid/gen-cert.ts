import { resolve } from 'node:path'
import { Args, Flags } from '@oclif/core'
import { defaultDays, writeSharedPair } from '../../src/cli/shared-pair.ts'
import { TroopCommand } from '../../src/cli/troop-command.ts'

/** 100 years, for operators who effectively want no expiry. */
const maxDays = 36_525

export class HybridGenCert extends TroopCommand {
  static override summary = 'Generate a certificate for hybrid mode'
  static override description =
    'Copy both files to every control plane and data plane. Existing files are never overwritten.'
  static override args = {
    cert: Args.string({
      description: 'certificate file to create, for cluster_cert; defaults to cluster.crt',
      ignoreStdin: true,
    }),
    key: Args.string({
      description: 'key file to create, for cluster_cert_key; defaults to cluster.key',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    days: Flags.integer({
      char: 'd',
      helpValue: '<number>',
      description: 'number of days the certificate is valid',
      default: defaultDays,
      min: 1,
      max: maxDays,
    }),
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(HybridGenCert)
    const cert = resolve(this.callerDir, args.cert ?? 'cluster.crt')
    const key = resolve(this.callerDir, args.key ?? 'cluster.key')
    if ((args.cert !== undefined && args.key === undefined) || cert === key)
      this.error('Specify two different files, for the certificate and its key, or neither.')
    const expiresAt = await writeSharedPair(cert, key, flags.days)
    this.printer.line('ok', `Wrote a certificate that is valid until ${expiresAt.toISOString().slice(0, 10)}`)
    this.printLines([`cluster_cert: ${cert}`, `cluster_cert_key: ${key}`])
  }
}
