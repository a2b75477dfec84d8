-- Makes wrk write a line to its standard error once a response has come. The arguments are the number of connections
-- and, for a POST, the bytes of its body.
local text, left

function init(args)
  if args[2] then
    wrk.method = "POST"
    wrk.body = string.rep("x", tonumber(args[2]))
  end
  text = wrk.format()
  -- wrk takes one request to check it and one for each connection. Each further one follows a response.
  left = tonumber(args[1]) + 2
end

-- This function counts, since `response` would make wrk copy each header and body.
function request()
  left = left - 1
  if left == 0 then io.stderr:write("answered\n") end
  return text
end
