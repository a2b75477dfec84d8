// The module `resty.template`, for templates that are given as strings. Files, includes, blocks and layouts
// raise an error.
import { LuaFault } from '../runtime/errors.ts'
import type { LuaLibrary } from '../runtime/library.ts'
import { stringArgument } from '../runtime/values.ts'

const closers: Readonly<Record<string, string>> = {
  '{{': '}}',
  '{*': '*}',
  '{%': '%}',
  '{#': '#}',
  '{(': ')}',
  '{[': ']}',
  '{-': '-}',
}

export const restyTemplate: LuaLibrary<unknown> = {
  name: 'resty.template',
  kind: 'module',
  names: ['caching', 'compile', 'compile_string', 'escape', 'output', 'process', 'process_string'],
  internals: { translate: (_, view) => translate(stringArgument(view, 1, 'compile')) },
  source: `
local M, host = ...
local entities = { ['&'] = '&amp;', ['<'] = '&lt;', ['>'] = '&gt;', ['"'] = '&quot;', ["'"] = '&#39;', ['/'] = '&#47;' }
entities['{'], entities['}'] = '&#123;', '&#125;'

-- A template is usually part of a configuration, so it must not get a plugin's rights through require, load or
-- os.getenv, and it gets the tables of snippets. It lacks kong.vault, since its text can also come from a request.
local snippets = host.snippet_globals()
local globals = { os = { clock = os.clock, date = os.date, difftime = os.difftime, time = os.time } }
for name in ([[assert error ipairs math next ngx pairs pcall select string table tonumber tostring type unpack]]):gmatch('%w+') do
  globals[name] = snippets[name]
end
globals.kong = setmetatable({}, {
  __index = function(_, name)
    if name ~= 'vault' then return snippets.kong[name] end
  end,
})
for _, name in ipairs({ 'require', 'load', 'loadstring' }) do
  globals[name] = function() error('a template cannot call ' .. name .. ' in Troop') end
end

function M.output(value)
  while type(value) == 'function' do value = value() end
  if value == nil or value == host.null then return '' end
  return tostring(value)
end

-- Without its braces, a value cannot become code if the output is rendered again.
function M.escape(value, escapes_braces)
  if type(value) ~= 'string' then return M.output(value) end
  return (value:gsub(escapes_braces and '[&<>"\\'/{}]' or '[&<>"\\'/]', entities))
end

local function render(code, context)
  local parts = {}
  local function echo(...)
    for index = 1, select('#', ...) do parts[#parts + 1] = tostring((select(index, ...))) end
  end
  local names = setmetatable({ context = context, echo = echo }, {
    __index = function(_, name) return context[name] or globals[name] end,
  })
  code(names, echo, M.escape, M.output)
  if rawget(names, 'layout') then error('resty.template has no layouts in Troop') end
  return table.concat(parts)
end

-- The collector empties this cache, so templates that a request makes cannot fill the memory.
local compiled = setmetatable({}, { __mode = 'v' })

function M.compile(view)
  local cached = compiled[view]
  if cached then return cached, true end
  local code, fault = host.compile(host.translate(view), 'template')
  if not code then error(fault) end
  local function template(context) return render(code, context or {}) end
  compiled[view] = template
  return template, false
end

function M.process(view, context) return M.compile(view)(context) end
function M.caching(is_enabled) return is_enabled ~= false end
M.compile_string, M.process_string = M.compile, M.process
globals.template = table.clone(M)
`,
}

/** Returns Lua that takes the template's variables and the functions for its output. */
function translate(view: string): string {
  const lines = ['local _ENV, __echo, __escape, __output = ...']
  const print = (text: string) => text && lines.push(`__echo(${literalOf(text)})`)
  let at = 0
  for (const { opener, content, start, end } of tagsOf(view)) {
    const before = view.slice(at, start)
    // A backslash makes a tag plain text, unless another backslash comes before it.
    const text = before.replace(/\\$/, '')
    at = end
    if (text !== before && !text.endsWith('\\')) {
      print(text + view.slice(start, end))
      continue
    }
    print(opener === '{%' ? withoutIndent(text) : text)
    if (opener === '{{') lines.push(`__echo(__escape(${content}))`)
    else if (opener === '{*') lines.push(`__echo(__output(${content}))`)
    else if (opener === '{%') lines.push(content)
    else if (opener === '{-') print(content)
    else if (opener !== '{#') throw new LuaFault(`resty.template cannot include ${content.trim()} in Troop`)
    if (opener !== '{{' && opener !== '{*' && view[at] === '\n') at++
  }
  print(view.slice(at))
  return lines.join('\n')
}

interface Tag {
  readonly opener: string
  readonly content: string
  readonly start: number
  readonly end: number
}

function* tagsOf(view: string): Generator<Tag> {
  const unclosed = new Set<string>()
  for (let start = view.indexOf('{'); start >= 0; start = view.indexOf('{', start + 1)) {
    const opener = view.slice(start, start + 2)
    const closer = closers[opener]
    if (!closer || unclosed.has(opener)) continue
    const close = view.indexOf(closer, start + 2)
    if (close < 0) {
      unclosed.add(opener)
      continue
    }
    const tag = { opener, content: view.slice(start + 2, close), start, end: close + 2 }
    const complete = opener === '{-' ? rawBlockOf(view, tag) : tag
    yield complete
    start = complete.end - 1
  }
}

/** `{-raw-}` and `{-verbatim-}` end at the same tag, and their content is plain text. */
function rawBlockOf(view: string, tag: Tag): Tag {
  const delimiter = view.slice(tag.start, tag.end)
  const close = view.indexOf(delimiter, tag.end)
  if (close < 0 || !['raw', 'verbatim'].includes(tag.content))
    throw new LuaFault(`resty.template has no block ${delimiter} in Troop`)
  return { ...tag, content: view.slice(tag.end, close).replace(/^\n/, ''), end: close + delimiter.length }
}

function withoutIndent(text: string): string {
  let end = text.length
  while (text[end - 1] === ' ' || text[end - 1] === '\t') end--
  return text.slice(0, end)
}

/** As in the original, every line of the text ends with a line feed alone. */
function literalOf(text: string): string {
  const escaped = (byte: string) => `\\${String(byte.charCodeAt(0)).padStart(3, '0')}`
  return `"${text.replace(/\r\n?/g, '\n').replace(/[^ !#-[\]-~]/g, escaped)}"`
}
