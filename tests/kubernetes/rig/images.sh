#!/usr/bin/env bash
# Builds the images into $RIG/images. It copies their programs to $RIG/bin, and the packaging of release 0.4 to $RIG/previous.
#
#   localhost/diskv:VERSION, :next   the programs in dist/
#   localhost/diskv:0.4.0            release 0.4
#   localhost/pause:1
set -euo pipefail
previous=471a3376
export STORAGE_DRIVER=vfs BUILDAH_ISOLATION=chroot CONTAINERS_CONF=/run/containers.conf
printf '[network]\nnetwork_config_dir = "/run/networks"\n' >$CONTAINERS_CONF
mkdir -p "$RIG"/{images,previous} /run/images/{present,previous/usr/{bin,share/{man,bash-completion,zsh,fish}}}
cd /run/images

cp -R "$REPOSITORY"/dist/{usr,version,architecture} present/
cp -R present/usr/bin "$RIG/"
image=localhost/diskv:$(cat present/version)
make -C "$REPOSITORY" -o static image ENGINE=buildah DIST="$PWD/present" IMAGE="$image"
buildah push "$image" "docker-archive:$RIG/images/present.tar:$image"

git -c safe.directory="$REPOSITORY" -C "$REPOSITORY" archive $previous packaging | tar -xC "$RIG/previous"
cp "$REPOSITORY/bin/release-$previous"/* previous/usr/bin/
"$RIG/previous/packaging/image/context.sh" previous
# `make baseline` may have linked them with the C library.
for library in $(ldd previous/usr/bin/* | grep -o '\s/\S*' | sort -u); do
  cp --parents "$library" previous/image/root
done
buildah build -t localhost/diskv:0.4.0 previous/image
buildah push localhost/diskv:0.4.0 "docker-archive:$RIG/images/previous.tar:localhost/diskv:0.4.0"

pause=$(buildah from scratch)
buildah copy "$pause" "$TOOLS/pause" /pause
buildah config --entrypoint '["/pause"]' "$pause"
buildah commit --rm "$pause" "docker-archive:$RIG/images/pause.tar:localhost/pause:1"

buildah rmi --all
rm -r /run/images
