// lua-resty-jwt 0.2 for signed tokens. Encrypted tokens are invalid, and certificates in a token are never
// trusted.
import type { LuaLibrary } from '../runtime/library.ts'
import type { ModuleContext } from './module-context.ts'
import { tokenFunctions } from './token-functions.ts'

const jwt: LuaLibrary<ModuleContext> = {
  name: 'resty.jwt',
  kind: 'module',
  names: [
    'jwt_decode',
    'jwt_encode',
    'load_jwt',
    'new',
    'set_alg_whitelist',
    'sign',
    'verify',
    'verify_jwt_obj',
  ],
  internals: tokenFunctions,
  source: `
local M, host = ...
local json = require "cjson.safe"
local validators = require "resty.jwt-validators"

function M.new()
  return setmetatable({}, { __index = M })
end

function M:set_alg_whitelist(algorithms)
  self.alg_whitelist = algorithms
end

function M.jwt_encode(_, value)
  return host.encode64(type(value) == "table" and json.encode(value) or value)
end

function M.jwt_decode(_, text, is_json)
  local bytes = host.decode64(text)
  if bytes and is_json then return (json.decode(bytes)) end
  return bytes
end

-- A secret may be a function that finds the key for the token's "kid".
local function key_of(secret, header)
  if type(secret) ~= "function" then return secret, "invalid secret type (must be string or function)" end
  if header.kid == nil then return nil, "secret function specified without kid in header" end
  return secret(header.kid), "function returned nil for kid: " .. tostring(header.kid)
end

function M:sign(secret, token)
  local header = token.header
  if header.typ ~= nil and header.typ ~= "JWT" then error({ reason = "invalid typ: " .. header.typ }) end
  if header.enc then error({ reason = "encrypted tokens are not available in Troop" }) end
  local key, err = key_of(secret, header)
  if type(key) ~= "string" then error({ reason = err }) end
  local signed = M:jwt_encode(header) .. "." .. M:jwt_encode(token.payload)
  local signature, err = host.sign(header.alg, key, signed)
  if not signature then error({ reason = err }) end
  return signed .. "." .. host.encode64(signature)
end

function M:load_jwt(text)
  local function invalid(reason) return { valid = false, verified = false, reason = reason } end
  local raw_header, raw_payload, signature = tostring(text):match("^([^.]+)%.([^.]+)%.([^.]+)$")
  if not raw_header then return invalid("invalid jwt string") end
  local header, payload = M:jwt_decode(raw_header, true), M:jwt_decode(raw_payload, true)
  if type(header) ~= "table" then return invalid("invalid header: " .. raw_header) end
  if type(payload) ~= "table" then return invalid("invalid payload: " .. raw_payload) end
  local token = { valid = true, verified = false, header = header, payload = payload, signature = signature }
  token.raw_header, token.raw_payload = raw_header, raw_payload
  return token
end

local old_options = { valid_issuers = true, lifetime_grace_period = true, require_nbf_claim = true, require_exp_claim = true }

-- The first versions of the library took options in the place of validators.
local function as_validators(spec)
  for name in pairs(spec) do
    if not old_options[name] then return spec end
  end
  local checks = { iss = spec.valid_issuers and validators.equals_any_of(spec.valid_issuers) }
  local grace, needs_nbf, needs_exp = spec.lifetime_grace_period, spec.require_nbf_claim, spec.require_exp_claim
  if grace == nil and needs_nbf == nil and needs_exp == nil then return checks end
  if grace then validators.set_system_leeway(grace) end
  if grace and not needs_nbf and not needs_exp then checks.__jwt = validators.require_one_of { "nbf", "exp" } end
  checks.nbf = (needs_nbf and validators.is_not_before or validators.opt_is_not_before)()
  checks.exp = (needs_exp and validators.is_not_expired or validators.opt_is_not_expired)()
  return checks
end

local function fault_of_claims(token, specs)
  if #specs == 0 then specs = { { nbf = validators.opt_is_not_before(), exp = validators.opt_is_not_expired() } } end
  local text = json.encode(token)
  for _, spec in ipairs(specs) do
    for claim, validate in pairs(as_validators(spec)) do
      if type(validate) ~= "function" then error("Claim spec value must be a function", 0) end
      local value = claim == "__jwt" and json.decode(text) or token.payload[claim]
      local ok, result = pcall(validate, value, claim, text)
      if not ok then return type(result) == "table" and result.reason or (tostring(result):gsub("^.-:%d+: ", "")) end
      if result == false then return ("Claim '%s' ('%s') returned failure"):format(claim, value) end
    end
  end
end

local function fault_of_signature(self, secret, token)
  local algorithm = token.header.alg
  if self.alg_whitelist and not self.alg_whitelist[algorithm or ""] then
    return "whitelist unsupported alg: " .. tostring(algorithm)
  end
  if not host.is_algorithm(algorithm) then return "Unsupported algorithm " .. tostring(algorithm) end
  local key, err = key_of(secret, token.header)
  if type(key) ~= "string" then return err end
  local signature = host.decode64(token.signature)
  if not signature then return "Wrongly encoded signature" end
  if host.verify(algorithm, key, token.raw_header .. "." .. token.raw_payload, signature) then return nil end
  return algorithm:find("^HS") and "signature mismatch: " .. token.signature or "Verification failed"
end

function M:verify_jwt_obj(secret, token, ...)
  if not token.valid then return token end
  local fault = fault_of_claims(token, { ... }) or fault_of_signature(self, secret, token)
  token.verified, token.reason = fault == nil, fault or "everything is awesome~ :p"
  return token
end

function M:verify(secret, text, ...)
  local token = M:load_jwt(text)
  if not token.valid then return { verified = false, reason = token.reason } end
  return M.verify_jwt_obj(self, secret, token, ...)
end
`,
}

