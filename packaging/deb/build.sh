#!/usr/bin/env bash
# Usage: [REVISION=1] [MAINTAINER='Name <address>'] build.sh DIST
# Builds the Debian package from the output of static.sh.
set -euo pipefail
umask 022
dist=$(realpath "$1")
cd "$(dirname "$0")"
version=$(cat "$dist/version")-${REVISION:-1}
maintainer=${MAINTAINER:-diskv maintainers <maintainers@diskv.example>}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT

chmod 755 "$root"
cp -R "$dist/usr" "$root/"
install -D -t "$root/DEBIAN" postinst prerm postrm
install -D -m 644 -t "$root/usr/share/doc/diskv" copyright
install -D -m 644 -t "$root/etc/diskv" ../systemd/*.env
install -D -m 644 -t "$root/lib/systemd/system" ../systemd/*.service
sed -E '/^(Description|ExecStart)=/s/$/ shardmaster/
  /^(StateDirectory|RequiresMountsFor|Environment)=/s/$/-shardmaster/
  s/diskv\.env/shardmaster.env/' ../systemd/diskv.service >"$root/lib/systemd/system/diskv-shardmaster.service"

cd "$root"
gzip -9n >usr/share/doc/diskv/changelog.Debian.gz <<END
diskv ($version) stable; urgency=medium

  * See CHANGELOG.md.

 -- $maintainer  $(date -uR -d "@$SOURCE_DATE_EPOCH")
END
printf '/%s\n' etc/diskv/* >DEBIAN/conffiles
find lib usr -type f | LC_ALL=C sort | xargs md5sum >DEBIAN/md5sums
cat >DEBIAN/control <<END
Package: diskv
Version: $version
Architecture: $(cat "$dist/architecture")
Maintainer: $maintainer
Installed-Size: $(du -sk --apparent-size usr | cut -f1)
Depends: passwd
Recommends: ca-certificates
Suggests: redis-tools
Section: database
Priority: optional
Description: replicated, persistent server for the Redis protocol
 diskv acknowledges a write when a majority of its members has it on disk.
 This package has the server diskvd, and the tools diskvctl and diskvlog.
END
dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$dist"
