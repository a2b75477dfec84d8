// The first step to a new plugin: all plugins in groups, each with its purpose.
import { groupPlugins } from '../forms/plugin-groups.ts'
import { readOfferedPlugins } from '../forms/schema.ts'
import { Pending, Section, ViewHeading } from '../parts/view-heading.tsx'
import { useLoad } from '../state/loading.ts'
import { currentLocation, hrefWith } from '../state/page-location.ts'

export function PluginChoice() {
  const { data, error } = useLoad(
    () =>
      readOfferedPlugins(['consumer', 'consumer_group'].some((name) => name in currentLocation.peek().query)),
    [],
  )
  if (!data) return <Pending error={error} what="The list of plugins" />
  return (
    <>
      <ViewHeading headline="Choose a plugin" />
      {groupPlugins(data).map(({ title, plugins }) => (
        <Section key={title} title={title}>
          <ul class="choices">
            {plugins.map(({ name, purpose }) => (
              <li key={name}>
                <a data-row href={hrefWith({ name })}>
                  {name}
                </a>
                <p class="soft">{purpose}</p>
              </li>
            ))}
          </ul>
        </Section>
      ))}
    </>
  )
}
