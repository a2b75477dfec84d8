import { Flags } from '@oclif/core'
import { contentsOf, describeFiles, readFiles } from '../../src/admin/declarative/reading/input-files.ts'
import { splitList } from '../../src/base/list.ts'
import { ApplyingCommand, applyFlags } from '../../src/cli/config/applying-command.ts'
import { watchFlags } from '../../src/cli/config/change-watch.ts'
import { filesArgument } from '../../src/cli/config/input-files.ts'
import { durationFlag } from '../../src/cli/timeout-flag.ts'
import { showSecretsFlag } from '../../src/cli/troop-command.ts'
import type { ConfigurationRequest } from '../../src/reports/configuration-change.ts'
import { shadowMs } from '../../src/reports/shadow-report.ts'

const shadowOptionFlag = (effect: string) =>
  Flags.boolean({ dependsOn: ['shadow'], description: `with --shadow, ${effect}` })

export class ConfigApply extends ApplyingCommand {
  static override summary = 'Apply a configuration file to the cluster'
  static override description =
    'Shows the planned changes, asks for confirmation before deleting anything, and applies all ' +
    'changes in a single transaction. Nothing is deleted unless you pass --prune or --tags.'
  static override examples = [
    'troop config apply kong.yml',
    'troop config apply kong.yml --prune --dry-run',
    'troop config apply team-a/ --tags team-a --yes',
    'troop config apply kong.yml --shadow 30s --watch 60s',
  ]
  static override args = { files: filesArgument }
  static override flags = {
    prune: Flags.boolean({ description: 'delete entities that are not in the files' }),
    tags: Flags.string({ helpValue: '<a,b>', description: 'only manage entities with all of these tags' }),
    'skip-unknown': Flags.boolean({
      description: 'skip plugins and entities that this gateway does not support',
    }),
    env: Flags.boolean({ description: 'expand environment variables such as $X, with or without braces' }),
    'planned-at': Flags.integer({
      helpValue: '<change number>',
      description:
        "fail if an affected entity has changed since this change number (the position in a plan's " +
        '--json output)',
      min: 0,
    }),
    shadow: durationFlag(
      'test the plan against live requests for this long before applying it, e.g. 30s',
      shadowMs,
    ),
    'allow-guard-changes': shadowOptionFlag('allow security plugins to be changed or removed'),
    'allow-unjudged': shadowOptionFlag('allow changes that might reject requests but cannot be tested'),
    strict: shadowOptionFlag('also stop if an address, path or header would change'),
    'show-secrets': showSecretsFlag,
    ...watchFlags,
    ...applyFlags,
  }

  override async run(): Promise<void> {
    this.printsJsonErrors = this.argv.includes('--json')
    const { args, flags } = await this.parse(ConfigApply)
    const files = await readFiles(args.files, this.callerDir)
    const request: Partial<ConfigurationRequest> = {
      ...contentsOf(files, flags.env),
      prune: flags.prune,
      tags: splitList(flags.tags ?? ''),
      skip_unknown: flags['skip-unknown'],
    }
    await this.apply(await this.findAdmin(flags), request, describeFiles(files), flags)
  }
}
