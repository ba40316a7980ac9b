package route

// Strangers is the name of [View.OtherGroups] in release 0.2.
//
// Deprecated: Use [View.OtherGroups].
func (v *View) Strangers() []string { return v.OtherGroups() }

// Strangers is the name of [Router.OtherGroups] in release 0.2.
//
// Deprecated: Use [Router.OtherGroups].
func (rt *Router) Strangers() []string { return rt.OtherGroups() }
