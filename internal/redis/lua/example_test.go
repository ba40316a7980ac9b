package lua_test

import (
	"fmt"

	"diskv/internal/redis/lua"
)

func Example() {
	vm := lua.New()
	vm.Library("log").Register("print", func(c *lua.Call) { fmt.Println(c.String(1)) })
	vm.Seal()

	budget := lua.Allowance(1 << 20)
	chunk, err := lua.Compile("example", `log.print('hello ' .. ...) while true do end`, &budget, lua.Second())
	if err == nil {
		err = vm.Run(&budget, lua.Second(), 0, func(c *lua.Call) { c.Invoke(c.Load(chunk), lua.String("world")) })
	}
	fmt.Println(err)
	// Output:
	// hello world
	// script exceeded its budget
}
