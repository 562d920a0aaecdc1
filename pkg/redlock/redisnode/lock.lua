-- The script of a lock: take, probe and release. It makes every
-- decision that has to be atomic, and checks everything before it writes.
--
-- KEYS: the lock; the counter of fencing tokens (optional).
-- ARGV: operation, token, TTL in ms, whether an absent key may be set, the time
-- after which it may not be set, proposed fencing token, channel, notice,
-- Request.FenceLife in ms. A counter lives a second longer than that, because the
-- server may date the expiry from the start of the script.
--
-- The reply is {outcome, time, counter, owner, PTTL, identity}. After a release,
-- the owner field has the reason if the server forbade the notice, and the PTTL
-- field counts the standbys that received it. If the script changed nothing
-- because of an error, the reply is {0, key, error}.
--
-- The outcomes are those of redlock.Outcome: 1 Taken, 2 Extended, 3 Held (by another
-- token), 4 Absent (and not set), 5 Late (to set the key), 6 Released, 7 Gone
-- (nothing to release).
--
-- string.format converts numbers for Redis, because Lua's tostring loses digits
-- above 10^15. The script has no functions, and reads nothing that the client
-- already knows, because every renewal on every node runs it.
local lock, counter, op, token = KEYS[1], KEYS[2], ARGV[1], ARGV[2]
local grant, identity = ARGV[4] == '1', nil
-- IDENTITY
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]

local owner = redis.pcall('GET', lock)
if type(owner) == 'table' then return {0, lock, owner.err} end

if op == 'release' or op == 'announce' then -- see Request.Announce
  if owner ~= token and (owner or op == 'release') then return {7, now, 0, '', 0, identity} end
  local deleted = redis.pcall('DEL', lock)
  if type(deleted) == 'table' then return {0, lock, deleted.err} end
  if ARGV[8] == '' then return {6, now, 0, '', 0, identity} end
  -- Keys.NoticeChannel explains the channels. No standby listens on channel 8, so it
  -- counts the clients that listen on every channel. The release counts even if the
  -- user may not publish the notice. The table saves the slow conversion of numbers.
  local before, others, forbidden, channel, notice = 0, 0, '', ARGV[7], ARGV[8]
  local call, suffixes = redis.pcall, {':8', ':7', ':6', ':5', ':4', ':3', ':2', ':1', ''}
  for i = 1, 9 do
    local receivers = call('PUBLISH', channel .. suffixes[i], notice)
    if receivers ~= others then
      if type(receivers) == 'table' then forbidden = receivers.err
      elseif i == 1 then others = receivers
      else before = before + receivers - others end
      if before >= 16 then break end
      notice = before > 0 and ARGV[8] .. ' ' .. before or ARGV[8]
    end
  end
  return {6, now, 0, forbidden, before, identity}
end

local stored, unusable = 0, nil -- unusable: why the counter cannot be used
if counter then
  local value = redis.pcall('GET', counter)
  if type(value) == 'table' then
    unusable = value.err
  elseif value then
    stored = #value <= 16 and string.match(value, '^%d+$') and tonumber(value) or 9007199254740992
    if stored > 9006099743113216 then -- 2^53 - 2^40
      stored, unusable = 0, 'WRONGTYPE not a number from 0 to 2^53-2^40'
    end
  end
end

local proposal, life = tonumber(ARGV[6]), tonumber(ARGV[9])
if op == 'take' and owner == token then
  -- PEXPIRE works when the server is out of memory, SET does not. A counter that
  -- cannot be written does not cost the vote: the caller sees the stored number.
  local extended = redis.pcall('PEXPIRE', lock, ARGV[3])
  if type(extended) == 'table' then return {0, lock, extended.err} end
  if proposal > stored and counter and not unusable then
    local counted = redis.pcall('SET', counter, string.format('%.0f', proposal))
    if not counted.err then stored = proposal end
  end
  if life > 0 and stored > 0 then
    redis.pcall('PEXPIRE', counter, string.format('%.0f', math.max(stored - now, 0) / 1000 + life + 1000))
  end
  return {2, now, stored, '', 0, identity}
end

if owner then
  local pttl = redis.pcall('PTTL', lock)
  if type(pttl) == 'table' then return {0, lock, pttl.err} end
  return {3, now, stored, owner, pttl, identity}
end

if op == 'probe' or not grant then return {4, now, stored, '', 0, identity} end
local latest = tonumber(ARGV[5])
if latest > 0 and now > latest then return {5, now, stored, '', 0, identity} end

if proposal > 0 and counter then
  if life > 0 and stored == 0 then stored = now - life * 1000 end
  if stored >= proposal then proposal = stored + 1 end
  if not unusable and proposal > 9006099743113216 then
    unusable = 'COUNTERFULL the fencing counter has reached its limit of 2^53-2^40'
  end
  if unusable then return {0, counter, unusable} end
  local counted = redis.pcall('SET', counter, string.format('%.0f', proposal))
  if counted.err then return {0, counter, counted.err} end
  stored = proposal
  if life > 0 then
    redis.pcall('PEXPIRE', counter, string.format('%.0f', math.max(stored - now, 0) / 1000 + life + 1000))
  end
end
local set = redis.pcall('SET', lock, token, 'PX', ARGV[3])
if set.err then return {0, lock, set.err} end
return {1, now, stored, '', 0, identity}
