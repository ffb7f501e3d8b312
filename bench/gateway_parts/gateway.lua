-- wrk's script for bench/gateway: sends the requests of a file over and over, and prints
-- "requests duration_us failures p50_us p99_us".
--
-- Arguments: the file (see gateway_requests.py); a text of 24 characters that no other run has, to
-- make invocation ids from, or "none"; the requests a second, or 0 for as many as possible.
local ffi = require("ffi")
ffi.cdef([[
  typedef struct { long seconds; long nanoseconds; } moment;
  int clock_gettime(int clock, moment *now);
]])
local MONOTONIC = 1

local heads, tails, run, sent = {}, {}, nil, 0

local function now_ms()
  local now = ffi.new("moment")
  ffi.C.clock_gettime(MONOTONIC, now)
  return tonumber(now.seconds) * 1e3 + tonumber(now.nanoseconds) / 1e6
end

-- Makes wrk send at a fixed rate, and catch up after a pause of the server.
local function pace(per_second)
  local due = now_ms()
  delay = function()
    due = due + 1000 / per_second
    return math.max(0, due - now_ms())
  end
end

function init(arguments)
  local file = assert(io.open(arguments[1], "rb"))
  for length in function() return file:read(8) end do
    local head, tail = file:read(tonumber(length)):match("^(.-\r\n)(.*)$")
    heads[#heads + 1], tails[#tails + 1] = head, tail
  end
  run = arguments[2] ~= "none" and arguments[2] or nil
  if tonumber(arguments[3]) > 0 then pace(tonumber(arguments[3])) end
end

-- Like boto3, it adds the id after the request is signed.
function request()
  sent = sent + 1
  local at = sent % #heads + 1
  if not run then return heads[at] .. tails[at] end
  return string.format("%samz-sdk-invocation-id: %s%012x\r\namz-sdk-request: attempt=1\r\n",
    heads[at], run, sent) .. tails[at]
end

function done(summary, latency)
  local errors = summary.errors
  io.write(string.format("%d %d %d %.0f %.0f\n", summary.requests, summary.duration,
    errors.connect + errors.read + errors.write + errors.status + errors.timeout,
    latency:percentile(50), latency:percentile(99)))
end
