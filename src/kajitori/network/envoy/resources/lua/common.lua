-- Stands before each of the other scripts (see scripts.py).

local function escape(character)
  return string.format("%%%02X", character:byte())
end