/** Each of these also exists with the prefix `opt_`, and then accepts a token that lacks the claim. */
const claimValidators = [
  'contains_any_of',
  'equals',
  'equals_any_of',
  'greater_than',
  'greater_than_or_equal',
  'is_not_before',
  'is_not_expired',
  'less_than',
  'less_than_or_equal',
  'matches',
  'matches_any_of',
]

const validators: LuaLibrary<unknown> = {
  name: 'resty.jwt-validators',
  kind: 'module',
  names: [
    'chain',
    'require_one_of',
    'required',
    'set_system_leeway',
    ...claimValidators.flatMap((name) => [name, `opt_${name}`]),
  ],
  source: `
local M, host = ...
local leeway = 0

function M.set_system_leeway(seconds)
  if type(seconds) ~= "number" or seconds < 0 then error("leeway must be a non-negative number", 0) end
  leeway = seconds
end

function M.chain(...)
  local steps = { ... }
  return function(...)
    for _, step in ipairs(steps) do
      if step(...) == false then return false end
    end
    return true
  end
end

local function is_present(value, claim)
  if value == nil then error(("'%s' claim is required."):format(claim), 0) end
end

function M.required(validate)
  return M.chain(is_present, validate)
end

function M.require_one_of(claims)
  return function(token)
    for _, claim in ipairs(claims) do
      if token.payload[claim] ~= nil then return true end
    end
    error(("Missing one of claims - [ %s ]."):format(table.concat(claims, ", ")), 0)
  end
end

-- The claim must have the given type, or else that of the expected value.
local function define(name, claim_type, holds)
  M["opt_" .. name] = function(expected)
    local wanted = claim_type or type(type(expected) == "table" and expected[1] or expected)
    if wanted == "nil" then error("Cannot create validator for nil check_val.", 0) end
    return function(value, claim)
      if value == nil then return true end
      if type(value) ~= wanted then error(("'%s' is malformed.  Expected to be a %s."):format(claim, wanted), 0) end
      return holds(value, expected, claim)
    end
  end
  M[name] = function(expected) return M.required(M["opt_" .. name](expected)) end
end

local function any_of(holds)
  return function(value, choices)
    for _, choice in ipairs(choices) do
      if holds(value, choice) then return true end
    end
    return false
  end
end

local function equals(value, expected) return value == expected end
local function matches(value, pattern) return value:match(pattern) ~= nil end
local function contains(values, expected) return any_of(equals)(expected, values) end

local function refuse_time(claim, fault, time)
  error(("'%s' claim %s %s"):format(claim, fault, os.date("!%a, %d %b %Y %T GMT", time)), 0)
end

define("equals", nil, equals)
define("equals_any_of", nil, any_of(equals))
define("matches", "string", matches)
define("matches_any_of", "string", any_of(matches))
define("contains_any_of", "table", any_of(contains))
define("greater_than", "number", function(value, bound) return value > bound end)
define("greater_than_or_equal", "number", function(value, bound) return value >= bound end)
define("less_than", "number", function(value, bound) return value < bound end)
define("less_than_or_equal", "number", function(value, bound) return value <= bound end)
define("is_not_before", "number", function(time, _, claim)
  return time <= host.now() / 1000 + leeway or refuse_time(claim, "not valid until", time)
end)
define("is_not_expired", "number", function(time, _, claim)
  return time > host.now() / 1000 - leeway or refuse_time(claim, "expired at", time)
end)
`,
}

export const restyJwtModules = [jwt, validators]
