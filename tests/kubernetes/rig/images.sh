#!/usr/bin/env bash
# Builds the images into $RIG/images. It copies their programs to $RIG/bin, and the packaging of earlier releases to $RIG/previous and $RIG/older.
#
#   localhost/diskv:VERSION, :next   the programs in dist/
#   localhost/diskv:0.7.0            the previous release
#   localhost/diskv:0.4.0            an older one, whose chart keeps no record of its group
#   localhost/pause:1
set -euo pipefail
previous=eb5f0121 older=471a3376
export STORAGE_DRIVER=vfs BUILDAH_ISOLATION=chroot CONTAINERS_CONF=/run/containers.conf
printf '[network]\nnetwork_config_dir = "/run/networks"\n' >$CONTAINERS_CONF
mkdir -p "$RIG/images" /run/images/present
cd /run/images

cp -R "$REPOSITORY"/dist/{usr,version,architecture} present/
cp -R present/usr/bin "$RIG/"
image=localhost/diskv:$(cat present/version)
make -C "$REPOSITORY" -o static image ENGINE=buildah DIST="$PWD/present" IMAGE="$image"
buildah push "$image" "docker-archive:$RIG/images/present.tar:$image"

# build_earlier NAME COMMIT VERSION
build_earlier() {
  mkdir -p "$RIG/$1" "$1"/usr/{bin,share/{man,bash-completion,zsh,fish}}
  git -c safe.directory="$REPOSITORY" -C "$REPOSITORY" archive "$2" packaging | tar -xC "$RIG/$1"
  cp "$REPOSITORY/bin/release-$2"/* "$1/usr/bin/"
  "$RIG/$1/packaging/image/context.sh" "$1"
  # `make baseline` may have linked them with the C library.
  for library in $(ldd "$1"/usr/bin/* | grep -o '\s/\S*' | sort -u); do
    cp --parents "$library" "$1/image/root"
  done
  buildah build -t "localhost/diskv:$3" "$1/image"
  buildah push "localhost/diskv:$3" "docker-archive:$RIG/images/$1.tar:localhost/diskv:$3"
}
build_earlier previous $previous 0.7.0
build_earlier older $older 0.4.0

pause=$(buildah from scratch)
buildah copy "$pause" "$TOOLS/pause" /pause
buildah config --entrypoint '["/pause"]' "$pause"
buildah commit --rm "$pause" "docker-archive:$RIG/images/pause.tar:localhost/pause:1"

buildah rmi --all
rm -r /run/images
