-- A plugin whose author has declared no field as a secret.
local text = { type = "string" }

return {
  name = "keyring",
  fields = {
    { config = { type = "record", fields = {
      { token = text },
      { owners = { type = "map", keys = text, values = text } },
      { logins = { type = "array", elements = { type = "record", fields = { { password = text } } } } },
      { header = { type = "string", encrypted = false } },
    } } },
  },
}
