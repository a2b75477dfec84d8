return {
  name = "quota",
  fields = { { config = { type = "record", fields = {
    { word = { type = "string", required = true, custom_validator = function(word) return #word < 100, "is too long" end } },
    { plans = { type = "set", elements = { type = "string" }, default = { "free", "paid" } } },
  } } } },
}
