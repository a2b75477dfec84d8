// The frame around each page. All URLs are relative, so the site works below any path, and from disk.
import { escapeHtml } from './html.ts'
import type { Page } from './page.ts'
import type { LinkGroup } from './sidebar.ts'

export function layOut(page: Page, sidebar: readonly LinkGroup[], version: string): string {
  const root = rootFrom(page)
  const chapters = [...Map.groupBy(sidebar, ({ chapter }) => chapter)].map(
    ([chapter, groups]) => `<p>${escapeHtml(chapter)}</p>${groups.map((one) => groupOf(one, page)).join('')}`,
  )
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${escapeHtml(page.title)} · Troop ${version}</title>
<link rel="icon" href="${root}icon.svg">
<link rel="stylesheet" href="${root}site.css">
<script defer src="${root}site.js"></script>
<header>
<a class="skip" href="#Content">Skip to content</a>
<a class="name" href="${root}index.html">Troop <span>${version}</span></a>
<form role="search"><input type="search" aria-label="Search the manual" placeholder="Search" autocomplete="off" autocapitalize="off" spellcheck="false"></form>
<button type="button" aria-expanded="false">Menu</button>
</header>
<div class="columns">
<nav class="sidebar" aria-label="Manual">${chapters.join('\n')}</nav>
<main id="Content" tabindex="-1">
<div class="results" hidden><h1>Search</h1><p role="status"></p><ol></ol></div>
<article>${page.html}</article>
</main>
${outlineOf(page)}
</div>
`
}

function rootFrom({ url }: Page): string {
  return '../'.repeat(url.split('/').length - 1)
}

function groupOf({ chapter, title, links }: LinkGroup, page: Page): string {
  const items = links.map(({ url, label }) => {
    const mark = url === page.url ? ' aria-current="page"' : ''
    return `<li><a href="${rootFrom(page)}${url}"${mark}>${escapeHtml(label)}</a>`
  })
  const list = `<ul>${items.join('')}</ul>`
  if (title === chapter) return list
  const isOpen = links.some(({ url }) => url === page.url)
  return `<details${isOpen ? ' open' : ''}><summary>${escapeHtml(title)}</summary>${list}</details>`
}

function outlineOf({ url: pageUrl, sections }: Page): string {
  const items = sections
    .filter(({ depth }) => depth === 2 || depth === 3)
    .map(
      ({ url, heading, depth }) =>
        `<li class="depth-${depth}"><a href="${url.slice(pageUrl.length)}">${escapeHtml(heading)}</a>`,
    )
  if (items.length < 2) return ''
  return `<nav class="outline" aria-label="On this page"><p>On this page</p><ul>${items.join('')}</ul></nav>`
}
