package script

import "diskv/internal/redis/lua"

// Second returns the rules of feature level 0.2.
func Second() Rules { return lua.Second() }

// Third returns the rules of feature level 0.3.
func Third() Rules { return lua.Third() }

// Fourth returns the rules of feature level 0.4.
func Fourth() Rules { return lua.Fourth() }
