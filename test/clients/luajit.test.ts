// Gives the same expressions to Debian's LuaJIT with its cjson and to Troop's runtime, and compares the
// results.
import { execFileSync } from 'node:child_process'
import { expect } from 'chai'
import fc from 'fast-check'
import { LuaBench } from '../support/plugins/lua-bench.ts'
import { requireProgram } from '../support/programs/program.ts'

const seed = Number(process.env.LUA_SEED ?? 1)
const casesPerKind = Number(process.env.LUA_CASES ?? 300)

/** Writes results as one line of ASCII. Errors are compared only if an expression returns their text. */
const describeResults = `
local function show(value)
  if type(value) == "string" then return '"' .. table.concat({ value:byte(1, -1) }, ".") .. '"' end
  if type(value) == "number" then return value ~= value and "nan" or ("%.13a"):format(value) end
  if type(value) == "userdata" then return "null" end
  if type(value) ~= "table" then return tostring(value) end
  local entries = {}
  for key, item in pairs(value) do entries[#entries + 1] = show(key) .. "=" .. show(item) end
  table.sort(entries)
  return "{" .. table.concat(entries, ",") .. "}"
end
local function line(ok, ...)
  return ok and select("#", ...) .. show({ ... }) or "error"
end
local function all(...)
  local found = {}
  for a, b in ... do found[#found + 1] = { a, b } end
  return found
end
local function reason(...)
  local ok, result = pcall(...)
  return ok and result or (tostring(result):gsub("^.-:%d+: ", ""))
end
local cjson = require "cjson"
cjson.encode_number_precision(14)
`

