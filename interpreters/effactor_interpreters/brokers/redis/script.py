"""The one script that runs on the server: it does several things at once, or none of them.

A call is a list of commands: Redis's own, and those that are defined here. They take effect
together. A call may begin with `when`: if a value has changed meanwhile, nothing is done. So all
rules can be decided here, in Python, from what was read before.

The script does a batch of calls, see session.py. Its arguments are the prefix, the process, the
number of the batch or "", and for each call: its tag, how many arguments follow, and its commands,
each after its length. It returns for each call the list of its results, or the text of an error.
"""

from __future__ import annotations

from hashlib import sha1
from typing import Final

FORMAT: Final = 3
"""Number of the way in which the script and its callers write their data. Another one needs a new
number: processes that use different ones must not share keys."""

COMMANDS: Final = """
del evalsha exists get getdel hdel hexists hget hgetall hincrby hscan hset hsetnx hvals pexpire pttl
sadd script|load set sismember smembers srem sunion time xadd xdel xlen xrange xread xrevrange xtrim
""".split()  # noqa: SIM905 - a list would take a line for each
"""What a user of the server must be allowed. A test compares it with the code and the guide."""

SCRIPT: Final = """
local prefix, process, number = ARGV[1], ARGV[2], ARGV[3]
local own = {}

-- Add an entry to the inbox of a process; false if the process is gone.
function own.send(to, ...)
  return redis.call('XADD', prefix .. 'inbox:' .. to, 'NOMKSTREAM', '*', ...)
end

-- Send to each of some sets of processes, and forget those that are gone. Return the number of the
-- entry that the caller itself gets, or ''.
function own.send_all(sets, ...)
  local mine = ''
  for _, to in ipairs(redis.call('SUNION', unpack(sets))) do
    local entry = own.send(to, ...)
    if not entry then
      for _, set in ipairs(sets) do redis.call('SREM', set, to) end
    elseif to == process then
      mine = entry
    end
  end
  return mine
end

-- Send to a process that still has a system of this name: else it may never read the entry.
function own.send_to_system(name, to, ...)
  return redis.call('SISMEMBER', prefix .. 'system:' .. name, to) == 1 and own.send(to, ...)
end

local function is_alive(other) return redis.call('EXISTS', prefix .. 'inbox:' .. other) == 1 end

-- Take the dead out of a set of processes, and return the others.
local function living(set)
  local found = {}
  for _, each in ipairs(redis.call('SMEMBERS', set)) do
    if is_alive(each) then found[#found + 1] = each else redis.call('SREM', set, each) end
  end
  return found
end

function own.processes_of(name) return living(prefix .. 'system:' .. name) end

-- Let a key outlast the caller's inbox. Only one of the processes that share it has to extend it.
function own.keep(key, patience)
  return redis.call('PTTL', key) < 1.5 * patience and redis.call('PEXPIRE', key, 2 * patience)
end

-- Be in a set of processes. The dead are taken out, and the set ends after its last process.
function own.stay(set, patience)
  redis.call('SADD', set, process)
  if own.keep(set, patience) then living(set) end
end

-- Return the number of the last entry of the caller's inbox.
function own.last_entry()
  local last = redis.call('XREVRANGE', prefix .. 'inbox:' .. process, '+', '-', 'COUNT', 1)[1]
  return last and last[1] or '0-0'
end

-- Wake the members of consumer groups that have found no message.
function own.wake(topic)
  local idle = prefix .. 'idle:' .. topic
  own.send_all({idle}, 'wake', topic)
  redis.call('DEL', idle)
end

-- Add an entry with these fields to a partition. It has its place, and a number for its id. That
-- follows the clock: if the server loses data, places are used again, and ids are not.
function own.append(topic, partition, ...)
  local log = prefix .. 'topic:' .. topic
  local time, id = redis.call('TIME'), redis.call('HGET', log, 'id') or 0
  id = string.format('%.0f', math.max(time[1] * 1000000 + time[2], id + 1))
  redis.call('HSET', log, 'id', id)
  local place = redis.call('HINCRBY', log, partition, 1)
  redis.call('XADD', log .. ':' .. partition, place .. '-' .. id, ...)
  own.wake(topic)
end

-- Publish a message. Return the number of the entry that the caller itself gets, or '', and the
-- message for which there is no room any more, or ''; or what is wrong.
function own.publish(topic, partitions, partition, key, message, sender, capacity, rule)
  local log, lost = prefix .. 'topic:' .. topic, ''
  local known = redis.call('HGET', log, 'partitions')
  if known and message ~= '' then
    if known ~= partitions then return {'partitions', known} end
    if partition == '' then partition = redis.call('HINCRBY', log, 'turn', 1) % known end
    local place = log .. ':' .. partition
    if redis.call('XLEN', place) >= tonumber(capacity) then
      if rule == 'reject' then return {'full', ''} end
      local oldest = redis.call('XRANGE', place, '-', '+', 'COUNT', 1)[1]
      redis.call('XDEL', place, oldest[1])
      lost = oldest[2][2]
    end
    own.append(topic, partition, key, message)
  end
  local of_all = prefix .. 'subscribers:'
  local sets = {of_all, of_all .. topic}
  return {own.send_all(sets, 'publish', topic, sender, key, message, ''), lost}
end

-- Publish a message to a mailbox, unless the same call has done so before the connection was lost.
-- A sender numbers its messages.
function own.store(sender, count, ...)
  local last = prefix .. 'stored:' .. sender
  if tonumber(redis.call('GET', last) or 0) >= tonumber(count) then return {'', ''} end
  local result = own.publish(...)
  if result[1] ~= 'full' then redis.call('SET', last, count, 'EX', 3600) end
  return result
end

-- Take a virtual actor and return '', or return the other process that has it.
function own.claim(name, key, patience)
  local actors = prefix .. 'virtual:' .. name
  local holder = redis.call('HGET', actors, key) or process
  local serves = holder ~= process and redis.call('SISMEMBER', prefix .. 'system:' .. name, holder)
  if serves == 1 and is_alive(holder) then return holder end
  redis.call('HSET', actors, key, process)
  own.keep(actors, patience)
  return ''
end

function own.release(actors, key)
  return redis.call('HGET', actors, key) == process and redis.call('HDEL', actors, key)
end

-- Delete the claims of dead processes in one page. Return the next cursor, and how many there were.
function own.sweep(actors, cursor)
  local page, alive, deleted = redis.call('HSCAN', actors, cursor, 'COUNT', 1000), {}, 0
  for at = 2, #page[2], 2 do
    local holder = page[2][at]
    if alive[holder] == nil then alive[holder] = is_alive(holder) end
    if not alive[holder] then deleted = deleted + redis.call('HDEL', actors, page[2][at - 1]) end
  end
  return {page[1], deleted}
end

-- Let a consumer group begin with the next message of each partition, unless it has begun.
function own.begin(topic, partitions, group)
  local log = prefix .. 'topic:' .. topic
  redis.call('HSETNX', log, 'partitions', partitions)
  redis.call('SADD', prefix .. 'topics', topic)
  local is_known = redis.call('HGET', log, 'partitions') == partitions
  if is_known and redis.call('HEXISTS', log .. ':groups', group) == 0 then
    local ends = {}
    for number = 0, partitions - 1 do
      ends[number + 1] = tonumber(redis.call('HGET', log, number) or 0)
    end
    -- With the time: `when` must notice if the server has lost a group, and it has begun again.
    local state = {next = ends, begun = redis.call('TIME')}
    redis.call('HSET', log .. ':groups', group, cjson.encode(state))
  end
end

-- Return what is needed to decide which member of a consumer group gets which message.
function own.look(topic, group)
  local log, gone = prefix .. 'topic:' .. topic, {}
  local state = redis.call('HGET', log .. ':groups', group)
  for member in pairs(state and cjson.decode(state).members or {}) do
    local of = string.match(member, '^[^/]*')
    if redis.call('EXISTS', prefix .. 'inbox:' .. of) == 0 then gone[#gone + 1] = member end
  end
  redis.call('SADD', prefix .. 'idle:' .. topic, process)
  return {redis.call('TIME'), redis.call('HGETALL', log), state, gone}
end

-- Forget the messages of a partition that all groups have acknowledged.
function own.forget(topic, partition)
  local log, least = prefix .. 'topic:' .. topic, false
  for _, state in ipairs(redis.call('HVALS', log .. ':groups')) do
    local first = cjson.decode(state).next[partition + 1]
    least = math.min(least or first, first)
  end
  if least then return redis.call('XTRIM', log .. ':' .. partition, 'MINID', least + 1) end
  redis.call('DEL', log .. ':' .. partition)
  return redis.call('HDEL', log, 'partitions')
end

-- Copy an entry of a partition to the dead letters. It must come before the entry is deleted.
function own.give_up(topic, partition, entry, about)
  local found = redis.call('XRANGE', prefix .. 'topic:' .. topic .. ':' .. partition, entry, entry)[1]
  return found and redis.call('XADD', prefix .. 'dead-letters', '*', 'about', about, unpack(found[2]))
end

-- Move a dead letter to its partition, for its group alone. Return 1; 0 if it is gone; false if the
-- group is.
function own.resend(entry, topic, partition, group, id)
  local found = redis.call('XRANGE', prefix .. 'dead-letters', entry, entry)[1]
  if not found then return 0 end
  if redis.call('HEXISTS', prefix .. 'topic:' .. topic .. ':groups', group) == 0 then return false end
  own.append(topic, partition, found[2][3], found[2][4], 'group', group, 'id', id)
  return redis.call('XDEL', prefix .. 'dead-letters', entry)
end

-- Return those of some commands that the user may not do.
function own.refused(...)
  local refused = {}
  for _, name in ipairs({...}) do
    local first, second = string.match(name, '([^|]*)|?(.*)')
    local parts = {first, second ~= '' and second or prefix, prefix, prefix, prefix, prefix}
    local is_known, is_allowed = pcall(redis.acl_check_cmd, unpack(parts))
    if not (is_known and is_allowed) then refused[#refused + 1] = '+' .. name end
  end
  return refused
end

-- Do the commands of one call, which end before the argument `stop`.
local function run(at, stop)
  local results = {}
  while at < stop do
    local last = at + tonumber(ARGV[at])
    local name, result = ARGV[at + 1]
    if name == 'when' then
      local value = redis.call('HGET', ARGV[at + 2], ARGV[at + 3]) or ''
      if value ~= ARGV[at + 4] then return results end
      result = 1
    elseif own[name] then
      result = own[name](unpack(ARGV, at + 2, last))
    else
      result = redis.call(unpack(ARGV, at + 1, last))
    end
    results[#results + 1] = result or false -- nil would end the list
    at = last + 1
  end
  return results
end

-- A batch with a number keeps the results of its tagged calls, and finds those of the one before.
-- A full server refuses only the first write of a script, and only one that needs memory.
local done, before, kept, is_full = prefix .. 'done:' .. process, {}, {tonumber(number)}
if number ~= '' then
  local is_set, found = pcall(redis.call, 'SET', done, '', 'GET')
  is_full = not is_set and (string.find(tostring(found), 'OOM') or error(found))
  if is_full then found = redis.call('GETDEL', done) end
  local last = found and cmsgpack.unpack(found) or {0}
  -- The batch was late, over a connection that its process has given up.
  if last[1] > kept[1] then return redis.call('SET', done, found, 'EX', 3600) end
  for place = 2, #last do before[last[place][1]] = last[place][2] end
end

local results, at = {}, 4
while at <= #ARGV do
  local tag, stop = ARGV[at], at + 2 + tonumber(ARGV[at + 1])
  local result = before[tag] or is_full and string.sub(tag, 1, 1) == '+' and 'OOM'
  if not result then
    local is_done, outcome = pcall(run, at + 2, stop)
    result = is_done and outcome or number ~= '' and tostring(outcome) or error(outcome)
  end
  if tag ~= '' then kept[#kept + 1] = {tag, result} end
  results[#results + 1], at = result, stop
end
if number ~= '' then redis.call('SET', done, cmsgpack.pack(kept), 'EX', 3600) end
return results
"""

SHA: Final = sha1(SCRIPT.encode(), usedforsecurity=False).hexdigest()  # what Redis calls it by
