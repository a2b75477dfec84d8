import { Flags } from '@oclif/core'
import { contentsOf, nameAll, readFiles } from '../../src/admin/declarative/reading/input-files.ts'
import { splitList } from '../../src/base/list.ts'
import { ApplyingCommand, applyFlags } from '../../src/cli/config/applying-command.ts'
import { watchFlags } from '../../src/cli/config/change-watch.ts'
import { filesArgument } from '../../src/cli/config/input-files.ts'
import { durationFlag } from '../../src/cli/timeout-flag.ts'
import { showSecretsFlag } from '../../src/cli/troop-command.ts'
import type { ConfigurationRequest } from '../../src/reports/configuration-change.ts'
import { shadowMs } from '../../src/reports/shadow-report.ts'

const shadowChoice = (effect: string) =>
  Flags.boolean({ dependsOn: ['shadow'], description: `with --shadow, ${effect}` })

export class ConfigApply extends ApplyingCommand {
  static override summary = 'Make the gateway what a file says, on all nodes at once'
  static override description =
    'Shows what changes, asks before it deletes, and writes everything or nothing. Without --prune and --tags it deletes nothing.'
  static override examples = [
    'troop config apply kong.yml',
    'troop config apply kong.yml --prune --dry-run',
    'troop config apply team-a/ --tags team-a --yes',
    'troop config apply kong.yml --shadow 30s --watch 60s',
  ]
  static override args = { files: filesArgument }
  static override flags = {
    prune: Flags.boolean({ description: 'the files are all there is: delete the rest' }),
    tags: Flags.string({ helpValue: '<a,b>', description: 'the files manage what has all these tags' }),
    'skip-unknown': Flags.boolean({ description: 'leave out plugins and entities that this gateway lacks' }),
    env: Flags.boolean({ description: 'fill $X from the environment, also in braces' }),
    'planned-at': Flags.integer({
      helpValue: '<change number>',
      description: 'refuse if a touched entity has changed since a plan with this position in --json',
      min: 0,
    }),
    shadow: durationFlag('first compare live requests with the plan for this long, e.g. 30s', shadowMs),
    'allow-guard-changes': shadowChoice('accept changed and removed security plugins'),
    'allow-unjudged': shadowChoice('accept changes that may refuse requests and cannot be tried'),
    strict: shadowChoice('also stop if an address, a path or a header would differ'),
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
    await this.apply(await this.findAdmin(flags), request, nameAll(files), flags)
  }
}
