// The link from the fields of a form to their table in the manual. It opens in a new tab, so the form stays
// open.
import type { Draft } from './draft.ts'

export function ManualLink({ draft: { kind, plugin } }: { readonly draft: Draft }) {
  // Only the manual knows which plugins have a page. Its list of plugins redirects to that page.
  const page = plugin ? `plugins.html?plugin=${encodeURIComponent(plugin)}` : `entities.html#${kind.entity}`
  return (
    <a href={`manual/reference/${page}`} target="_blank" rel="noopener">
      Field reference
    </a>
  )
}