const habits = String.raw`
6 / 2 .. "", 2 ^ 10 .. "", 1e15 .. "", 2 ^ 53 .. "", 0.1 .. "", 1 / 3 .. "", -0 .. "", 1 / 0 .. ""
1700000000 * 1000 .. "", 100000000000000 .. "", 99999999999999 .. "", 0xff .. ""
tostring(10 / 2), tostring("10" + 5), tostring(tonumber("1700000000000000")), tostring(math.floor(1e15))
table.concat({ 1, 4 / 2, 2.5 }, ","), ("%s %s"):format(4 / 2, 1e100), ("x"):gsub("x", 4 / 2)
1 % 0, -5 % 3, 5.5 % -2, 4294967296 * 4294967296 * 3, 9223372036854775807 + 1
(function() local h = 5381 for i = 1, 40 do h = (h * 33 + ("abcd"):byte(i % 4 + 1)) % 4294967296 end return h end)()
(function() local all = "" for i = 1, 3 do all = all .. i end return all end)()
("%d %5d %x %c %i"):format(3.7, -3.7, 255.5, 65.2, 2), ("%5.2f%% %d %g"):format(1.005, 2.5, 1e20), ("%d"):format("7")
("%s %s %q"):format(nil, true, "a\"b"), ("%-5s|%05d|%.3s"):format("a", 42, "abcdef")
("abcde"):sub(1.5, 5 / 2), ("abc"):sub(-2), ("abc"):sub(2, math.huge > 0 and 100), ("abc"):sub("2"), ("abc"):sub(0)
("abc"):sub()
("ab"):rep(2.5), ("ab"):rep(-1), ("a"):rep(3, ","), ("abc"):byte(1.5, 2.5)
tonumber("0x10"), tonumber(" 1e2 "), tonumber("1a"), tonumber("ff", 16), tonumber(10, 2), tonumber(""), tonumber("1.5", 10)
unpack({ 1, 2, 3 }, 2)
(function(t) return all(ipairs(t)), (pcall(table.concat, t, "", 1, 2)), unpack(t, 1, 2) end)(setmetatable({ 1 }, { __index = { 7, 8 } }))
(pcall(ipairs, "text")), (pcall(ipairs, nil))
select("#", table.remove({})), table.remove({ 1, 2 }, 5), table.getn({ 1, 2 }), table.maxn({ [7] = 1 })
(function() local t = { 1 } table.insert(t, 5, "x") table.insert(t, 1, "y") table.insert(t, "z") return t end)()
table.move({ 1, 2, 3 }, 1, 3, 2), table.move({ 1, 2, 3 }, 2, 3, 1, { 9 })
math.pow(2, 10), math.log10(1000), math.ldexp(1, 4), math.fmod(-7, 2), math.floor(-0.5), math.atan2(1, 2), math.modf(3.5)
math.random(2, 2), math.max(1, 2.5), math.ceil(2.1) .. ""
loadstring("return 4 / 2 .. ...")("x"), load("return 1")(), (loadstring("return +"))
xpcall(function(a) error({ a }) end, function(e) return e[1] end, 5)
pcall(error), pcall(error, "plain", 0)
(function() for i = 1, 3 do if i < 3 then goto continue end do return i end ::continue:: end end)()
"\x41\z   \u{e4}\65", #"ä", ("ä"):upper(), "a" < "B", _VERSION
coroutine.wrap(function(a) return coroutine.yield(a + 1) end)(1), coroutine.resume(coroutine.create(error), "e", 0)
("abc"):find("", 10), ("abc"):find("b", -10), ("a.c"):find(".", 1, true), ("abc"):gsub("", "-"), ("abc"):gsub("%w*", "x")
("a\0b"):find("%z"), ("THE (quick) fox"):find("%((%a+)%)"), ("f(a(b)c)d"):match("%b()"), ("THE fox"):gsub("%f[%w]%w+", "<%0>")
("a=1"):gsub("(%w)=(%w)", "%2=%1%%"), ("ab"):gsub(".", { a = 1 }), ("ab"):gsub("()", "%1"), string.gsub(123, 2, 5)
reason(string.find, "a", "[a"), reason(string.find, "a", "%"), reason(string.find, "a", "(a"), reason(string.match, "a", "a)")
reason(string.gsub, "a", "a", "%2"), reason(string.gsub, "a", "a", function() return {} end), reason(string.find, "a", "%f")
os.date("!%a %A %b %B %c|%d %D %e %F %H %I %j %m %M %p %r %R %S %T %u %w %x %X %y %Y %z %%", 1709211845), os.date("!*t", 86400)
os.time({ year = 2024, month = 14, day = 1 }), os.date("%c", 1709211845), os.date("*t", 1720000000), os.difftime(5, 3)
cjson.encode({}), cjson.encode({ 1, nil, 3 }), cjson.encode({ [0] = 1 }), cjson.encode("/\0\127ä\n"), cjson.encode({ a = cjson.null })
reason(cjson.encode, { [20] = 1 }), reason(cjson.encode, { [true] = 1 }), reason(cjson.encode, type), cjson.encode(1e15)
cjson.decode('[0x10, +1, 1e2, "\\ud83d\\ude00\\u0000", null]'), reason(cjson.decode, ""), reason(cjson.decode, "<html>")
reason(cjson.decode, '{"a" 1}'), reason(cjson.decode, '{"a":1,}'), reason(cjson.decode, "[1 true]"), reason(cjson.decode, "1 2")
require("cjson.safe").decode("{"), require("cjson.safe").encode({ [20] = 1 })`
  .trim()
  .split('\n')

const quote = (text: string) => `"${[...Buffer.from(text)].map((byte) => `\\${byte}`).join('')}"`
const textOf = (parts: readonly string[], maxLength: number) =>
  fc.array(fc.constantFrom(...parts), { maxLength }).map((chosen) => quote(chosen.join('')))

