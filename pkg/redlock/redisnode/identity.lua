-- Part of lock.lua if the client does not know which server process answers. INFO
-- costs as much as the rest of the script. So a connection that has run it once
-- loads a copy of the script without these lines, which only this process has.
-- If the user may not run INFO, the connection's ID replaces the run_id: a
-- connection ends with the process.
--
-- ARGV from 10: the run_id that the caller has watched for a quarantine, whether
-- the caller has never seen this node, quarantine in ms, the connection's ID,
-- whether the user may run INFO.
-- identity is {run_id, whether it may grant new leases, uptime in s or -1}.
local runID, uptime, quarantine = ARGV[13], -1, tonumber(ARGV[12])
if ARGV[14] == '1' then
  local info = redis.pcall('INFO', 'server')
  if type(info) == 'string' then
    runID = string.match(info, 'run_id:(%w+)') or runID
    uptime = tonumber(string.match(info, 'uptime_in_seconds:(%d+)') or -1)
  end
end
local allowed = quarantine == 0 or runID == ARGV[10]
  or (ARGV[11] == '1' and uptime >= 0 and (uptime - 1) * 1000 >= quarantine)
grant = grant or allowed
identity = {runID, allowed and 1 or 0, uptime}
