// Configuration files for leak tests. They have the secret marker (marked-secrets.ts) in every field that the
// history masks, and in variables.
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { markedEntities, markedPlugins } from '../../system/keyring/marked-entities.ts'
import { marker } from './marked-secrets.ts'

const variable = (name: string) => `\${{ env "DECK_${name}" }}`

/** Unlike JSON, YAML needs no escapes for the quotes of a placeholder. */
function fileOf(lists: JsonObject): string {
  const options = { defaultStringType: 'QUOTE_SINGLE', lineWidth: 0, aliasDuplicateObjects: false } as const
  return stringify({ _format_version: '3.0', ...lists }, options)
}

/** Each release has other secrets in the same entities. */
export function markedVariables(release: number, url: string): Record<string, string> {
  return {
    DECK_TOKEN: `${marker}-token-${release}`,
    DECK_URL: `${url}/${marker}-${release}`,
    DECK_NAME: `${marker}-name`,
  }
}

/** The route `/open` has only request-transformer, so its requests reach the service. */
export function markedRelease(release: number, url: string): string {
  const marking = { word: `${marker}-${release}`, url }
  const sameIds = markedEntities({ word: 'ids', url })
  const lists = Object.entries(markedEntities(marking)).map(([kind, rows]) => {
    const kept = (sameIds[kind] ?? []).map((row) =>
      Object.entries(row).filter(([name]) => identities.has(name)),
    )
    return [
      kind,
      rows.map((row, i) =>
        kind === 'keys' ? sameIds.keys?.[i] : { ...row, ...Object.fromEntries(kept[i] ?? []) },
      ),
    ]
  })
  const { config } = markedPlugins('gateway_plugins', marking).find(
    ({ name }) => name === 'request-transformer',
  ) as JsonObject
  const add = {
    headers: [`Authorization:Bearer ${variable('TOKEN')}`, 'X-Same:1'],
    querystring: [`own:${marking.word}`],
  }
  const plugins = [{ name: 'request-transformer', config: { ...(config as JsonObject), add } }]
  const file = Object.fromEntries(lists)
  file.services.push({ name: 'open', url, routes: [{ name: 'open', paths: ['/open'], plugins }] })
  return fileOf(file)
}

const identities = new Set(['id', 'name', 'username', 'client_id', 'host', 'consumer', 'service'])

/** Has variables in fields that are not normally secret, and a warning that quotes one. */
export const filledFile = fileOf({
  services: [
    {
      name: `by-${variable('NAME')}`,
      url: variable('URL'),
      tags: [variable('TOKEN')],
      routes: [
        {
          name: 'filled',
          paths: [`/${variable('TOKEN')}/.*`],
          headers: { 'x-key': [variable('TOKEN')], [variable('NAME')]: ['1'] },
        },
      ],
    },
  ],
})

/** An invalid file. Its errors quote a variable, and secrets that are written in the file itself. */
export const invalidFile = fileOf({
  services: [{ name: 'faulty', host: 'a.test', port: variable('TOKEN'), path: `x${variable('TOKEN')}` }],
  plugins: [
    { name: 'request-transformer', config: { add: { headers: [`X-Key:${marker}$(`], body: `a:${marker}` } } },
  ],
})
