#!/usr/bin/env bash
# Usage: [CA_BUNDLE=FILE] context.sh DIST
# Prepares DIST/image, the build context of the image, from the output of static.sh.
set -euo pipefail
umask 022
context=$1/image
rm -rf "$context"
mkdir -p "$context"/{root/etc/ssl/certs,writable/{backups,data,tmp}}
cp "$(dirname "$0")/Containerfile" "$context/"
cp -R "$1/usr" "$context/root/"
root=$context/root
rm -r "$root"/usr/share/{man,bash-completion,zsh,fish}
echo 'diskv:x:65532:65532::/data:' >"$root/etc/passwd"
echo 'diskv:x:65532:' >"$root/etc/group"

# Backups to S3 need the public authorities. The bundle of this machine may also have private ones.
authorities=(/usr/share/ca-certificates/mozilla/*.crt)
if [ -n "${CA_BUNDLE:-}" ]; then
  authorities=("$CA_BUNDLE")
elif ! cp /usr/share/doc/ca-certificates/copyright "$root/etc/ssl/copyright"; then
  echo "no certificate authorities: install Debian's ca-certificates, or set CA_BUNDLE to a PEM file" >&2
  exit 1
fi
cat "${authorities[@]}" >"$root/etc/ssl/certs/ca-certificates.crt"