const subject = textOf([...'aaabb1 (]).-%^A\n', 'ä'], 10)
const pattern = textOf(
  [
    ...'aab.*+-?^$()',
    ...'%a %d %s %W %p %u %. %1 %b() %f[%a] [ab] [^a] [a-c%d] []] [%]-] () (a*) (.-) [ %'.split(' '),
  ],
  5,
)
const replacement = fc.oneof(
  textOf(['x', '%0', '%1', '%2', '%%', '%a'], 3),
  fc.constantFrom(
    '{ a = "A", b = false, [1] = 2 }',
    'function(a, b) return b or (a ~= "a" and "<" .. a .. ">") end',
  ),
)
const position = fc.option(fc.integer({ min: -12, max: 12 }), { nil: 'nil', freq: 2 })
const number = fc.oneof(
  fc.integer(),
  fc.integer({ min: -40, max: 40 }),
  fc.integer({ min: -4000, max: 4000 }).map((eighths) => eighths / 8),
  // These are even, because LuaJIT rounds a 15th digit of exactly 5 upwards, and C towards the even digit.
  fc.maxSafeInteger().map((large) => Math.trunc(large / 128) * 2),
)
const bitFunction = fc.constantFrom(...'band bor bxor lshift rshift arshift rol ror'.split(' '))

const randomCases: Readonly<Record<string, fc.Arbitrary<string>>> = {
  find: fc.tuple(subject, pattern, position, fc.boolean()).map((args) => `string.find(${args})`),
  match: fc.tuple(subject, pattern, position).map((args) => `string.match(${args})`),
  gmatch: fc.tuple(subject, pattern).map((args) => `all(string.gmatch(${args}))`),
  gsub: fc.tuple(subject, pattern, replacement, position).map((args) => `string.gsub(${args})`),
  numbers: fc
    .tuple(number, fc.constantFrom(...'+-*/'), number)
    .map(
      ([a, sign, b]) => `(${a}) ${sign} (${b}), (${a}) * 3 .. "", ("%d"):format(${a}), cjson.encode(${b})`,
    ),
  bit: fc
    .tuple(bitFunction, number, number)
    .map(([name, a, b]) => `bit.${name}(${a}, ${b}), bit.tohex(${a}), bit.bswap(${a}), bit.bnot(${b})`),
  'valid JSON': fc
    .json({ maxDepth: 2, stringUnit: 'grapheme' })
    .map((json) => `cjson.decode(${quote(json)})`),
  'broken JSON': textOf([...'{}[],: 1', '"a"', 'true', 'null', '2.5', 'x'], 6).map(
    (json) => `reason(cjson.decode, ${json})`,
  ),
}

describe('Lua, compared with LuaJIT', () => {
  let program: string
  let lua: LuaBench

  before(function () {
    program = requireProgram(this, 'luajit')
    lua = new LuaBench({ bounds: { instructions: Infinity } })
  })

  async function differences(expressions: readonly string[]): Promise<string[]> {
    const calls = expressions.map((one) => `lines[#lines + 1] = line(pcall(function() return ${one} end))`)
    const source = `${describeResults} local lines = {}\n${calls.join('\n')}\n`
    const input = `${source} io.write(table.concat(lines, "\\n"))`
    const expected = execFileSync(program, ['-'], { input, encoding: 'utf8', maxBuffer: 2 ** 28 }).split('\n')
    const [found] = (await lua.run(`${source} return lines`)) as [string[]]
    expect(expected).to.have.length(expressions.length)
    return expressions.flatMap((one, i) =>
      found[i] === expected[i] ? [] : `${one}: ${readable(found[i])}, LuaJIT has ${readable(expected[i])}`,
    )
  }

  it("reproduces LuaJIT's quirks", async () => {
    expect(await differences(habits)).to.deep.equal([])
  })

  for (const [kind, cases] of Object.entries(randomCases)) {
    it(`gives the same results for random cases of ${kind}`, async () => {
      const found = await differences(fc.sample(cases, { seed, numRuns: casesPerKind }))
      expect(found.slice(0, 5), `LUA_SEED=${seed}`).to.deep.equal([])
    })
  }
})

function readable(line = ''): string {
  return line.replace(/"([\d.]+)"/g, (_, bytes: string) => `"${Buffer.from(bytes.split('.').map(Number))}"`)
}
