// Checks the repository's conventions for structure, style and documentation against its files.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { expect } from 'chai'
import { parse } from 'yaml'
import {
  coreMigrations,
  datastoreMigrations,
  gatewayMigrations,
  requirements,
} from '../../migrations/migrations.ts'
import { isOlderVersion } from '../../src/base/version-order.ts'
import { features } from '../../src/features/features.ts'
import { gatewayPlugins } from '../../src/plugins/shipped/plugins.ts'
import { settingsList } from '../../src/settings/settings.ts'
import { compareLines, countCodeLines, readReleasedLines } from './code-lines.ts'
import { findMistakes } from './compatibility/declarations.ts'
import { loadEntities, readReleasedList } from './compatibility/field-list.ts'
import { ignorableChanges } from './compatibility/ignorable-changes.ts'
import {
  type ImportRule,
  topFolders,
  validateLayers,
  validatePlugins,
  validateSubfolders,
  validateTopFolders,
} from './layers.ts'
import { generatedPages } from './manual/docs.ts'
import { pluginLink } from './manual/plugin-tables.ts'
import { publicMembers, undocumented } from './manual/public-members.ts'
import { selfExplainingCodes } from './manual/self-explaining-codes.ts'
import { lastRelease } from './node/released-checkout.ts'
import { readSources, root, type Source, version, withoutComments } from './sources.ts'
import { linesWithSpreadLiterals } from './spread-literals.ts'

const sources = readSources('src', 'commands', 'migrations')
const allCode = [...sources, ...readSources('test', 'docs/examples')]

