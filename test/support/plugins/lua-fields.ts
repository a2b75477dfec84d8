// Values of templates and of `custom_fields_by_lua`, with their results for the requests of the unit tests.

/** These run without Lua, also on nodes of 0.2.0. */
export const subsetTemplates: readonly (readonly [template: string, text: string])[] = [
  ['plain (text)', 'plain (text)'],
  ['/api/$(uri_captures.id)/$(uri_captures[2])', '/api/<id>/<2>'],
  ['a-$(headers["x-user"])-$(headers[\'none\'])-b', 'a-joe--b'],
  ['$( headers.x-user )', 'joe'],
  ['$(query_params.flag)', 'true'],
  ['$(headers.id.more or "b")', 'b'],
  ['$(headers.none or "b")', 'b'],
  ['$(headers.none or $(headers.id) or "b")', '12'],
  ["$('$(x)')", '$(x)'],
  ['$(\'a)b\' .. 1 .. "\\n")', 'a)b1\n'],
  ["$(headers.authorization:sub(1, 6) == 'Bearer' and headers.authorization:sub(8))", 'abc.def'],
  ["$(headers.none ~= nil and headers.none:sub(1, 4) ~= 'x' or query_params.id)", '12'],
  ['$(not headers.none and #headers.id)', '2'],
  ['$(headers.none and "never")', ''],
  ["$(headers.authorization:gsub('^Bearer%s+', ''))", 'abc.def'],
  ["$(headers.authorization:gsub('(%w+)%.(%w+)', '%2.%1'))", 'Bearer def.abc'],
  ["$(headers.authorization:match('%.(%a+)$'):upper())", 'DEF'],
  ["$(string.match(headers.id, '^%d+$') and 'number' or 'text')", 'number'],
  ["$(headers.authorization:find('.d', 1, true))", '11'],
  ["$(headers.id:sub(-1) .. ('ab'):sub(5) .. ('AB'):lower())", '2ab'],
  ['$(1 < 2 and "a" <= "b" and "ordered")', 'ordered'],
  ['$(headers.code:gsub("-", "_", 1))', 'ab_cd-ef'],
  ['$(headers.code:match("%a+", 3))', 'cd'],
  ['$(headers.code:match("^%a+", -2))', 'ef'],
  ['$(headers.code:find("-", 4, true))', '6'],
  ['$(headers.code:find("%-", 4))', '6'],
  ['$(headers.code:find(headers.dash, 1, true))', '3'],
  ['$("\\65\\x42\\195\\164ö\\\\65")', 'ABäö\\65'],
  ['$(tostring(headers.none) .. tostring(headers.flag))', 'niltrue'],
]

/** The results are for a request to `/a?n=4` with the header `X-User: joe`. */
export const luaTemplates: readonly (readonly [template: string, text: string])[] = [
  ['$(query_params.n / 2)', '2'],
  ['<$(headers.x_user)|$(headers["X-User"]:reverse())>', '<joe|eoj>'],
  ['$((function() local a = headers["x-user"] if a then return a:rep(2) end end)())', 'joejoe'],
  ['$(("%05d)"):format(query_params.n))', '00004)'],
  ['$(type(uri_captures.none))', 'nil'],
  ['[$(shared.none)]', '[]'],
]

/** These run without Lua, also on nodes of 0.2.0. */
export const subsetFields: readonly (readonly [lua: string, value: unknown])[] = [
  ['return "production"', 'production'],
  [" return 'it\\'s'\n", "it's"],
  ['return "a\\n\\"b\\"\\\\ \\065"', 'a\n"b"\\ A'],
  ['return 1.5;', 1.5],
  ['return false', false],
  ['return ngx.var.remote_addr', '10.0.0.1'],
  ['return kong.request.get_method()', 'GET'],
  ['return kong.request.get_path()', '/a'],
  ['return kong.response.get_status()', 404],
  ['return kong.request.get_header("X-Team")', 'red'],
  ["return kong.response.get_header('server')", 's'],
]
