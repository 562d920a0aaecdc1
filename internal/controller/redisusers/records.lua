-- Reads a batch of the records of scheduled runs. Tenants can write any key that looks like a
-- record, so the script bounds its time, its memory and its reply.
--
-- ARGV: the cursor of SCAN, the pattern, the most bytes of a key with its value, the longest
-- remaining time in ms.
-- The reply is the next cursor, and then the key, the value and the remaining ms of each record.
local cursor, pattern, largest, longest = ARGV[1], ARGV[2], tonumber(ARGV[3]), tonumber(ARGV[4])
local reply, bytes = {''}, 0
for _ = 1, 20 do
  local page = redis.call('SCAN', cursor, 'MATCH', pattern, 'COUNT', 10) -- one name may have megabytes
  cursor = page[1]
  for _, key in ipairs(page[2]) do
    bytes = bytes + #key
    local size = #key <= largest and redis.pcall('STRLEN', key) -- a table if the key is no string
    local left = type(size) == 'number' and #key + size <= largest and redis.call('PTTL', key)
    local value = left and left > 0 and redis.call('GET', key)
    if value then
      bytes = bytes + size
      table.insert(reply, key)
      table.insert(reply, value)
      table.insert(reply, string.format('%.0f', math.min(left, longest)))
    end
  end
  if cursor == '0' or bytes > 65536 then break end
end
reply[1] = cursor
return reply
