-- The first take of a new token. It has the same result as lock.lua, but writes
-- before it reads, so an absent key needs the fewest calls. Each call from Lua
-- costs more than the server's own work. Only a server that may grant new leases
-- gets this script, so the script does not check the quarantine.
--
-- KEYS: the lock; the counter of fencing tokens (optional).
-- ARGV: token, TTL in ms, the time after which the key may not be set, proposed
-- fencing token, Request.FenceLife in ms.
-- The reply is that of lock.lua, but may end after the counter.
-- IDENTITY
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local lock, counter, proposal = KEYS[1], KEYS[2], ARGV[4]
local late = now > tonumber(ARGV[3])
local set = not late and redis.pcall('SET', lock, ARGV[1], 'NX', 'PX', ARGV[2])

if set and set.ok then
  if not counter then return {1, now, 0} end
  -- KEEPTTL protects a key of another program. The lines below correct value and expiry.
  local stored = redis.pcall('SET', counter, proposal, 'KEEPTTL', 'GET')
  local fence, life = tonumber(proposal), tonumber(ARGV[5])
  if not stored and life == 0 then return {1, now, fence} end
  local unusable = type(stored) == 'table' and stored.err
  if not unusable then
    local number = now - life * 1000
    if stored then
      number = #stored <= 16 and string.match(stored, '^%d+$') and tonumber(stored) or 9007199254740992
    end
    if number < 9006099743113216 then -- 2^53 - 2^40
      if number >= fence then fence, proposal = number + 1, string.format('%.0f', number + 1) end
      if life > 0 then
        redis.call('SET', counter, proposal, 'PX', string.format('%.0f', math.max(fence - now, 0) / 1000 + life + 1000))
      else
        redis.call('SET', counter, proposal)
      end
      return {1, now, fence}
    end
    redis.call('SET', counter, stored, 'KEEPTTL')
    unusable = number > 9006099743113216 and 'WRONGTYPE not a number from 0 to 2^53-2^40'
      or 'COUNTERFULL the fencing counter has reached its limit of 2^53-2^40'
  end
  redis.pcall('DEL', lock) -- if the user may not delete the key, it expires
  return {0, counter, unusable}
end
if set then return {0, lock, set.err} end

local owner = redis.pcall('GET', lock)
if not owner then return {5, now, 0} end
if type(owner) == 'table' then return {0, lock, owner.err} end
local pttl = redis.pcall('PTTL', lock)
if type(pttl) == 'table' then return {0, lock, pttl.err} end
local stored = counter and redis.pcall('GET', counter)
stored = type(stored) == 'string' and #stored <= 16 and string.match(stored, '^%d+$') and tonumber(stored) or 0
if stored > 9006099743113216 then stored = 0 end
return {3, now, stored, owner, pttl}
