#!/usr/bin/env bash
# Usage: static.sh DIST
# Builds DIST/usr, the content of every package, and notes its version and architecture.
set -euo pipefail
umask 022
mkdir -p "$1"
dist=$(realpath "$1")
cd "$(dirname "$0")/.."
go=${GO:-go}
share=$dist/usr/share
programs=(./cmd/diskvd ./cmd/diskvctl ./cmd/diskvlog)
export CGO_ENABLED=0 GOOS=linux

build() { "$go" build -pgo="${PGO:-off}" -trimpath -ldflags='-s -w' -o "$1/" "${programs[@]}"; }

# describe PROGRAM SUMMARY writes the man page and the completions of a program.
describe() {
  "$native/$1" manual "$2" | gzip -9n >"$share/man/man1/$1.1.gz"
  "$native/$1" completion bash >"$share/bash-completion/completions/$1"
  "$native/$1" completion zsh >"$share/zsh/vendor-completions/_$1"
  "$native/$1" completion fish >"$share/fish/vendor_completions.d/$1.fish"
}

# notices NAME DIRECTORY prints the licenses of a module, and fails if it has none.
notices() {
  local files file
  files=$(cd "$2" && find . \( -name cmd -o -name testdata \) -prune -o -type f ! -name '*.go' -print |
    grep -iE '/(licen[cs]e|copying|notice|patents)[^/]*$' | LC_ALL=C sort) || {
    echo "$1 has no license file in $2" >&2
    return 1
  }
  for file in $files; do
    printf '\n======== %s: %s\n\n' "$1" "${file#./}"
    cat "$2/$file"
  done
}

rm -rf "${dist:?}/usr"
mkdir -p "$share"/{man/man1,bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d,doc/diskv,diskv}
native=$dist/usr/bin
build "$native"
if [ "$("$go" env GOOS GOARCH)" != "$("$go" env GOHOSTOS GOHOSTARCH)" ]; then
  native=$dist/native
  GOOS='' GOARCH='' build "$native"
fi
"$go" env GOARCH >"$dist/architecture"
"$native/diskvd" version | cut -d' ' -f2 >"$dist/version"

describe diskvd "replicated, persistent server for the Redis protocol"
describe diskvctl "inspect and manage a running diskv cluster"
describe diskvlog "inspect and repair the data directories of diskv"
cp -R LICENSE ./*.md docs "$share/doc/diskv/"
cp -RL packaging/monitoring "$share/diskv/"
{
  echo "The programs of diskv contain the following works."
  notices Go "$("$go" env GOROOT)"
  "$go" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}} {{.Dir}}{{end}}{{end}}' "${programs[@]}" |
    LC_ALL=C sort -u | while read -r module dir; do notices "$module" "$dir"; done
} >"$share/doc/diskv/NOTICES"
chmod -R a+rX "$dist/usr"
