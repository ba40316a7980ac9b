#!/usr/bin/env bash
# Usage: release.sh DIST
# Builds the files of a release into DIST/release. One commit and one version of Go give the same bytes in any folder.
set -euo pipefail
umask 022
mkdir -p "$1"
dist=$(realpath "$1")
cd "$(dirname "$0")/.."
go=${GO:-go}
out=$dist/release
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH

# pack ARCHIVE DIRECTORY TOP writes the content of a directory below the folder TOP.
pack() {
  tar -cC "$2" --transform "s,^\.,$3," --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" \
    --owner=0 --group=0 --numeric-owner --mode=u+w,go-w,a+rX . | gzip -9n >"$1"
}

rm -rf "$out"
mkdir "$out"
for architecture in amd64 arm64; do
  tree=$dist/$architecture
  rm -rf "$tree"
  make --no-print-directory deb GOARCH="$architecture" DIST="$tree"
  version=$(cat "$tree/version")
  name=diskv_${version}_linux_$architecture
  mv "$tree"/*.deb "$out/"
  pack "$out/$name.tar.gz" "$tree/usr" "$name"
  (cd "$tree/usr/bin" && "$go" version -m diskvd diskvctl diskvlog) >"$out/$name.dependencies.txt"
done
pack "$out/diskv-$version.tgz" packaging/helm diskv

cd "$out"
LC_ALL=C
sha256sum diskv* >SHA256SUMS
cat SHA256SUMS
