// Package command describes commands with a [Spec], and runs one as a [Call]. A call sees the
// databases of a space or of a view, and everything else through an [Env].
package command
