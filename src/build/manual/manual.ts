// Replaces dist/manual with the manual as a static site. docs/internals/building.md describes it.
import { globSync } from 'node:fs'
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { dirname, extname, join, posix, sep } from 'node:path'
import { build } from 'esbuild'
import { licencesOf } from '../licences.ts'
import { escapeHtml } from './html.ts'
import { layOut } from './layout.ts'
import { type Page, parsePage } from './page.ts'
import { sidebarOf } from './sidebar.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const docs = join(root, 'docs')
const site = join(root, 'dist', 'manual')

const { version } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8'))
const paths = globSync('**/*.md', { cwd: docs, exclude: ['internals'] })
const pages = await Promise.all(paths.sort().map(readPage))
// Only linked files are published, since docs/deploy can hold a user's .env.
const files = [...new Set(pages.flatMap(({ files }) => files))]
const listings = await Promise.all(files.map(readListing))
const sidebar = sidebarOf(await readFile(join(docs, 'README.md'), 'utf8'), pages)

await rm(site, { recursive: true, force: true })
await Promise.all([...pages, ...listings].map((page) => write(page.url, layOut(page, sidebar, version))))
for (const path of [...files, ...pages.flatMap(({ pictures }) => pictures)])
  await cp(join(docs, path), join(site, path))
await writeSections()
// `npm run setup` takes the licences as the sign of a complete build, so they come last.
await write('licenses.txt', await licencesOf(root, await writeAssets()))

async function readPage(path: string): Promise<Page> {
  return parsePage(path.replaceAll(sep, posix.sep), await readFile(join(docs, path), 'utf8'))
}

/** Builds a page for a file such as deploy/alerts.yml, with a link that downloads the file itself. */
async function readListing(path: string): Promise<Page> {
  const text = await readFile(join(docs, path), 'utf8')
  const page = parsePage(path, `# docs/${path}\n\n~~~~${extname(path).slice(1)}\n${text}\n~~~~`)
  const name = escapeHtml(posix.basename(path))
  const link = `<p><a href="${name}" download>Download ${name}</a></p>`
  return { ...page, html: page.html.replace('<pre', `${link}\n<pre`) }
}

/** The texts for the search are a script, because a page that is opened from disk cannot fetch JSON. */
function writeSections(): Promise<void> {
  const labels = Map.groupBy(
    sidebar.flatMap(({ links }) => links),
    ({ url }) => url,
  )
  const sections = pages
    .filter(({ url }) => url !== 'index.html')
    .flatMap(({ sections }) => sections)
    .map((section) => ({
      ...section,
      label: labels
        .get(section.url)
        ?.map(({ keywords }) => keywords)
        .join(' '),
    }))
  return write('sections.js', `var manualSections = ${JSON.stringify(sections)}\n`)
}

/** Returns the files that the script and the styles were built from. */
async function writeAssets(): Promise<string[]> {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['site.ts', 'site.css', 'icon.svg'].map((name) => `src/build/manual/browser/${name}`),
    loader: { '.svg': 'copy' },
    outdir: site,
    bundle: true,
    minify: true,
    target: 'es2022',
    preserveSymlinks: true,
    metafile: true,
  })
  return Object.keys(metafile.inputs)
}

async function write(path: string, text: string): Promise<void> {
  await mkdir(dirname(join(site, path)), { recursive: true })
  await writeFile(join(site, path), text)
}
