#!/usr/bin/env bash
# dist.sh [OS/ARCH...] builds the release files: an archive for each platform (by default all six),
# a .deb for each Linux platform, and SHA256SUMS, which covers all files of this version in the
# output directory. The same commit and Go version give the same bytes.
#   VERSION   by default the tag vVERSION of HEAD, or else the last tag with the commit's time and hash
#   DIST      the output directory, by default dist
# Needs git, GNU tar and coreutils, gzip, zip for Windows, and dpkg-deb for Linux.
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022
source tools/goflags.sh
export LC_ALL=C TZ=UTC

supported=(linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64)

die() { echo "dist: $*" >&2; exit 1; }
need() { command -v "$1" >/dev/null || die "$2 needs $1; install it, or leave that out of PLATFORMS"; }

git_version() {
  local tag dirty=
  git diff --quiet HEAD || dirty=.dirty
  if [ -z "$dirty" ] && git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null; then return; fi
  tag=$(git describe --tags --abbrev=0 --match 'v[0-9]*' 2>/dev/null) || tag=0.0.0
  git log -1 --abbrev=12 --date=format-local:%Y%m%d%H%M%S --format="$tag+%cd.%h$dirty"
}

stamp() { find "$1" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +; }

archive() { # NAME
  stamp "$stage/$1"
  if [ "$GOOS" = windows ]; then
    rm -f "$dist/$1.zip"
    (cd "$stage" && find "$1" | sort | zip -qX "$dist/$1.zip" -@)
  else
    tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner -c "$1" | gzip -n >"$dist/$1.tar.gz"
  fi
}

deb() { # DIRECTORY, with the contents of the archive
  local root=$stage/deb-$GOARCH size
  install -D "$1/moldau" "$root/usr/bin/moldau"
  install -D -m 644 deploy/debian/server.properties "$root/etc/moldau/server.properties"
  install -D -m 644 deploy/debian/moldau.service "$root/usr/lib/systemd/system/moldau.service"
  install -D -m 644 -t "$root/usr/share/doc/moldau" "$1"/{README.md,CHANGELOG.md,THIRD_PARTY_NOTICES.txt}
  size=$(du -sk --apparent-size "$root" | cut -f1)
  install -D -t "$root/DEBIAN" deploy/debian/{postinst,prerm,postrm}
  install -m 644 deploy/debian/conffiles "$root/DEBIAN"
  (cd "$root" && find usr -type f | sort | xargs md5sum >DEBIAN/md5sums)
  # For dpkg, 1.0.0~rc.1 precedes 1.0.0, and 1.0.0-rc.1 follows it.
  sed "s/@VERSION@/${version//-/\~}/; s/@ARCH@/$GOARCH/; s/@SIZE@/$size/" deploy/debian/control >"$root/DEBIAN/control"
  stamp "$root"
  dpkg-deb --root-owner-group -Zgzip --build "$root" "$dist/moldau_${version}_$GOARCH.deb" >/dev/null
}

build() { # OS/ARCH
  export GOOS=${1%/*} GOARCH=${1#*/}
  local name=moldau_${version}_${GOOS}_$GOARCH
  echo "building $name"
  mkdir -p "$stage/$name"
  go build -buildvcs=auto -ldflags "-s -w -X main.version=$version" -o "$stage/$name/" ./cmd/moldau
  tools/release/notices.sh >"$stage/$name/THIRD_PARTY_NOTICES.txt"
  install -m 644 README.md CHANGELOG.md "$stage/$name"
  archive "$name"
  if [ "$GOOS" = linux ]; then deb "$stage/$name"; fi
}

[ $# -gt 0 ] || set -- "${supported[@]}"
for platform; do
  [[ " ${supported[*]} " == *" $platform "* ]] || die "unknown platform $platform; choose from ${supported[*]}"
  case $platform in
    linux/*) need dpkg-deb "$platform" ;;
    windows/*) need zip "$platform" ;;
  esac
done

SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)} ||
  die "this is not a git clone; set VERSION and SOURCE_DATE_EPOCH"
export SOURCE_DATE_EPOCH
version=${VERSION:-$(git_version)}
version=${version#v}
[[ $version =~ ^[0-9][0-9A-Za-z.+-]*$ ]] || die "$version is not a version; set VERSION to one such as 1.2.0 or 1.2.0-rc.1"

mkdir -p "${DIST:=dist}"
dist=$(realpath "$DIST")
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

for platform; do build "$platform"; done
cd "$dist"
sha256sum "moldau_${version}_"* | tee SHA256SUMS
