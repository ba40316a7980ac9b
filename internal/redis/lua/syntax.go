package lua

// The syntax tree, with its variables resolved.

// variable is a local variable. A captured one lives in a cell, because functions
// share it; the others live in the frame alone.
type variable struct {
	name     string
	slot     int
	captured bool
	used     bool
}

// upvalue tells a new function where it finds a variable of an outer one.
type upvalue struct {
	name  string
	local *variable // of the function directly around it, or nil
	index int       // of that function's upvalue, if local is nil
}

type expression any

type (
	constant  struct{ value Value }
	varargs   struct{}
	argTable  struct{} // the value of function.arg
	localName struct{ v *variable }
	upName    struct {
		index int
		name  string
	}
	globalName struct {
		name string
		line int
	}
	indexed struct {
		object, key expression
		line        int
	}
	call struct {
		function  expression // or the object of a method
		method    string
		args      []expression
		line      int
		discarded bool // nobody reads its results
	}
	unary struct {
		op   token
		x    expression
		line int
	}
	binary struct {
		op   token
		x, y expression
		line int
	}
	parenthesized struct{ x expression }
	tableItem     struct{ key, value expression } // without a key, a part of the array
	constructor   struct {
		items []tableItem
		line  int
	}
	function struct {
		line     int
		params   []*variable
		vararg   bool
		arg      *variable // the table of the extra arguments, as in Lua 5.0; nil with ...
		slots    int
		upvalues []upvalue
		body     *block
	}
)

type block struct{ list []statement }

type statement any

type (
	localStatement struct {
		vars   []*variable
		values []expression
	}
	localFunction struct {
		v *variable
		f *function
	}
	assignment struct {
		targets []expression
		values  []expression
		line    int
	}
	callStatement struct{ call *call }
	doStatement   struct{ body *block }
	whileLoop     struct {
		condition expression
		body      *block
	}
	repeatLoop struct {
		body      *block
		condition expression
	}
	ifStatement struct {
		conditions []expression
		bodies     []*block // one more than conditions if there is an else
	}
	numericFor struct {
		v                 *variable
		start, stop, step expression
		body              *block
		line              int
	}
	genericFor struct {
		vars   []*variable
		values []expression
		body   *block
		line   int
	}
	returnStatement struct {
		values []expression
		line   int
	}
	breakStatement struct{}
)