describe('the repository', () => {
  after(() => console.log(`\n\n${compareLines(countCodeLines(sources))}`))

  it('has the line counts of the last release', () => {
    expect(readReleasedLines().version, 'run "npm run released-lines"').to.equal(lastRelease.version)
  })

  it('has exactly the documented folders in src, and each imports only from earlier ones', () => {
    expect(readdirSync(join(root, 'src')).filter((name) => !name.includes('.'))).to.have.members(topFolders)
    expect(wrongImports(validateTopFolders)).to.deep.equal([])
  })

  it('names the file of each migration after its module and its key', () => {
    const modules = { core: coreMigrations, datastore: datastoreMigrations, gateway: gatewayMigrations }
    for (const [module, migrations] of Object.entries(modules)) {
      const numbered = readdirSync(join(root, 'migrations', module)).filter((name) => /^\d/.test(name))
      expect(numbered).to.have.members(Object.keys(migrations).map((key) => `${key}.ts`))
    }
  })

  it('has no code that was to stay only until this version', () => {
    const expired = sources.flatMap(({ path, text }) =>
      [...text.matchAll(/until[\s/*]+(\d+\.\d+\.\d+)/gi)]
        .filter(([, until]) => !isOlderVersion(version, String(until)))
        .map(([mark]) => `${path}: ${mark}`),
    )
    expect(expired).to.deep.equal([])
  })

  it('says what older nodes do with each new field, value and plugin ("Add a field" in contributing.md)', async () => {
    const released = readReleasedList()
    expect(released.version, 'run "npm run released-fields"').to.equal(lastRelease.version)
    const declarations = {
      version,
      entities: await loadEntities(root),
      ignorable: ignorableChanges,
      requirements,
    }
    expect(findMistakes(released, declarations)).to.deep.equal([])
  })

  it('imports across folders only as the layering table allows', () => {
    expect(wrongImports(validateLayers)).to.deep.equal([])
  })

  it('imports within a folder only from earlier subfolders', () => {
    expect(wrongImports(validateSubfolders)).to.deep.equal([])
  })

  it('lets no plugin import another', () => {
    expect(wrongImports(validatePlugins)).to.deep.equal([])
  })

  it('has only plugins in src/plugins/shipped, and only commands in commands', () => {
    const isStray = ({ path, text }: Source) =>
      /^src\/plugins\/shipped\/(?!plugins\.ts$)[^/]+$/.test(path) ||
      (/^commands\/(?!index\.ts$)/.test(path) && !/^export class \w+ extends \w+Command /m.test(text))
    expect(sources.filter(isStray).map(({ path }) => path)).to.deep.equal([])
  })

  it('lists each folder of src/features as a feature', () => {
    const folders = readdirSync(join(root, 'src/features')).filter((name) => !name.endsWith('.ts'))
    const listed = Object.keys(features).map((name) => name.replace(/[A-Z]/g, '-$&').toLowerCase())
    expect(listed).to.have.members(folders)
  })

  it('has no import cycle, type imports included', () => {
    expect(cycles(sources)).to.deep.equal([])
  })

  it('reads the clock and randomness only in src/base and in the clock of the Admin UI', () => {
    const forbidden =
      /\bDate\.now\b|\bnew Date\(\)|\bperformance\b|\bhrtime\b|\bset(Timeout|Interval|Immediate)\b|\bMath\.random\b|\brandom(UUID|Bytes|Int)\b|'node:timers/
    expect(
      linesWith(forbidden, (path) => !/^src\/(base\/|admin\/ui\/state\/clock)/.test(path)),
    ).to.deep.equal([])
  })

  it('has no side effects or mutable state at module level, such as a top-level let', () => {
    expect(linesWith(/^(export )?(let|var) /)).to.deep.equal([])
  })

  it('imports only types from node:http (src/base/http/http.ts explains why)', () => {
    expect(linesWith(/^import (?!type ).*'node:http'$/)).to.deep.equal([])
  })

  it('uses private Node APIs only in src/base/node-internals', () => {
    const isOutside = (path: string) => !path.startsWith('src/base/node-internals/')
    // Keys of declarative files and names in Lua begin with an underscore, too.
    const hasOwnUnderscores = (path: string) => /^src\/(admin\/declarative|plugins\/lua)\//.test(path)
    const privateMember = /[\w)\]?]\._[a-z]|\['_[a-z]\w*'\]|\breadonly _[a-z]|\bconst \{[^}]*\b_[a-z]/
    const otherAccess = [
      /\b_(handle|parent|peername|(read|writ)ableState)\b|\breadableFlowing(:| = )/,
      /\.(listeners|rawListeners)\(|\.removeAllListeners\((?!'(data|error)')/,
      /node:inspector|\b(executionAsyncResource|getOwnPropertySymbols|setFlagsFromString|process\.binding)\b/,
    ]
    expect(linesWith(privateMember, (path) => isOutside(path) && !hasOwnUnderscores(path))).to.deep.equal([])
    expect(otherAccess.flatMap((pattern) => linesWith(pattern, isOutside))).to.deep.equal([])
  })

  it('cites a test for each file of src/base/node-internals in its DESIGN.md', () => {
    const folder = 'src/base/node-internals'
    const page = read(`${folder}/DESIGN.md`)
    const listed = [...page.matchAll(/^\| `([\w-]+\.ts)` \|.*\.test\.ts`/gm)].map(([, file]) => file)
    expect(readdirSync(join(root, folder))).to.have.members(['DESIGN.md', ...listed])
    expect(missingTests(page.slice(page.indexOf('| File |')))).to.deep.equal([])
  })

  it('lists each file that parses untrusted JSON without reserving memory in src/base/parsing/DESIGN.md', () => {
    const parser = /\b(?:JSON\.parse|tryParse(?:Json|Exact|Object))\(|\)\.(?:json|formData)\(\)/
    const getsBodies = (path: string) => /^src\/(?:plugins|proxy|kong08|admin\/(?:server|kong3))\//.test(path)
    const reserving = new Set(linesWith(/\breserveToParse\(/).map((line) => line.split(':')[0]))
    const found = linesWith(parser, getsBodies)
      .map((line) => line.split(':')[0] as string)
      .filter((path) => !reserving.has(path))
    const [, section = ''] = read('src/base/parsing/DESIGN.md').split('## Parsers without a reservation')
    const listed = [...section.matchAll(/`([\w/-]+\.ts)`/g)].map(([, path]) => `src/${path}`)
    expect([...new Set(found)].sort()).to.deep.equal([...new Set(listed)].sort())
  })

  it('has no barrel files: every name is imported from the file that declares it', () => {
    const reexports = /^export (\*|(type )?\{[^}]*\}) from /
    expect(linesWith(reexports, (path) => path !== 'src/index.ts')).to.deep.equal([])
  })

  it('names files with nouns in kebab-case', () => {
    const paths = allCode.map(({ path }) => path)
    const wrong = paths.filter((path) => {
      const name = basename(path).replace(/(\.test)?\.tsx?$/, '')
      const isMigration = path.startsWith('migrations/') && /^\d{4}_[a-z0-9_]+$/.test(name)
      const isKebab = /^[a-z][a-z0-9]*(-[a-z0-9]+)*$/.test(name)
      return !(isMigration || isKebab) || /\b(utils?|helpers?|managers?|common)\b/.test(path)
    })
    expect(wrong).to.deep.equal([])
  })

  it('creates no index on the event log in a migration (migrations/log-indexes.ts explains why)', () => {
    const build =
      /\bindex\b[^`;]*?\bon\s+(only\s+)?"?events\b|\.on\('events'\)|alter table "?events\b[^`;]*\b(unique|primary key|exclude)\b/i
    const allowed = ['migrations/datastore/0003_history.ts', 'migrations/log-indexes.ts']
    const wrong = sources.filter(
      ({ path, text }) => !allowed.includes(path) && build.test(withoutComments(text)),
    )
    expect(wrong.map(({ path }) => path)).to.deep.equal([])
  })

  it('has no to-do comments', () => {
    expect(linesWith(/\b(TODO|FIXME|XXX)\b/, () => true, 'with comments')).to.deep.equal([])
  })

  it('keeps comments within the width of the formatter', () => {
    const { lineWidth } = JSON.parse(read('biome.json')).formatter
    // Biome reads the reason of a suppression from one line.
    const isTooLong = (line: string) => line.length > lineWidth && !line.includes('biome-ignore')
    expect(commentLinesWith(isTooLong)).to.deep.equal([])
  })

  it('puts each docstring tag at the start of a line', () => {
    expect(commentLinesWith((line) => /[^*\s] +@(param|returns|throws)\b/.test(line))).to.deep.equal([])
  })

  it('assigns no function literal to a request (test/system/memory/promotion-cases.ts explains why)', () => {
    expect(linesWith(/\b(request|response|incoming)\.\w+ = (async )?(\(.*=>|function)/)).to.deep.equal([])
  })

  it('never spreads an object or array literal', () => {
    expect(linesWithSpreadLiterals('f({ ...{ a: [1] }, b })\nf(...[a].map(g))\nf([...[a]])')).to.deep.equal([
      1, 3,
    ])
    const found = allCode.flatMap(({ path, text }) =>
      linesWithSpreadLiterals(text).map((line) => `${path}:${line}`),
    )
    expect(found).to.deep.equal([])
  })

  it('has only the allowed files and folders in its root', () => {
    const ignored = ['.git', 'node_modules', 'dist']
    const found = readdirSync(root).filter((name) => !ignored.includes(name) && !/\.(log|tgz)$/.test(name))
    expect(found.sort()).to.deep.equal(
      [
        '.ci',
        '.dockerignore',
        '.editorconfig',
        '.gitattributes',
        '.github',
        '.gitignore',
        '.mocharc.json',
        'CHANGELOG.md',
        'Dockerfile',
        'LICENSE',
        'README.md',
        'SECURITY.md',
        'biome.json',
        'commands',
        'docs',
        'migrations',
        'package-lock.json',
        'package.json',
        'src',
        'test',
        'tsconfig.json',
      ].sort(),
    )
  })

  it('explains every error code in docs/reference/errors.md or lists it as self-explaining, and no others', () => {
    const cells = [...read('docs/reference/errors.md').matchAll(/^\| ((?:`[a-z0-9-]+`(?:, )?)+) \|/gm)]
    const explained = cells
      .flatMap(([, cell = '']) => cell.replaceAll('`', '').split(', '))
      .concat(selfExplainingCodes)
    // A code that is built from a template, `upstream-${kind}`, is matched by its prefix.
    const raised = sources.flatMap(({ text }) =>
      [
        ...withoutComments(text).matchAll(/\b(?:super|new TroopError)\(\s*['`]([a-z][a-z0-9-]*)(['`]|\$\{)/g),
      ].map(([, code, end]) => ({ code: code as string, whole: end !== '${' })),
    )
    const same = (page: string | undefined, { code, whole }: { code: string; whole: boolean }) =>
      whole ? page === code : page?.startsWith(code)
    const missing = raised.filter((one) => !explained.some((page) => same(page, one)))
    const outdated = explained.filter((page) => !raised.some((one) => same(page, one)))
    expect({ missing: missing.map(({ code }) => code), outdated }).to.deep.equal({
      missing: [],
      outdated: [],
    })
  })

  it('quotes in the tables of docs/reference/errors.md only messages that exist in the code', () => {
    const page = read('docs/reference/errors.md')
    const texts = sources.map(({ text }) => text.replaceAll("\\'", "'")).join('\n')
    // A quote contains a space; `<…>` and numbers stand for values.
    const quotes = [...page.matchAll(/^\| (?:\d{3} )?(`[^|]* [^|]*`)[^|]* \|/gm)].flatMap(([, cell = '']) =>
      cell.split('`').filter((part, i) => i % 2 === 1 && part.includes(' ')),
    )
    const missing = quotes.filter((quote) => !quote.split(/<[^>]*>/).every((part) => texts.includes(part)))
    expect(quotes).to.not.be.empty
    expect(missing).to.deep.equal([])
  })

  it('cites existing tests for the weaknesses in test/weaknesses.md', () => {
    expect(missingTests(read('test/weaknesses.md'))).to.deep.equal([])
  })

  it('explains every setting in docs/reference/configuration.md', () => {
    const documented = read('docs/reference/configuration.md')
    const missing = settingsList.filter(([name]) => !documented.includes(`\`${name}\``))
    expect(missing.map(([name]) => name)).to.deep.equal([])
  })

  it('explains every plugin and its fields, including new ones whose text `npm run docs` leaves empty', () => {
    const overview = read('docs/reference/plugins.md')
    const incomplete = gatewayPlugins.filter(({ name }) => {
      const page = read(`docs/reference/${pluginLink(name).split('#')[0]}`)
      const hasText = /^# .*\n\n\w.*\n```yaml/s.test(page) && !page.includes('|  |')
      return !hasText || !overview.includes(`(${pluginLink(name)})`)
    })
    expect(incomplete.map(({ name }) => name)).to.deep.equal([])
    expect(overview).to.not.include('|  |')
  })

  it('documents each public member of the plugin interface in docs/reference/writing-plugins.md, in a chapter that mentions its type', () => {
    const members = publicMembers()
    expect(members.get('Plugin')).to.include('priority').and.not.include('isLua')
    const remedy = 'explain these members, or make them internal (see src/plugins/api/shipped.ts)'
    expect(undocumented(members, read('docs/reference/writing-plugins.md')), remedy).to.deep.equal([])
  })

  it('links only to pages and headings that exist', () => {
    expect(pages().flatMap(brokenLinks)).to.deep.equal([])
    const cited = allCode.flatMap(({ path, text }) =>
      [...text.matchAll(/\bdocs\/[\w/-]+\.md\b/g)].map(([page]) => ({ path, page })),
    )
    expect(cited.filter(({ page }) => !existsSync(join(root, page)))).to.deep.equal([])
  })

  it('gives each shipped alert a severity, a summary with its subject, and a link to the manual', () => {
    type Rule = { alert: string } & Record<'labels' | 'annotations', Record<string, string>>
    const groups: { rules: Rule[] }[] = parse(read('docs/deploy/alerts.yml')).groups
    for (const { alert, labels, annotations } of groups.flatMap(({ rules }) => rules)) {
      expect(labels.severity, alert).to.be.oneOf(['critical', 'warning'])
      expect(annotations.summary, alert).to.include('{{ $labels.')
      const [, page, heading] = /\/manual\/(.+)\.html(?:#(.+))?$/.exec(annotations.runbook_url ?? '') ?? []
      const headings = anchors(`docs/${page}.md`)
      expect(headings, `the runbook_url of ${alert}`).to.include(heading ?? headings[0])
    }
  })

  it('has no link that leads out of docs/, since the package lacks the sources and tests', () => {
    const leaving = pages()
      .filter((page) => page.startsWith('docs/'))
      .flatMap(linksOf)
      .filter(({ target }) => !target.startsWith('docs/'))
    expect(leaving.map(({ label }) => label)).to.deep.equal([])
  })

  it('never links from a packaged page to docs/internals, which is not in the package', () => {
    const links = pages()
      .filter((page) => !/^(docs\/internals|src|test)\//.test(page))
      .flatMap(linksOf)
      .filter(({ target }) => /^docs\/internals\//.test(target))
    expect(links.map(({ label }) => label)).to.deep.equal([])
  })

  for (const { path, make } of generatedPages) {
    it(`has an up-to-date ${path} (npm run docs generates it)`, () => {
      expect(read(path) === make(), 'as generated now').to.equal(true)
    })
  }
})

/** Returns `from → to: problem` for every import that breaks a rule. */
function wrongImports(validate: ImportRule): string[] {
  return sources.flatMap(({ path, imports }) =>
    imports.flatMap((imported) => {
      const fault = validate(path, imported)
      return fault === undefined ? [] : `${path} → ${imported.path}: ${fault}`
    }),
  )
}

/**
 * Returns the tests that a page cites, by a path in `test` and a part of the title, and that do not exist.
 */
function missingTests(page: string): string[] {
  const citations = [...page.matchAll(/`([\w/.-]+\.test\.ts)`(?: "([^"]+)")?/g)]
  expect(citations).to.not.be.empty
  const wrong = citations.filter(
    ([, path, name = '']) =>
      !read(`test/${path}`)
        .replaceAll("\\'", "'")
        .includes(name || 'describe('),
  )
  return wrong.map(([cited]) => cited)
}

/** Returns each import cycle once, as the list of its files. Uses a depth-first search. */
function cycles(all: readonly Source[]): string[] {
  const importsOf = new Map(all.map(({ path, imports }) => [path, imports.map((one) => one.path)]))
  const found: string[] = []
  const done = new Set<string>()
  const visit = (path: string, trail: readonly string[]) => {
    if (trail.includes(path)) {
      found.push([...trail.slice(trail.indexOf(path)), path].join(' → '))
      return
    }
    if (done.has(path)) return
    for (const next of importsOf.get(path) ?? []) visit(next, [...trail, path])
    done.add(path)
  }
  for (const { path } of all) visit(path, [])
  return found
}

/** Paths of all pages, from the root. */
function pages(): string[] {
  const below = ['docs', 'src', 'test'].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((path) => join(folder, path)),
  )
  return ['README.md', 'CHANGELOG.md', 'SECURITY.md', ...below.filter((path) => path.endsWith('.md'))]
}

function brokenLinks(page: string): string[] {
  return linksOf(page)
    .filter(
      ({ target, heading }) =>
        !existsSync(join(root, target)) || (heading !== undefined && !anchors(target).includes(heading)),
    )
    .map(({ label }) => label)
}

/** Returns the relative links of a page. Each `target` is a path from the root of the repository. */
function linksOf(page: string) {
  const text = read(page).replace(/```.*?```/gs, '')
  return [...text.matchAll(/\]\((?![a-z]+:)([^)#\s]*)(?:#([^)\s]+))?(?: "[^"]*")?\)/g)].map(
    ([link, path, heading]) => ({
      label: `${page}: ${link}`,
      target: path ? join(dirname(page), path) : page,
      heading,
    }),
  )
}

/** Returns the anchors that GitHub and npm generate for the headings of a page, and their aliases. */
function anchors(page: string): string[] {
  const headings = read(page)
    .replace(/```.*?```/gs, '')
    .matchAll(/^(?:#+ (.*)|<a id="([^"]+)"><\/a>)$/gm)
  return [...headings].map(
    ([, text = '', alias]) =>
      alias ??
      text
        .toLowerCase()
        .replace(/[^\p{L}\p{N}_ -]/gu, '')
        .replaceAll(' ', '-'),
  )
}

/** Returns `path:line: text` for every line that matches. */
function linesWith(
  pattern: RegExp,
  where: (path: string) => boolean = () => true,
  comments: 'with comments' | 'without comments' = 'without comments',
): string[] {
  return sources
    .filter(({ path }) => where(path))
    .flatMap(({ path, text }) =>
      (comments === 'with comments' ? text : withoutComments(text))
        .split('\n')
        .map((line, i) => ({ line, place: `${path}:${i + 1}` }))
        .filter(({ line }) => pattern.test(line))
        .map(({ line, place }) => `${place}: ${line.trim()}`),
    )
}

/** Returns `path:line` for every line that has only a comment, and that `isWrong` accepts. */
function commentLinesWith(isWrong: (line: string) => boolean): string[] {
  return allCode.flatMap(({ path, text }) =>
    text
      .split('\n')
      .flatMap((line, i) => (/^ *(\/\/|\/\*\*| \*) /.test(line) && isWrong(line) ? `${path}:${i + 1}` : [])),
  )
}

function read(path: string): string {
  try {
    return readFileSync(join(root, path), 'utf8')
  } catch {
    return ''
  }
}
