-- Chooses the route by the canonical path (see paths.py), and leaves the request's own path for the backend.
-- If this script fails, the request stays on a route that rejects it.

local function unescape(hex)
  return string.char(tonumber(hex, 16))
end

local function without_dots(path)
  if not path:find("/.", 1, true) then return path end
  local kept, last = {}, ""
  for segment in path:gmatch("/([^/]*)") do
    if segment == ".." then
      if #kept == 0 then return nil end
      kept[#kept] = nil
    elseif segment ~= "." and segment ~= "" then
      kept[#kept + 1] = segment
    end
    last = segment
  end
  local is_folder = #kept > 0 and (last == "" or last == "." or last == "..")
  return "/" .. table.concat(kept, "/") .. (is_folder and "/" or "")
end

-- Returns nil for a path that nginx rejects.
local function canonical(path)
  if path:find("%00", 1, true) or path:gsub("%%%x%x", ""):find("%", 1, true) then return nil end
  path = without_dots((path:gsub("%%(%x%x)", unescape):gsub("//+", "/")))
  return path and (path:gsub('[%c "#%%<>?\\^`{|}\128-\255]', escape))
end

function envoy_on_request(handle)
  local headers, state = handle:headers(), handle:streamInfo():dynamicMetadata()
  local target = headers:get(":path")
  local path, query = target:match("^([^?]*)(.*)$")
  local wanted = handle:route():metadata()
  local mode = wanted:get("normalize")
  if mode then
    path = mode == "decode" and canonical(path) or mode == "merge" and path:gsub("//+", "/")
    if not path then return end
    state:set("kajitori", "uri", path)
    state:set("kajitori", "request_uri", target)
    headers:replace(":path", path .. query)
    local boundaries = wanted:get("boundaries")
    if boundaries then -- The host is split by ranges of paths (see path_parts.py).
      local place = 1
      while boundaries[place] and path >= boundaries[place] do place = place + 1 end
      headers:replace("x-kajitori-routes", wanted:get("parts")[place])
    end
    handle:clearRouteCache()
    -- The first call of this function chooses the route again. That must happen before the path is restored.
    wanted = handle:metadata()
    if not wanted:get("rewrites") and not wanted:get("normalize") then headers:replace(":path", target) end
  end
  if wanted:get("groups") then headers:replace("x-kajitori-uri", path) end
end
